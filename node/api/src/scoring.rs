//! Scores functions by BM25, for the words of a question or a bug report.
//!
//! A caller numbers its terms, and fills one [`Counts`] for each function of a few files. [`rarities`] are measured among
//! these functions, so the words that have led to the files count little.

use std::collections::BTreeMap;

/// Length of a usual function.
pub const USUAL_BYTES: f32 = 600.0;
/// A term in the name of a function counts as this many further occurrences.
const IN_NAME: f32 = 3.0;
const BRANCHES: [&str; 8] = ["case", "elif", "for", "if", "match", "unless", "when", "while"];
const MAX_BRANCHES: usize = 10;

/// The parameters that are tuned for one kind of text.
pub struct Bm25 {
    /// BM25's *k1*.
    pub saturation: f32,
    /// BM25's *b*.
    pub length: f32,
    /// Weight of a line of comment; a line of code has 1.
    pub comment: f32,
}

impl Bm25 {
    pub fn line_weight(&self, is_comment: bool) -> f32 {
        if is_comment { self.comment } else { 1.0 }
    }

    /// `weights` has an entry for each term, such as its rarity.
    pub fn score(&self, counts: &Counts, weights: &[f32]) -> f32 {
        let half =
            self.saturation * (1.0 - self.length + self.length * counts.length / USUAL_BYTES);
        let terms = counts.frequencies.iter();
        terms.map(|(term, count)| weights[*term] * count / (count + half)).sum()
    }
}

/// The terms and the size of one function.
#[derive(Default)]
pub struct Counts {
    frequencies: BTreeMap<usize, f32>,
    /// Bytes of all lines, by their weights.
    length: f32,
    code_bytes: f32,
    branches: usize,
}

impl Counts {
    /// Adds a line without its indentation. `terms` has an entry for each occurrence.
    pub fn add_line(&mut self, bm25: &Bm25, line: &str, is_comment: bool, terms: &[usize]) {
        let weight = bm25.line_weight(is_comment);
        self.add(terms, weight);
        self.length += weight * line.len() as f32;
        if !is_comment {
            self.code_bytes += line.len() as f32;
            self.branches += usize::from(line.split([' ', '(']).any(|it| BRANCHES.contains(&it)));
        }
    }

    pub fn add_name(&mut self, terms: &[usize]) {
        self.add(terms, IN_NAME);
    }

    fn add(&mut self, terms: &[usize], weight: f32) {
        terms.iter().for_each(|term| *self.frequencies.entry(*term).or_default() += weight);
    }

    /// Returns each term that occurs, once.
    pub fn terms(&self) -> Vec<usize> {
        self.frequencies.keys().copied().collect()
    }

    pub fn code_bytes(&self) -> f32 {
        self.code_bytes
    }

    /// Returns the number of ways through the function: one, and one for each line with a condition or a loop, up to a limit.
    pub fn paths(&self) -> f32 {
        (1 + self.branches.min(MAX_BRANCHES)) as f32
    }
}

/// Returns the inverse document frequency of each of `terms` terms.
pub fn rarities(functions: &[&Counts], terms: usize) -> Vec<f32> {
    let mut having = vec![0f32; terms];
    functions.iter().flat_map(|one| one.frequencies.keys()).for_each(|term| having[*term] += 1.0);
    having.iter().map(|count| ((functions.len() as f32 + 1.0) / (count + 0.5)).ln()).collect()
}

/// Guesses from a line alone, in any language.
pub fn is_comment(line: &str) -> bool {
    ["//", "# ", "* ", "/*"].iter().any(|start| line.trim_start().starts_with(start))
}

/// Returns whether each line is a comment, or a part of a block comment or a docstring.
pub fn comments<'t>(lines: impl Iterator<Item = &'t str>) -> Vec<bool> {
    const QUOTES: &str = "\"\"\"";
    // The mark that ends the open block, and whether that block is a comment.
    let mut open: Option<(&str, bool)> = None;
    let flags = lines.map(str::trim).map(|line| {
        if let Some((end, is_comment)) = open {
            if line.contains(end) {
                open = None;
            }
            return is_comment;
        }
        // `/*)` is a pattern of a shell.
        if line.starts_with("/*") && !line.contains("*/") && !line.starts_with("/*)") {
            open = Some(("*/", true));
        } else if line.matches(QUOTES).count() == 1 {
            open = Some((QUOTES, line.starts_with(QUOTES)));
        }
        is_comment(line) || line.starts_with(QUOTES)
    });
    flags.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const BM25: Bm25 = Bm25 { saturation: 1.2, length: 0.75, comment: 0.5 };

    fn function(lines: &[(&str, &[usize])]) -> Counts {
        let mut counts = Counts::default();
        for (line, terms) in lines {
            counts.add_line(&BM25, line, line.starts_with("//"), terms);
        }
        counts
    }

    #[test]
    fn a_term_counts_most_in_the_name_and_least_in_a_comment() {
        let comment = function(&[("// retry", &[0])]);
        let code = function(&[("retry();", &[0])]);
        let mut named = function(&[("retry();", &[0])]);
        named.add_name(&[0]);
        let [comment, code, named] = [comment, code, named].map(|one| BM25.score(&one, &[1.0]));
        assert!(0.0 < comment && comment < code && code < named, "{comment} {code} {named}");
    }

    #[test]
    fn a_term_of_every_function_counts_less_than_a_rare_one() {
        let common = function(&[("upload(upload)", &[0, 0])]);
        let rare = function(&[("upload(retry)", &[0, 1])]);
        let weights = rarities(&[&common, &common, &rare], 2);
        assert!(0.0 < weights[0] && weights[0] < weights[1], "{weights:?}");
        assert!(BM25.score(&common, &weights) < BM25.score(&rare, &weights));
    }

    #[test]
    fn only_branches_in_code_count_and_only_up_to_a_limit() {
        let lines = [("if(a) {", &[][..]), ("// if b", &[]), ("notify()", &[])];
        assert_eq!(function(&lines).paths(), 2.0);
        assert_eq!(function(&[lines[0]; 50]).paths(), 11.0);
    }

    #[test]
    fn blocks_and_docstrings_are_comments_and_other_strings_are_not() {
        for (text, expected) in [
            ("/**\n Adds.\n */\nadd();", [true, true, true, false]),
            ("def add():\n  \"\"\"Adds\n  all.\"\"\"\n  pass", [false, true, true, false]),
            ("query = \"\"\"\nselect\n\"\"\"\nrun()", [false; 4]),
            ("/* Adds. */\nadd();\n// Ends.\nend();", [true, false, true, false]),
        ] {
            assert_eq!(comments(text.lines()), expected, "{text}");
        }
    }
}
