//! Search patterns, sampled from the corpus with a fixed seed, so that all runs use the same patterns.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use aeterna_testkit::Random;
use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};

/// Largest file from which patterns are sampled, in bytes.
const LARGEST_FILE: u64 = 1 << 20;
/// Limit on sampling attempts, so that a corpus without text causes an error instead of an endless loop.
const MAX_TRIES: usize = 100_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Kind {
    Literal,
    /// A regular expression with the same meaning in Rust's `regex` and in RE2.
    Regex,
}

/// A pattern for a case-sensitive search in file contents.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Pattern {
    pub(crate) text: String,
    pub(crate) kind: Kind,
}

impl Pattern {
    fn regex(text: impl Into<String>) -> Self {
        Self { text: text.into(), kind: Kind::Regex }
    }
}

/// Returns regular expressions without trigrams, for which an engine has to scan every byte.
pub(crate) fn without_trigrams() -> Vec<Pattern> {
    ["[A-Z]{4}[0-9]{5}", "if", "[0-9]{3}-[0-9]{2}-", "[a-f]{9}", "q[^u\\n]z"]
        .into_iter()
        .map(Pattern::regex)
        .collect()
}

/// Fixed regular expressions, each expensive for a different reason.
const FIXED: [&str; 6] = [
    r"kmalloc\([a-z]+, GFP_ATOMIC\)",
    "(read|write)_lock_irqsave",
    "[a-z]{3}_[0-9]{4}_init",
    r"static (inline )?int [a-z_]+_probe\(",
    "(EINVAL|ENOMEM|ENODEV);",
    "0x[0-9a-f]{8}, 0x[0-9a-f]{8}",
];

/// Number of regexes as people type them.
const TYPED: usize = 40;
/// Number of shapes that [`typed_regex`] knows.
const TYPED_SHAPES: usize = 10;
/// Number of lines that are tried for one shape before the next shape gets its turn.
const TRIES_PER_SHAPE: usize = 300;

pub(crate) struct Sampler<'a> {
    root: &'a Path,
    files: &'a [PathBuf],
    random: Random,
}

impl<'a> Sampler<'a> {
    /// `files` are relative to `root`, and their order must be stable.
    pub(crate) fn new(root: &'a Path, files: &'a [PathBuf], seed: u64) -> Self {
        Self { root, files, random: Random::new(seed) }
    }

    /// Returns `count` different literals like those that people type: names, parts of names, calls, and parts of
    /// lines.
    pub(crate) fn literals(&mut self, count: usize) -> Result<Vec<Pattern>> {
        self.distinct(count, Kind::Literal, Self::literal)
    }

    /// Returns `count` different ASCII names of at least five characters. Common ones are more likely.
    pub(crate) fn names(&mut self, count: usize) -> Result<Vec<String>> {
        let names = self.distinct(count, Kind::Literal, Self::name)?;
        Ok(names.into_iter().map(|name| name.text).collect())
    }

    /// Returns `count` different regular expressions: the fixed ones first, and then some that are derived from the
    /// corpus.
    pub(crate) fn regexes(&mut self, count: usize) -> Result<Vec<Pattern>> {
        let mut patterns: Vec<Pattern> =
            FIXED.into_iter().take(count).map(Pattern::regex).collect();
        let more = self.distinct(count - patterns.len(), Kind::Regex, Self::regex_text)?;
        patterns.extend(more);
        Ok(patterns)
    }

    /// Returns regexes as people type them, with `\s`, groups and classes. The shapes take turns, and each regex matches
    /// the line that it was derived from.
    pub(crate) fn typed_regexes(&mut self) -> Result<Vec<Pattern>> {
        let mut tries = 0;
        self.distinct(TYPED, Kind::Regex, |sampler| {
            let shape = tries / TRIES_PER_SHAPE % TYPED_SHAPES;
            tries += 1;
            let (Some(line), Some(other)) = (sampler.line()?, sampler.name()?) else {
                return Ok(None);
            };
            let regex = typed_regex(shape, &line, &other);
            if regex.is_some() {
                tries = tries.next_multiple_of(TRIES_PER_SHAPE);
            }
            Ok(regex)
        })
    }

    fn distinct(
        &mut self,
        count: usize,
        kind: Kind,
        mut draw: impl FnMut(&mut Self) -> Result<Option<String>>,
    ) -> Result<Vec<Pattern>> {
        let mut seen = BTreeSet::new();
        let mut patterns = Vec::new();
        for _ in 0..MAX_TRIES {
            if patterns.len() == count {
                return Ok(patterns);
            }
            if let Some(text) = draw(self)?
                && seen.insert(text.clone())
            {
                patterns.push(Pattern { text, kind });
            }
        }
        bail!("{} has too little text to sample {count} patterns from", self.root.display())
    }

    fn literal(&mut self) -> Result<Option<String>> {
        let Some(line) = self.line()? else {
            return Ok(None);
        };
        let tokens = tokens(&line);
        let choice = self.random.scaled_index(100);
        let Some(&(start, end)) = self.random.choose(&tokens) else {
            return Ok(None);
        };
        let name = &line[start..end];
        Ok(match choice {
            // A whole name.
            0..35 => Some(name.to_owned()),
            // The beginning of a name, as while typing.
            35..50 => {
                let length = 3 + self.random.scaled_index(name.len() - 2);
                Some(name[..length].to_owned())
            }
            // The middle of a name.
            50..60 => self.slice(name, 3, 12),
            // Some neighbouring names with the text between them.
            60..85 => {
                let following: Vec<_> = tokens.iter().filter(|token| token.0 > start).collect();
                let last = following.get(self.random.scaled_index(following.len().min(3)));
                last.map(|token| line[start..token.1].to_owned())
            }
            // Any part of the line.
            _ => self.slice(&line, 8, 40),
        }
        .filter(|text| text.trim() == text && text.len() >= 3))
    }

    fn slice(&mut self, text: &str, shortest: usize, longest: usize) -> Option<String> {
        let length = shortest + self.random.scaled_index(longest - shortest + 1);
        let length = length.min(text.len());
        let start = self.random.scaled_index(text.len() - length + 1);
        text.get(start..start + length).map(str::to_owned)
    }

    fn regex_text(&mut self) -> Result<Option<String>> {
        let (Some(one), Some(other)) = (self.name()?, self.name()?) else {
            return Ok(None);
        };
        let half = one.len() / 2;
        Ok(Some(match self.random.scaled_index(7) {
            0 => format!(r"\b{one}\b"),
            1 => format!("{}[a-z0-9_]+", &one[..half.max(3)]),
            2 => format!("({one}|{other})"),
            3 => format!(r"{one} *\("),
            4 => format!("{}[A-Za-z0-9_]*{}", &one[..half], &one[half + 1..]),
            5 => {
                let at = 1 + self.random.scaled_index(one.len() - 1);
                format!("{}[A-Za-z0-9_]{}", &one[..at], &one[at + 1..])
            }
            _ => {
                let Some(line) = self.line()? else {
                    return Ok(None);
                };
                match tokens(&line).as_slice() {
                    [first, .., last] => {
                        format!("{}.*{}", &line[first.0..first.1], &line[last.0..last.1])
                    }
                    _ => return Ok(None),
                }
            }
        }))
    }

    /// Returns a random identifier of at least five characters.
    fn name(&mut self) -> Result<Option<String>> {
        let Some(line) = self.line()? else {
            return Ok(None);
        };
        let long: Vec<_> = tokens(&line).into_iter().filter(|(s, e)| e - s >= 5).collect();
        Ok(self.random.choose(&long).map(|(start, end)| line[*start..*end].to_owned()))
    }

    /// Returns a printable ASCII line from a random file.
    fn line(&mut self) -> Result<Option<String>> {
        let Some(file) = self.random.choose(self.files) else {
            return Ok(None);
        };
        let path = self.root.join(file);
        let metadata =
            fs::symlink_metadata(&path).with_context(|| format!("{} is gone", path.display()))?;
        if !metadata.is_file() || metadata.len() > LARGEST_FILE {
            return Ok(None);
        }
        let bytes = fs::read(&path)?;
        let Ok(text) = String::from_utf8(bytes) else {
            return Ok(None);
        };
        let lines: Vec<&str> = text
            .lines()
            .map(str::trim)
            .filter(|line| line.len() >= 3 && line.bytes().all(|b| (b' '..0x7f).contains(&b)))
            .collect();
        Ok(self.random.choose(&lines).map(|line| (*line).to_owned()))
    }
}

/// Returns a regex of a shape that matches `line`, if the line has that shape. `other` is a name for alternatives.
fn typed_regex(shape: usize, line: &str, other: &str) -> Option<String> {
    let tokens = tokens(line);
    let names = || tokens.iter().map(|&(start, end)| &line[start..end]);
    // The last two neighbouring names with one of these texts between them. The first are often keywords.
    let pair = |between: &[&str]| {
        let mut pairs = tokens.windows(2).rev();
        let pair = pairs.find(|pair| between.contains(&line[pair[0].1..pair[1].0].trim()))?;
        Some((&line[pair[0].0..pair[0].1], &line[pair[1].0..pair[1].1]))
    };
    let call = || {
        let &(start, end) = tokens.iter().find(|(_, end)| line[*end..].starts_with('('))?;
        Some((&line[start..end], line[end..].split(')').next()?))
    };
    // The first and the last word of a name that has at least three.
    let words = || {
        names().find_map(|name| {
            let (first, rest) = name.split_once('_')?;
            let (middle, last) = rest.rsplit_once('_')?;
            [first, middle, last]
                .iter()
                .all(|word| word.len() >= 2)
                .then_some((first, middle, last))
        })
    };
    let other_word = other.rsplit('_').find(|word| word.len() >= 3)?;
    match shape {
        0 => pair(&[""]).map(|(one, next)| format!(r"{one}\s+{next}")),
        1 => call().map(|(name, _)| format!(r"\b{name}\s*\(")),
        2 => call().and_then(|(name, arguments)| {
            let &(start, end) = self::tokens(arguments).last()?;
            Some(format!(r"{name}\([^)]*{}", &arguments[start..end]))
        }),
        3 => pair(&["="]).map(|(name, value)| format!(r"{name}\s*=\s*{value}")),
        4 => pair(&[".", "->"]).map(|(name, field)| format!(r"{name}\s*(->|\.)\s*{field}")),
        5 => pair(&[""]).map(|(one, next)| format!(r"({one}|{other})\s+{next}\b")),
        6 => words().map(|(first, middle, last)| format!("{first}_{middle}_({last}|{other_word})")),
        7 => words().map(|(first, _, last)| format!(r"{first}_\w+_{last}")),
        8 => words().map(|(first, middle, last)| {
            format!("{}_?{}_?{}", either_case(first), either_case(middle), either_case(last))
        }),
        _ => names().find_map(|name| {
            let (before, after) = name.split_once(|c: char| c.is_ascii_digit())?;
            let after = after.trim_start_matches(|c: char| c.is_ascii_digit());
            (before.len() >= 3).then(|| format!(r"{before}\d+{after}"))
        }),
    }
}

/// Returns a regex for a word whose first letter has either case.
fn either_case(word: &str) -> String {
    match word.split_at_checked(1) {
        Some((first, rest)) => format!("[{}{}]{rest}", first.to_uppercase(), first.to_lowercase()),
        None => String::new(),
    }
}

/// Returns the ranges of all identifiers in `line` with at least three characters.
fn tokens(line: &str) -> Vec<(usize, usize)> {
    let mut tokens = Vec::new();
    let mut start = None;
    for (at, byte) in line.bytes().chain([b' ']).enumerate() {
        let in_name = byte.is_ascii_alphanumeric() || byte == b'_';
        match (start, in_name) {
            (None, true) => start = Some(at),
            (Some(begun), false) => {
                if at - begun >= 3 {
                    tokens.push((begun, at));
                }
                start = None;
            }
            _ => {}
        }
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found() {
        assert_eq!(tokens("if (foo_bar(a1b, x))"), [(4, 11), (12, 15)]);
    }

    #[test]
    fn the_same_seed_gives_the_same_patterns_and_all_occur() {
        let folder = tempfile::tempdir().unwrap();
        let text: String = (0..200)
            .map(|n| format!("static int name_{n}(struct thing_{n} *argument) {{ return {n}; }}\n"))
            .collect();
        fs::write(folder.path().join("a.c"), &text).unwrap();
        fs::write(folder.path().join("b.bin"), [0, 159, 146, 150]).unwrap();
        let files = [PathBuf::from("a.c"), PathBuf::from("b.bin")];
        let sample = |seed| {
            let mut sampler = Sampler::new(folder.path(), &files, seed);
            (sampler.literals(40).unwrap(), sampler.regexes(30).unwrap())
        };
        let (literals, regexes) = sample(1);
        assert_eq!((literals.clone(), regexes.clone()), sample(1));
        assert_ne!(literals, sample(2).0);
        assert!(literals.iter().all(|pattern| text.contains(&pattern.text)));
        assert_eq!((literals.len(), regexes.len()), (40, 30));
    }

    #[test]
    fn typed_regexes_have_every_shape() {
        let line = "struct page2k = get_free_page(zone->size, GFP);";
        let shapes = (0..TYPED_SHAPES).map(|shape| typed_regex(shape, line, "enum_list").unwrap());
        let expected = [
            r"struct\s+page2k",
            r"\bget_free_page\s*\(",
            r"get_free_page\([^)]*GFP",
            r"page2k\s*=\s*get_free_page",
            r"zone\s*(->|\.)\s*size",
            r"(struct|enum_list)\s+page2k\b",
            "get_free_(page|list)",
            r"get_\w+_page",
            "[Gg]et_?[Ff]ree_?[Pp]age",
            r"page\d+k",
        ];
        assert_eq!(shapes.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn a_corpus_without_text_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        assert!(Sampler::new(folder.path(), &[], 1).literals(1).is_err());
    }
}
