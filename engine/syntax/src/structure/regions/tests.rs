use proptest::prelude::*;

use super::*;

fn regions(language: &str, text: &[u8]) -> Result<Regions, Unparsed> {
    Regions::of(Language::from_name(language), text, text.len(), &|| false)
}

const DIVISIONS: [&str; 4] = [
    "X! / X(X / 2); X()!! / X / 2; X[0]! / X / 2; X && !/S/.X(X); return !/S/",
    "X-- / X / 2; X.in / X / 2; $of / X / 2; 1. / X / 2; X as X<X> / X / 2; ({X}) / X / 2",
    "if (X(X)) /'S/.X(X); X.if(X) / X / 2; X = () => /S/; [.../S/.X(X)]",
    "X = {X} / X / 2; {}\n/'S/.X(X); export default /S/",
];

const INTERPOLATIONS: [(&str, &str); 30] = [
    ("PHP", "<?php \"S {$X->X('S')} S $X[0] S \\$S\"; '$S'; <<<a\nS $X->X S\na;\n<<<'a'\n$S\na;\n"),
    ("Kotlin", "val X = \"S $X.S \\$S $1S ${X(\"S\")} S\" + \"\"\"S $X S\"\"\"\n"),
    ("Shell", "X \"S $((X + 1)) S\"\nX <<a\n  $(X) S `X` \\$S\na\nX <<'a'\n$(S)\na\n"),
    ("HCL", "X = \"S ${X(X, \"/*S\", X)} S $${S} %{ if X }S\" # C\nX = <<-a\n/* S ${X} S\na\nX"),
    ("Terraform Template", "X \"S ${X(\"a\")} S\"\n# C ${X} C"),
    ("Dart", "X('S $X.S ${X('S')} S \\$S', \"\"\"S\n${X} S\"\"\"); // C ${C}"),
    ("Groovy", "X \"S $X.X ${X { X(\"S\") }} S\", '${S}' + X"),
    ("Elixir", "X(\"S #{X(\"S\")} S\") # C\n~s(a #{X})\n\"\"\"\nS #{X}\n\"\"\""),
    ("Crystal", "X \"S #{X} S\""),
    ("CoffeeScript", "X \"S #{X} S\", '#{S}'"),
    ("Julia", "X(\"S $X S $(X(\"S\")) S\")"),
    ("Perl", "X \"S $X @{[ X() ]} S\", '$S';"),
    ("PowerShell", "X \"S $X `$S $(X \"S\") S\" '$S'"),
    ("Nix", "X \"S ${X} S\" ''S ${X \"S\"} ''${S} S'' X"),
    ("F#", "X $\"S {X} {{S}}\" \"{S}\""),
    ("Cython", "X(f'S {X} {{S}}', '{S}')"),
    ("Haxe", "X('S $X S', \"$S\")"),
    ("SCSS", "X { X: \"S #{X} S\" }"),
    ("Makefile", "\tX \"S $(X $(X $(X)) X) S $$(S)\" X"),
    ("YAML", "X: S {{ X(\"a\") }} S\nX: \"S ${{ X }} S\" # C {{ C }}"),
    ("Jinja", "<a b=\"S {{ X(\"a\", X) }} S\">{# C {{ C }} #}<!-- C {% X %} C -->"),
    ("HTML", "<a onclick=\"X()\" (b)=\"X\" c=\"S\"><script>X(`S ${X} S`)</script>"),
    ("HTML+ERB", "<a b=\"S <%= X(\"a\") %> S\"><%# C %><script>X('S <%= X %>')</script>"),
    ("Java Server Pages", "<a b=\"S ${X.X()} S\">"),
    ("HTML+Razor", "<a b=\"S @X.X(\"a\", X) S\">@* C @C *@"),
    ("Blade", "<a b=\"S {!! X !!} S @X(X) S\">"),
    ("Vue", "<a :b=\"X\" @c=\"X()\" v-if=\"X\" d=\"S {{ X }}\"><!-- {{ C }} -->"),
    ("Svelte", "{#await X}<a b=\"S {X} S\">{/await}X<script>{ X('S') } // C\n</script>"),
    ("Markdown", "```kotlin\nX(\"S ${X} S\")\n```\n"),
    ("Dockerfile", "run X \"S $X $(X) S\""),
];

const DOUBTS: [(&str, &str); 7] = [
    (
        "Shell",
        "function a {\n [[ -n \"$1\" && \"$1\" == (j|[Jj]([Aa]|)|[Oo]([Kk]|)) ]]\n}\nX \"$2\"\nX # C\nX \"$a\"\nX \"$b\"\n",
    ),
    ("Shell", "X 'S\nS'\nX ${(f)a} )\nX \"S\" # C\nX\n"),
    ("SQL", "X \"X\".\"X's\" = 'S \"S\"', `X` -- C \"C\""),
    ("SQL", "X a/*\nX"),
    ("Erlang", "'X':f(\"S\")."),
    ("Zig", "const @\"X\" = \"S\";"),
    ("HCL", "X \"X\" \"X\" {\n  X = \"S\"\n  X = [\"S\", \"S\"]\n}"),
];

/// In each sample, `C`, `S` and `X` stand in a comment, in a string and in code.
#[test]
fn each_letter_is_in_its_region() {
    let mut wrong = Vec::new();
    for (language, text) in [
        ("C", "X = '\"'; X /* C \" */ X \"S \\\" // S\" // C \\\n C\nX = 1'000; X 'S'"),
        ("C", "#error don't\nX \"S\\\r\nS\" X"),
        ("C++", "X R\"a(S )\" S)a\" X u8R\"(S\n)\" X"),
        ("Rust", "fn X<'a>(X: &'a str) { X('\"'); /* C /* C */ C */ X(\"S\nS\", X, b'S'); }"),
        ("Rust", "#[doc = \"S\"] X r\"S\\\" X r##\"S\"# S\"## X '\\'' X 'é' X //! C"),
        ("Go", "X := `S\n\\` + X + \"S//S\" // C\nX('`')"),
        ("Java", "X = \"\"\"\n S \" S \\\"\"\" S\"\"\"; X /** C */ 'S'"),
        ("Python", "X#C\n'''S\n' S''' + X + r'S\\' S' + f\"S {X['S']:#>{X}} {{S}} \\N{S}\" + X"),
        (
            "JavaScript",
            "X = `S ${X + `S ${{X}}`} S` / X / X; X(/S[/\"]/); return /* C */ /'S/ // C",
        ),
        ("JavaScript", "X = <p>don't http://X {/* C */ X(\"S\")} it's</p>"),
        ("TypeScript", "const X: string = 'S' + (X) / X; // C '"),
        ("Ruby", "X = \"S #{X} S\" # C\nX = <<~a\n  S # S\na\nX"),
        ("Shell", "X \"S $(X) S\" 'S' a#X # C\nX <<a\nS\na\nX"),
        ("PHP", "<?php X('S', \"S\"); # C\n/* C */ X();"),
        ("Kotlin", "val X = \"S ${X} S\" /* C /* C */ C */ + X"),
        ("C#", "var X = $\"S {X} S\" + @\"S\\\" + X; // C"),
        ("Swift", "let X = \"S \\(X) S\" // C"),
        ("Scala", "val X = s\"S ${X} S\" // C"),
        ("Lua", "X = 'S' -- C\nX"),
        ("JSON", "{\"S\": \"S\"}"),
    ]
    .into_iter()
    .chain(DIVISIONS.map(|text| ("TypeScript", text)))
    .chain(INTERPOLATIONS)
    .chain(DOUBTS)
    {
        let found = regions(language, text.as_bytes()).unwrap();
        for (at, letter) in text.match_indices(['C', 'S', 'X']) {
            let expected = match letter {
                "C" => Region::Comment,
                "S" => Region::String,
                _ => Region::Code,
            };
            wrong.extend((found.at(at) != expected).then_some((language, &text[..=at])));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn every_language_with_colours_has_regions_and_no_other() {
    assert!(highlight::languages().all(|name| regions(name, b"a").is_ok()));
    assert_eq!(regions("Text", b"a").unwrap_err(), Unparsed::UnknownLanguage);
}

#[test]
fn the_scanner_agrees_with_the_grammar_on_the_sources_of_this_crate() {
    let mut paths = vec![std::path::PathBuf::from(std::env::var("CARGO_MANIFEST_DIR").unwrap())];
    let mut compared = 0;
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read(&path).unwrap();
            let grammar = grammars::for_language(Language::from_name("Rust").unwrap()).unwrap();
            let parsed = Regions::of_tree(grammar, &text, &|| false).unwrap();
            let scanned = regions("Rust", &text).unwrap();
            let differs = |at: &usize| text[*at] != b'\n' && scanned.at(*at) != parsed.at(*at);
            assert_eq!((0..text.len()).find(differs), None, "{}", path.display());
            compared += 1;
        }
    }
    assert!(compared > 50);
}

#[test]
fn the_scanner_agrees_with_the_grammar_on_jsx_or_leaves_it_to_the_parser() {
    let grammar = grammars::for_language(Language::from_name("TSX").unwrap()).unwrap();
    for (text, is_scanned) in [
        ("a = '</p>' + (b << c) + (d < e); // f", true),
        ("a = <><b c='d' /* e */ {...f} g={<h/>}>it's // {`${<i>'</i>}`}</b></>; 'j'", true),
        ("a = b<C>(() => <d.e f-g=\"'\" />) // h", true),
        ("a = <T,>(b: T) => <p>'</p>", false),
        ("type A = <T>(b: T) => '</p>'", false),
    ] {
        let parsed = Regions::of_tree(grammar, text.as_bytes(), &|| false).unwrap();
        let scanned = scanner::scan("TSX", text.as_bytes(), text.len());
        assert_eq!(scanned.map(|one| one.starts), is_scanned.then_some(parsed.starts), "{text}");
    }
}

#[test]
fn tags_without_an_end_have_a_limit() {
    assert_eq!(regions("Svelte", &b"{".repeat(1 << 20)).unwrap_err(), Unparsed::TooComplex);
    let nested = "\"${".repeat(100_000) + "a";
    assert!(regions("Dart", nested.as_bytes()).is_ok());
}

proptest! {
    #[test]
    fn any_jsx_has_ascending_regions(text in "(<a|</a>|/>|[<>{}'`/*=$\n a]){0,40}") {
        let found = scanner::scan("JavaScript", text.as_bytes(), text.len()).unwrap_or_default();
        prop_assert!(found.starts.is_sorted_by(|a, b| a.0 < b.0));
    }

    #[test]
    fn any_text_with_interpolations_has_ascending_regions(
        text in "(\"|'|''|\\$|#|\\{|\\}|\\(|\\)|<<a\n|<|>|%|@|=|\\\\|\\.|\n| |a|é|`){0,40}",
        sample in prop::sample::select(INTERPOLATIONS.to_vec()),
    ) {
        let found = regions(sample.0, text.as_bytes()).unwrap();
        prop_assert!(found.starts.is_sorted_by(|a, b| a.0 < b.0));
    }

    #[test]
    fn any_text_is_scanned_and_its_start_does_not_depend_on_the_end(
        text in "[\"'`/*#\\\\rRf${}()!.:\n a1é]{0,60}",
        language in prop::sample::select(&["C++", "Rust", "Go", "Java", "Python", "TypeScript"][..]),
        until in 0..60_usize,
    ) {
        let whole = regions(language, text.as_bytes()).unwrap();
        prop_assert!(whole.starts.is_sorted_by(|a, b| a.0 < b.0));
        let start = scanner::scan(language, text.as_bytes(), until).unwrap();
        prop_assert!((0..text.len().min(until + 1)).all(|at| start.at(at) == whole.at(at)));
    }
}
