//! The outline of a file: a list of links to its definitions.

use aeterna_query::SymbolKind;
use aeterna_syntax::languages::Language;
use aeterna_syntax::{Extractor, Limits};

const MAX_LISTED: usize = 2_000;
/// Maximum size of a file that gets an outline.
const MAX_BYTES: usize = 4 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub name: String,
    pub kind: &'static str,
    /// Nesting depth, at most 3.
    pub depth: usize,
    /// 1-based line of the name.
    pub line: usize,
}

/// Returns the definitions in a text, and whether some were left out.
pub fn of(language: Option<Language>, text: &[u8]) -> (Vec<Entry>, bool) {
    let Some(language) = language.filter(|_| text.len() <= MAX_BYTES) else {
        return (Vec::new(), false);
    };
    let symbols = Extractor::new().extract(language, text, &Limits::default()).unwrap_or_default();
    let (mut entries, mut line, mut at) = (Vec::new(), 1, 0);
    for symbol in &symbols {
        let start = symbol.name.start as usize;
        let passed = text.get(at..start).unwrap_or_default();
        line += passed.iter().filter(|byte| **byte == b'\n').count();
        at = at.max(start);
        // Types are listed only at their definition, not at each `impl` block.
        if matches!(symbol.kind, SymbolKind::Impl | SymbolKind::Field) {
            continue;
        }
        if entries.len() == MAX_LISTED {
            return (entries, true);
        }
        let name = text.get(start..symbol.name.end as usize).unwrap_or_default();
        let mut depth = 0;
        let mut container = symbol.container;
        while let Some(outer) =
            container.and_then(|index| symbols.get(index as usize)).filter(|_| depth < 3)
        {
            depth += 1;
            container = outer.container;
        }
        let name = String::from_utf8_lossy(name).into_owned();
        entries.push(Entry { name, kind: symbol.kind.as_str(), depth, line });
    }
    (entries, false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn definitions_lead_to_their_lines() {
        let text = b"struct A {\n    x: u8,\n}\n\nimpl A {\n    fn b() {}\n}\n";
        let (found, more) = of(Language::from_name("Rust"), text);
        let found: Vec<_> = found.iter().map(|one| (&*one.name, one.kind, one.line)).collect();
        assert_eq!(found, [("A", "struct", 1), ("b", "method", 6)]);
        assert!(!more);
        assert_eq!(of(None, text), (Vec::new(), false));
    }
}
