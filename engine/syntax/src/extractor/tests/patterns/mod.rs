//! Tests for definitions that patterns find, for each language.

mod code;
mod data;
mod functional;
mod members;
mod script;

use super::assert_symbols;

#[test]
fn components_have_the_definitions_of_their_scripts() {
    assert_symbols(
        "Vue",
        "<template>\n  <b>function no() {}</b>\n</template>\n<script setup lang=\"ts\">\n\
         interface Props { size: number }\nfunction draw(): void {}\n</script>\n",
        &["interface Props", "property Props.size", "function draw"],
    );
    assert_symbols(
        "Svelte",
        "<script>\n  function open() {}\n</script>\n<p>{open}</p>\n",
        &["function open"],
    );
    assert_symbols(
        "Astro",
        "---\nfunction title(): string { return ''; }\n---\n<h1>{title()}</h1>\n",
        &["function title"],
    );
}

#[test]
fn work_is_linear_in_the_length_of_a_file() {
    use crate::languages::Language;
    use crate::{Extractor, Limits};
    // Each input is slow for an engine that backtracks, or that searches repeatedly for the same closing delimiter.
    for (language, part) in [
        ("SQL", "create a a a a a a "),
        ("D", "a a a a*"),
        ("Lua", "--[[ [["),
        ("Objective-C", "- (((((("),
        ("Groovy", "'\\'"),
        ("Haskell", "{- {-"),
    ] {
        let code = part.repeat(200_000);
        let language = Language::from_name(language).unwrap();
        let found = Extractor::new().extract(language, code.as_bytes(), &Limits::default());
        assert_eq!(found.unwrap(), [], "{language}");
    }
}
