//! Finds the message in the lines of a log: behind times, levels and the names of loggers, or in a field of JSON or
//! logfmt.

use crate::frames::has_frame;

const LEVELS: [&str; 14] = [
    "TRACE", "DEBUG", "INFO", "NOTICE", "WARN", "WARNING", "ERROR", "ERR", "FATAL", "CRITICAL",
    "CRIT", "SEVERE", "DBG", "INF",
];
const MESSAGE_FIELDS: [&str; 7] = ["msg", "message", "@message", "@m", "event", "log", "text"];
const CAUSE_FIELDS: [&str; 4] = ["error", "err", "exception", "reason"];
/// Maximum number of words before the last time or level of a line.
const HEADER_WORDS: usize = 8;
/// Maximum number of lines whose messages are looked for.
const MAX_LINES: usize = 4;
/// Rust prints these behind the message of a panic.
const PANIC_NOTES: [&str; 3] =
    ["note: run with `RUST_BACKTRACE", "note: Some details are omitted", "stack backtrace:"];
/// Rust's library prints these before the error that was unwrapped.
const UNWRAPS: [&str; 2] =
    ["called `Result::unwrap()` on an `Err` value:", "called `Option::unwrap()` on a `None` value"];

/// The parts of pasted text that code may have printed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogMessage {
    /// The time, the level and the logger of the first line.
    pub header: String,
    /// The messages, one per line.
    pub text: String,
    /// The error that a structured line has beside its message.
    pub cause: String,
    /// Whether the text has a time or the fields of a log, which nobody types.
    pub is_log: bool,
}

impl LogMessage {
    pub(super) fn read(text: &str) -> Self {
        let mut message = Self::default();
        // JSON may be spread over lines.
        if text.starts_with("{\n") && message.add_fields(text) {
            return message;
        }
        let has_frame = has_frame(text);
        let is_trace = has_frame && text.contains('\n');
        let is_of_trace = |line: &&str| {
            is_trace && (line.starts_with([' ', '\t']) || line.starts_with("Traceback ("))
        };
        let lines = text.lines().filter(|line| !line.trim().is_empty() && !is_of_trace(line));
        for line in lines.take(MAX_LINES).map(str::trim) {
            if !message.add_fields(line) {
                let rest = message.without_header(line);
                if !message.add_fields(rest) {
                    message.add_text(if has_frame { without_runtime_text(rest) } else { rest });
                }
            }
        }
        message
    }

    /// Returns whether the line is JSON or logfmt with a message.
    fn add_fields(&mut self, line: &str) -> bool {
        let first = line.split_whitespace().next().unwrap_or_default();
        if !first.starts_with('{') && !first.contains('=') {
            return false;
        }
        let any = |names: &[&str]| names.iter().find_map(|name| field(line, name));
        let mut values = [any(&MESSAGE_FIELDS), any(&CAUSE_FIELDS)].into_iter().flatten();
        let Some(text) = values.next() else { return false };
        self.is_log = true;
        let rest = self.without_header(text.lines().next().unwrap_or_default());
        self.add_text(rest);
        if self.cause.is_empty() {
            self.cause = values.next().unwrap_or_default();
        }
        if self.header.is_empty() {
            self.header = field(line, "level").unwrap_or_default();
        }
        true
    }

    fn add_text(&mut self, text: &str) {
        if !self.text.is_empty() && !text.is_empty() {
            self.text.push('\n');
        }
        self.text.push_str(text);
    }

    fn without_header<'t>(&mut self, line: &'t str) -> &'t str {
        let (header, rest) = line.split_at(header_length(line));
        self.is_log |= header.split_whitespace().any(is_time);
        if self.text.is_empty() && self.header.is_empty() {
            header.trim().clone_into(&mut self.header);
        }
        rest.trim()
    }
}

/// Removes the words that a language's runtime prints around the message of a crash. The program does not have them, so
/// they would lead to unrelated lines.
fn without_runtime_text(line: &str) -> &str {
    if line.starts_with("goroutine ") && line.ends_with("]:") {
        return "";
    }
    let line = PANIC_NOTES.iter().fold(line, |line, note| line.split(*note).next().unwrap_or(line));
    let of_jvm = || Some(line.strip_prefix("Exception in thread \"")?.split_once("\" ")?.1);
    let message = panic_message(line).or_else(of_jvm).unwrap_or(line).trim();
    UNWRAPS.iter().find_map(|start| message.strip_prefix(*start)).unwrap_or(message).trim()
}

/// Returns the text behind the header of a Rust panic, or `None` if the line has no such header.
fn panic_message(line: &str) -> Option<&str> {
    let (_, rest) = line.split_once("thread '")?.1.split_once(" panicked at ")?;
    // Before Rust 1.73, the message was in quotes, and the place followed it.
    if let Some(quoted) = rest.strip_prefix('\'') {
        return Some(quoted.rsplit_once("', ").map_or(quoted, |(message, _)| message));
    }
    let is_digit = |c: char| c.is_ascii_digit();
    let (colon, _) =
        rest.match_indices(':').find(|(at, _)| rest[at + 1..].starts_with(is_digit))?;
    Some(rest[colon..].trim_start_matches(|c: char| c == ':' || is_digit(c)))
}

/// Returns the quoted value of `"name": "…"` or `name="…"`.
fn field(line: &str, name: &str) -> Option<String> {
    line.to_ascii_lowercase().match_indices(name).find_map(|(at, _)| {
        let (before, after) = (&line[..at], &line[at + name.len()..]);
        let value = match before.chars().next_back() {
            Some('"') => after.strip_prefix('"')?.trim_start().strip_prefix(':')?,
            None | Some(' ' | '\t') => after.strip_prefix('=')?,
            Some(_) => return None,
        };
        let value = serde_json::Deserializer::from_str(value).into_iter::<String>().next()?;
        value.ok().filter(|value| !value.is_empty())
    })
}

fn header_length(line: &str) -> usize {
    let spaced = line.split_inclusive(char::is_whitespace).scan(0, |after, spaced| {
        *after += spaced.len();
        Some((*after, spaced))
    });
    let mut end = 0;
    for (after, spaced) in spaced.filter(|(_, word)| !word.trim().is_empty()).take(HEADER_WORDS) {
        let word = spaced.trim();
        if is_time(word) || is_level(word) {
            end = after;
        } else if let [level, logger, _] = word.splitn(3, ':').collect::<Vec<_>>()[..]
            && is_level(level)
        {
            // Python's default format is `LEVEL:logger:message`.
            return after - spaced.len() + level.len() + logger.len() + 2;
        } else if is_prose(word) {
            break;
        }
    }
    if end == 0 {
        return 0;
    }
    let sources = line[end..].split_inclusive(char::is_whitespace);
    end + sources.take_while(|word| is_source(word.trim())).map(str::len).sum::<usize>()
}

fn is_time(word: &str) -> bool {
    let has = |shape: &[u8]| {
        let fits = |(byte, wanted): (&u8, &u8)| match *wanted {
            b'0' => byte.is_ascii_digit(),
            _ => byte == wanted,
        };
        word.as_bytes().windows(shape.len()).any(|part| part.iter().zip(shape).all(fits))
    };
    // `a.js:10:22` has the shape of a time too.
    let bare = word.trim_start_matches(['[', '(', '<']);
    bare.starts_with(|c: char| c.is_ascii_digit()) && (has(b"0:00:00") || has(b"0000-00-00"))
}

fn is_level(word: &str) -> bool {
    let bare = word.trim_matches(|c: char| !c.is_alphanumeric());
    let is_bracketed = word.starts_with(['[', '<']);
    LEVELS.iter().any(|level| *level == bare || is_bracketed && level.eq_ignore_ascii_case(bare))
}

/// Returns whether a word belongs to a sentence. Days and months, such as `Mar`, do not.
fn is_prose(word: &str) -> bool {
    let word = word.trim_end_matches(':');
    let is_date = word.len() == 3 && word.starts_with(char::is_uppercase);
    !word.is_empty() && word.chars().all(char::is_alphabetic) && !is_date
}

/// Returns whether a word behind the level is a thread, a logger, or what separates them.
fn is_source(word: &str) -> bool {
    let name = word.trim_end_matches(':');
    let is_logger = (name.contains("::") || name.matches('.').count() > 1)
        && name.chars().all(|c| c.is_alphanumeric() || "._:".contains(c));
    is_logger
        || name.starts_with('[') && name.ends_with(']')
        || name.chars().all(|c| "-|".contains(c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_a_runtime_are_no_part_of_the_message() {
        let note = "note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace";
        let panic = format!("thread 'main' (7) panicked at src/a.rs:2:5:\ndisk 7 is full\n{note}");
        for text in [
            panic.as_str(),
            panic.replace('\n', " ").as_str(),
            "thread 'main' panicked at 'disk 7 is full', src/a.rs:2:5\nstack backtrace:",
            "thread 'a' panicked at a.rs:2:5:\ncalled `Result::unwrap()` on an `Err` value: disk 7 is full",
            "Exception in thread \"main\" disk 7 is full\n\tat a.B.c(B.java:3)",
            "disk 7 is full\n\ngoroutine 1 [running]:\n\t/app/main.go:3 +0x2b",
        ] {
            assert_eq!(LogMessage::read(text).text, "disk 7 is full", "{text}");
        }
        assert_eq!(LogMessage::read("thread 'main' panicked at src/a.rs:2:5:").text, "");
    }

    #[test]
    fn the_message_is_found_in_every_format() {
        for (line, is_log) in [
            ("disk 7 is full", false),
            ("ERROR disk 7 is full", false),
            ("WARNING:app.store:disk 7 is full", false),
            ("10:22:31 ERROR disk 7 is full", true),
            ("Mar  1 10:22:31 [warn] disk 7 is full", true),
            ("2026-03-01T10:22:31.123Z  WARN [main] com.acme.Store - disk 7 is full", true),
            ("web-1 | 2026/03/01 10:22:31 ERROR store::disk: disk 7 is full", true),
            (r#"{"time": "2026-03-01T10:22:31Z", "msg": "disk 7 is full"}"#, true),
            (r#"{"log":"10:22:31 ERROR disk 7 is full\n"}"#, true),
            (r#"time=10:22:31 level=warn msg="disk 7 is full" node=3"#, true),
            ("Traceback (most recent call last):\n  File \"a.py\", line 3\ndisk 7 is full", false),
        ] {
            let message = LogMessage::read(line);
            assert_eq!(
                (message.text.as_str(), message.is_log),
                ("disk 7 is full", is_log),
                "{line}"
            );
        }
        let message = LogMessage::read(r#"msg="cannot \"save\"" err="no space""#);
        assert_eq!((&*message.text, &*message.cause), ("cannot \"save\"", "no space"));
        for whole in ["lease expired at 10:22:31", "Received ERROR frame", "é ü:ö:ä"] {
            assert_eq!(LogMessage::read(whole).text, whole);
        }
    }
}
