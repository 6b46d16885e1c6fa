//! Extracts the JavaScript or TypeScript from single-file components, such as those of Vue, Svelte and Astro.

use std::sync::LazyLock;

use regex::bytes::{Regex, RegexBuilder};

use crate::grammar::Grammar;
use crate::grammars::{javascript, typescript};
use crate::languages::Language;

pub(super) const LANGUAGES: &[&str] = &["Astro", "Svelte", "Vue"];

/// Start tag of a script, with its attributes such as `generic="T extends A<B>"`.
static SCRIPT: LazyLock<Option<Regex>> =
    LazyLock::new(|| compile(r#"<script\b((?:[^>"']|"[^"]*"|'[^']*')*)>"#));
static END: LazyLock<Option<Regex>> = LazyLock::new(|| compile(r"</script\s*>"));
static TYPED: LazyLock<Option<Regex>> =
    LazyLock::new(|| compile(r#"\blang\s*=\s*["']?(?:tsx?|typescript)\b"#));

fn compile(pattern: &str) -> Option<Regex> {
    RegexBuilder::new(pattern).unicode(false).case_insensitive(true).build().ok()
}

/// The scripts of a component, at their positions in the file.
pub(crate) struct Scripts {
    pub(crate) grammar: &'static Grammar,
    /// Has the length of the file. Everything outside the scripts is replaced by spaces.
    pub(crate) text: Vec<u8>,
}

pub(crate) fn is_component(language: Language) -> bool {
    LANGUAGES.contains(&language.name())
}

impl Scripts {
    pub(crate) fn of(content: &[u8]) -> Self {
        let blank = |byte: &u8| if *byte == b'\n' { b'\n' } else { b' ' };
        let mut scripts =
            Self { grammar: &javascript::GRAMMAR, text: content.iter().map(blank).collect() };
        let mut at = scripts.front_matter(content);
        while let Some(start) = SCRIPT.as_ref().and_then(|script| script.captures_at(content, at)) {
            let from = start.get(0).map_or(content.len(), |tag| tag.end());
            let end = END.as_ref().and_then(|end| end.find_at(content, from));
            let to = end.map_or(content.len(), |end| end.start());
            let attributes = start.get(1).map_or(&b""[..], |attributes| attributes.as_bytes());
            if TYPED.as_ref().is_some_and(|typed| typed.is_match(attributes)) {
                scripts.grammar = &typescript::GRAMMAR;
            }
            scripts.text[from..to].copy_from_slice(&content[from..to]);
            at = to;
        }
        scripts
    }

    /// Copies Astro's front matter, the script between two `---` lines. Returns the offset at which the markup starts.
    fn front_matter(&mut self, content: &[u8]) -> usize {
        const FENCE: &[u8] = b"---\n";
        if !content.starts_with(FENCE) {
            return 0;
        }
        let end = memchr::memmem::find(&content[FENCE.len()..], b"\n---");
        let to = end.map_or(content.len(), |end| FENCE.len() + end);
        self.text[FENCE.len()..to].copy_from_slice(&content[FENCE.len()..to]);
        self.grammar = &typescript::GRAMMAR;
        to
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_keep_their_positions() {
        let page = b"<p>{a > 1}</p>\n<script lang=\"ts\" generic=\"T extends A<B>\">\nlet a;\n</script>\n<script>b</script>";
        let scripts = Scripts::of(page);
        assert_eq!(scripts.text.len(), page.len());
        let text = String::from_utf8_lossy(&scripts.text);
        assert_eq!(text.split_whitespace().collect::<Vec<_>>(), ["let", "a;", "b"]);
        assert_eq!(text.find("let"), page.windows(3).position(|word| word == b"let"));
        assert_eq!(scripts.grammar, &typescript::GRAMMAR);
        assert_eq!(Scripts::of(b"<script>a").grammar, &javascript::GRAMMAR);
    }

    #[test]
    fn linguist_knows_every_language() {
        for name in LANGUAGES {
            assert_eq!(Language::from_name(name).map(Language::name), Some(*name));
        }
    }
}
