use proptest::prelude::*;

use super::*;

fn regions(language: &str, text: &[u8]) -> Result<Regions, Unparsed> {
    Regions::of(Language::from_name(language), text, text.len(), &|| false)
}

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
    ] {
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

proptest! {
    #[test]
    fn any_text_is_scanned_and_its_start_does_not_depend_on_the_end(
        text in "[\"'`/*#\\\\rRf${}():\n a1é]{0,60}",
        language in prop::sample::select(&["C++", "Rust", "Go", "Java", "Python", "TypeScript"][..]),
        until in 0..60_usize,
    ) {
        let whole = regions(language, text.as_bytes()).unwrap();
        prop_assert!(whole.starts.is_sorted_by(|a, b| a.0 < b.0));
        let start = scanner::scan(language, text.as_bytes(), until).unwrap();
        prop_assert!((0..text.len().min(until + 1)).all(|at| start.at(at) == whole.at(at)));
    }
}
