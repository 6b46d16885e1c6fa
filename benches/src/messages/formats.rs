//! Finds the format strings of errors and log messages in source code. It shares no code with the search that it tests.

/// A literal is a message if the code before it has one of these.
const CALLS: [&str; 11] = [
    "error",
    "raise",
    "throw",
    "warn",
    "log",
    "panic",
    "fatal",
    "print",
    "bail",
    "exception",
    "fail",
];
/// Minimum number of words outside of placeholders.
const MIN_WORDS: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Part {
    Text(String),
    Number,
    Value,
}

#[derive(Debug)]
pub(super) struct Format {
    pub(super) parts: Vec<Part>,
    pub(super) first_line: usize,
    pub(super) last_line: usize,
}

impl Format {
    pub(super) fn has_values(&self) -> bool {
        self.parts.iter().any(|part| !matches!(part, Part::Text(_)))
    }

    /// Returns the text with a mark for each value. Formats with the same one print the same messages.
    pub(super) fn pattern(&self) -> String {
        let parts = self.parts.iter().map(|part| match part {
            Part::Text(text) => text.as_str(),
            Part::Number | Part::Value => "\0",
        });
        parts.collect::<String>().trim().to_owned()
    }

    pub(super) fn words(&self) -> Vec<String> {
        let pattern = self.pattern();
        let words = pattern.split(|c: char| !c.is_ascii_alphabetic());
        words.filter(|word| word.len() > 1).map(str::to_owned).collect()
    }
}

/// Returns the formats that are the first literal of a call. Each includes the text that is concatenated to it.
pub(super) fn formats(source: &str) -> Vec<Format> {
    let mut found = Vec::new();
    let mut start = 0;
    let mut done = 0;
    let mut previous = "";
    for (index, line) in source.split_inclusive('\n').enumerate() {
        if let Some(quote) = line.find(['"', '\'', '`'])
            && start >= done
            && is_in_call(previous, &line[..quote])
            && let Some((parts, rest)) = expression(&source[start + quote..])
        {
            done = source.len() - rest.len();
            let last_line = index + 1 + source[start..done].trim_end().matches('\n').count();
            let format = Format { parts, first_line: index + 1, last_line };
            if format.words().len() >= MIN_WORDS && format.pattern().contains(' ') {
                found.push(format);
            }
        }
        (start, previous) = (start + line.len(), line);
    }
    found
}

fn is_in_call(previous: &str, before: &str) -> bool {
    let before = before.trim();
    let before = before.strip_suffix(['f', '$']).unwrap_or(before).trim();
    let call = if before.is_empty() { previous.trim() } else { before }.to_ascii_lowercase();
    let is_comment = call.starts_with(['#', '*']) || call.contains("//") || call.contains("/*");
    let is_open = call.ends_with('(') || !before.is_empty() && call.ends_with(',');
    !is_comment && (is_open || call.ends_with("raise")) && CALLS.iter().any(|it| call.contains(it))
}

/// Reads literals and names that are joined by `+` or by nothing. Returns their parts and the rest of the source.
fn expression(source: &str) -> Option<(Vec<Part>, &str)> {
    let mut parts = Vec::new();
    let mut rest = literal(source, &mut parts)?;
    loop {
        let next = rest.trim_start_matches(|c: char| c.is_whitespace() || c == '\\');
        let (is_added, next) =
            next.strip_prefix('+').map_or((false, next), |it| (true, it.trim_start()));
        if let Some(after) = literal(next.strip_prefix(['f', '$']).unwrap_or(next), &mut parts) {
            rest = after;
        } else if is_added {
            parts.push(Part::Value);
            rest = next.trim_start_matches(|c: char| c.is_alphanumeric() || "_.".contains(c));
            if rest.starts_with('(') {
                rest = rest.split_once(')')?.1;
            }
        } else {
            return Some((parts, rest));
        }
    }
}

/// Appends the parts of the literal that the source begins with, and returns what follows it.
fn literal<'s>(source: &'s str, parts: &mut Vec<Part>) -> Option<&'s str> {
    let quote = source.chars().next().filter(|c| "\"'`".contains(*c))?;
    let mut rest = &source[1..];
    let mut read = Vec::new();
    loop {
        if let Some((part, after)) = placeholder(rest) {
            read.push(part);
            rest = after;
            continue;
        }
        let mut characters = rest.chars();
        let character = match characters.next()? {
            '\n' => return None,
            end if end == quote => break,
            '%' if rest.starts_with("%%") => characters.next()?,
            '\\' => match characters.next()? {
                'n' | 't' | 'r' | '\n' => ' ',
                escaped => escaped,
            },
            other => other,
        };
        match read.last_mut() {
            Some(Part::Text(text)) if character == ' ' && text.ends_with(' ') => {}
            Some(Part::Text(text)) => text.push(character),
            _ => read.push(Part::Text(character.to_string())),
        }
        rest = characters.as_str();
    }
    parts.append(&mut read);
    Some(&rest[1..])
}

fn placeholder(text: &str) -> Option<(Part, &str)> {
    if let Some(inner) = text.strip_prefix(['$', '#']).unwrap_or(text).strip_prefix('{') {
        let (name, rest) = inner.split_once('}')?;
        return (!name.contains(['{', '\n'])).then_some((Part::Value, rest));
    }
    let rest = text.strip_prefix('%')?;
    let rest = if rest.starts_with('(') { rest.split_once(')')?.1 } else { rest };
    let rest = rest.trim_start_matches(|c: char| c.is_ascii_digit() || "-+#.*lzhj".contains(c));
    let after = rest.strip_prefix(|c: char| c.is_ascii_alphabetic())?;
    Some((
        if rest.starts_with(['d', 'i', 'u', 'x', 'f']) { Part::Number } else { Part::Value },
        after,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_are_read_with_their_lines() {
        let source = "// log(\"only in a comment\")\n\
            log.Printf(\"disk %-5d is 100%% full\\n\", n)\n\
            throw new Full(\n  \"no room on \" + disk.name()\n  + \" any more\");\n\
            raise Full(f'no room on {disk}')\n\
            name = \"not a message at all\"\n\
            log(\"too short\")\n";
        let found = formats(source);
        let shown: Vec<_> =
            found.iter().map(|one| (one.pattern(), one.first_line, one.last_line)).collect();
        let expected = [
            ("disk \0 is 100% full", 2, 2),
            ("no room on \0 any more", 4, 5),
            ("no room on \0", 6, 6),
        ];
        assert_eq!(shown, expected.map(|(text, first, last)| (text.to_owned(), first, last)));
    }
}
