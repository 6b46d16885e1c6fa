//! Tests the context of matches near the borders of units.

use aeterna_index::search::SearchRequest;

use crate::support::{indexed, request, search};

const UNIT: usize = 16 << 10;
const LINE: usize = 64;
/// Number of lines in a unit.
const LINES: usize = UNIT / LINE;

#[test]
fn context_crosses_units_and_reads_only_those_that_it_needs() {
    // For each word: its lines, counted from 0, and the units that two lines of context need.
    let words: [(&str, &[usize], usize); 7] = [
        ("inside", &[LINES + 2, 2 * LINES - 3], 1),
        ("above", &[LINES + 1], 2),
        ("below", &[2 * LINES - 2], 2),
        ("touching", &[LINES - 3, LINES + 2], 2),
        ("apart", &[LINES - 4, LINES + 2], 2),
        ("first", &[0], 1),
        ("last", &[3 * LINES - 1], 1),
    ];
    let line = |number: usize| {
        let here = words.iter().filter(|(_, lines, _)| lines.contains(&number));
        let here: Vec<&str> = here.map(|(word, ..)| *word).collect();
        format!("{:1$}\n", format!("{number} {} ", here.join(" ")), LINE - 1)
    };
    let text: String = (0..3 * LINES).map(line).collect();
    let (_folder, set) = indexed(&[("a.txt", text.as_bytes())]);
    for (word, lines, units) in words {
        let is_shown = |number: &usize| lines.iter().any(|line| line.abs_diff(*number) <= 2);
        let shown: Vec<usize> = (0..3 * LINES).filter(is_shown).collect();
        let runs = shown.chunk_by(|a, b| a + 1 == *b);
        let wanted: Vec<(u32, Vec<u8>)> = runs
            .map(|run| (run[0] as u32 + 1, text[run[0] * LINE..][..run.len() * LINE].into()))
            .collect();
        // The second pattern may cross lines, so that its context is measured in bytes.
        for query in [word.to_owned(), format!(r"/{word}\s/")] {
            let asked = SearchRequest { context_lines: 2, explain: true, ..request(&query) };
            let found = search(&set, &asked).unwrap();
            let chunks = found.results[0].chunks.iter();
            let chunks: Vec<_> = chunks.map(|one| (one.start.line, one.content.clone())).collect();
            assert_eq!(chunks, wanted, "{query}");
            let read = found.explain.unwrap().bytes_read as usize;
            assert!(query != word || read <= units * UNIT, "{query} reads {read} bytes");
        }
    }
}
