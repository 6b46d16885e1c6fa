use proptest::prelude::*;

use super::scan::BYTES_READ;
use super::*;

/// How often the lexer may read a byte: once for each kind of span that is left open, and at each depth.
const MAX_READS_PER_BYTE: usize = 40;

/// Returns the coloured pieces as `class text`, separated by `|`.
fn coloured(language: &str, text: &str, extent: Extent) -> String {
    let pieces = colours(language, text.as_bytes(), extent).into_iter();
    let pieces = pieces.map(|(range, style)| format!("{} {}", style.class(), &text[range]));
    pieces.collect::<Vec<_>>().join("|")
}

#[test]
fn programs_have_colours() {
    for (language, text, expected) in [
        (
            "C",
            "static int a(struct task *p) { return b(p->c, 0x1f, \"s\\\"\", 'x'); } // why\n",
            "k static|t int|f a|k struct|t task|k return|f b|n 0x1f|s \"s\\\"\"|s 'x'|c // why",
        ),
        ("C", "#include <linux/mm.h>\n", "k #include"),
        ("C", "a /* not\nclosed", "c /* not\nclosed"),
        ("Rust", "fn a<'a>(b: &'a str, c: Vec<u8>)", "k fn|t str|t Vec|t u8"),
        ("Python", "it = self.get(r'#') # it's\n", "k self|f get|s '#'|c # it's"),
        ("Shell", "if [ $# -gt 0 ]; then\n", "k if|n 0|k then"),
        ("Go", "it's `x\ny\\` T{}", "s `x\ny\\`"),
        ("Kotlin", "@Test fun a() = \"\"\"x\ny\"\"\"", "a @Test|k fun|f a|s \"\"\"x\ny\"\"\""),
        ("Lua", "--[[ a\nb ]] local x = 1.5 -- c", "c --[[ a\nb ]]|k local|n 1.5|c -- c"),
        ("Haskell", "f x' = Just 'a' -- c", "t Just|s 'a'|c -- c"),
        ("Clojure", "(defn if-not? [:a]) ; c", "k defn|n :a|c ; c"),
        ("No such language", "if", ""),
    ] {
        assert_eq!(coloured(language, text, Extent::File), expected, "{text}");
    }
}

#[test]
fn formats_have_colours() {
    for (language, text, expected) in [
        ("JSON", "{\"a\": [\"b\", 1, null]}", "f \"a\"|s \"b\"|n 1|n null"),
        ("TOML", "[a.b]\nc-d = \"e=\" # f\r\ng = true", "t [a.b]|f c-d|s \"e=\"|c # f|f g|n true"),
        ("INI", "; c\n[a]\nb = it's, isn't it", "c ; c|t [a]|f b"),
        (
            "YAML",
            "- a b: &x http://h # c\n  run: |\n    d: e\n\n    # f\n  n: [1, 'g']\n  \"q\": no",
            "f a b|a &x|s http://h|c # c|f run|k ||s d: e|s # f|f n|n 1|s 'g'|f \"q\"|n no",
        ),
        (
            "SQL",
            "Select count(*) FROM t -- c\nwhere a = 'b\\'",
            "k Select|f count|k FROM|c -- c|k where|s 'b\\'",
        ),
        ("Dockerfile", "FROM a AS b\nRUN echo \"c\" $D", "k FROM|k AS|k RUN|s \"c\"|a $D"),
        ("Makefile", "A += b\nall: $(A) # c\n\tcc -o x\n", "f A|f all|a $(A)|c # c"),
        ("CMake", "IF(A)\nadd_library(${B})", "k IF|f add_library|a ${B}"),
        ("Protocol Buffer", "message Aa { string b = 1; }", "k message|t Aa|t string|n 1"),
        ("HCL", "resource \"a\" {\n  b = var.c == 1\n}", "k resource|s \"a\"|f b|k var|n 1"),
        ("CSS", "@media x { .a { margin-top: 1.5em } }", "k @media|t .a|f margin-top|n 1.5em"),
        ("XML", "<a:b c=\"d\">it's 1<!-- e --></a:b>", "k a:b|a c|s \"d\"|c <!-- e -->|k a:b"),
        ("HTML", "<script>if (a <b) 1</script> if", "k script|k if|n 1|k script"),
        (
            "Markdown",
            "# A\nif `b` [c](d)\n```py\n# e\nif\n```\nif",
            "k # A|s `b`|f ](d)|c ```py|c # e|k if|c ```",
        ),
        ("reStructuredText", "A\n===\nb ``c``\n", "k A|k ===|s ``c``"),
        ("Diff", "--- a\n@@ -1 +1 @@\n-b\n+c\n - d", "k --- a|f @@ -1 +1 @@|n -b|s +c"),
        ("Nginx", "server {\n  listen 80;", "k server|k listen|n 80"),
    ] {
        assert_eq!(coloured(language, text, Extent::File), expected, "{text}");
    }
}

#[test]
fn a_snippet_may_begin_within_a_comment_or_string() {
    for (language, text, expected) in [
        ("C", " * the end */\nint a;\n", "c  * the end */|t int"),
        ("Java", " * if\n *\n * else\n", "c  * if\n *\n * else\n"),
        ("XML", "a -->\n<b>", "c a -->|k b"),
        ("Rust", "let a = \"**/*.rs\";", "k let|s \"**/*.rs\""),
        ("Python", "a\n\"\"\"\nreturn", "s \"\"\"|k return"),
    ] {
        assert_eq!(coloured(language, text, Extent::Snippet), expected, "{text}");
    }
}

/// Generates text from the delimiters that occur in lexicons.
fn text(pieces: usize) -> impl Strategy<Value = String> {
    let words = [
        "\n",
        "\r\n",
        "\r",
        " ",
        "\t",
        "a",
        "if",
        "1",
        "é",
        "- ",
        ": ",
        "a:",
        "\"\"\"",
        "'''",
        "```",
        "```md\n",
        "```html\n",
        "~~~",
        "<script>",
        "</script>",
        "<style>",
        "<a ",
        "<!--",
        "-->",
        "/*",
        "*/",
        " * ",
        "{{",
        "](",
        "$(",
        "--[[",
        "|\n",
    ];
    let piece = prop_oneof![
        prop::sample::select(words.to_vec()).prop_map(String::from),
        "[!-/:-@\\[-`{-~]"
    ];
    prop::collection::vec(piece, 1..=pieces).prop_map(|pieces| pieces.concat())
}

/// One language for each lexicon.
fn distinct_languages() -> Vec<&'static str> {
    let mut names: Vec<_> = languages().collect();
    names.sort_by_key(|name| (std::sync::Arc::as_ptr(&LEXICONS.by_name[name]), *name));
    names.dedup_by_key(|name| std::sync::Arc::as_ptr(&LEXICONS.by_name[name]));
    names
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn pieces_are_ordered_and_whole_characters(text in text(30)) {
        for language in distinct_languages() {
            for extent in [Extent::File, Extent::Snippet] {
                let mut end = 0;
                for (range, _) in colours(language, text.as_bytes(), extent) {
                    prop_assert!(end <= range.start && !range.is_empty(), "{language}");
                    prop_assert!(text.get(range.clone()).is_some(), "{language}");
                    end = range.end;
                }
            }
        }
    }

    #[test]
    fn any_bytes_have_pieces_inside_them(text in prop::collection::vec(any::<u8>(), 0..60)) {
        for language in distinct_languages() {
            let styles = colours(language, &text, Extent::Snippet);
            prop_assert!(styles.iter().all(|(range, _)| range.end <= text.len()), "{language}");
        }
    }

    #[test]
    fn the_work_is_linear(head in text(2), repeated in text(3)) {
        let text = head + &repeated.repeat(300);
        for language in distinct_languages() {
            BYTES_READ.set(0);
            colours(language, text.as_bytes(), Extent::Snippet);
            prop_assert!(BYTES_READ.get() <= MAX_READS_PER_BYTE * text.len(), "{language}");
        }
    }
}
