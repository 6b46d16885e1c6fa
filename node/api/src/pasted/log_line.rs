//! Finds the message in one line of a log: behind its header, or in a field of JSON or logfmt.

use super::colours::without_colours;
use super::header::{Header, Severity, is_exception};
use super::origin::{Origin, origins};

const MESSAGE_FIELDS: [&str; 8] =
    ["msg", "message", "@message", "@m", "event", "log", "text", "textpayload"];
const CAUSE_FIELDS: [&str; 4] = ["error", "err", "exception", "reason"];
const LEVEL_FIELDS: [&str; 5] = ["level", "lvl", "severity", "levelname", "log.level"];
const LOGGER_FIELDS: [&str; 6] =
    ["logger", "logger_name", "loggername", "log.logger", "class", "target"];
/// A collector of logs wraps a structured line into a field of its own.
const MAX_NESTING: usize = 3;
/// A line without a level that has one of these counts as a warning.
const FAILURES: [&str; 9] =
    ["error", "exception", "fail", "cannot", "can't", "could not", "unable", "invalid", "warning"];
/// Runtimes and compilers print these before an error that has no class.
const ERROR_LABELS: [&str; 3] = ["Error:", "error:", "panic:"];
/// Rust prints these behind the message of a panic.
const PANIC_NOTES: [&str; 3] =
    ["note: run with `RUST_BACKTRACE", "note: Some details are omitted", "stack backtrace:"];
/// Rust's library prints these before the error that was unwrapped.
const UNWRAPS: [&str; 2] =
    ["called `Result::unwrap()` on an `Err` value:", "called `Option::unwrap()` on a `None` value"];
/// The starts and ends of the panics that Rust's compiler adds. A panic names no function, so its place cannot be confirmed
/// against code with the same words.
const CHECKS: [(&str, &str); 3] = [
    ("index out of bounds: the len is ", ""),
    ("attempt to ", " with overflow"),
    ("attempt to ", " zero"),
];

/// The parts of pasted text that code may have printed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogMessage {
    /// The time, the level and the logger of the first line.
    pub header: String,
    /// The messages, one per line.
    pub text: String,
    /// The error that a structured line has beside its message.
    pub cause: String,
    /// Whether the text has a time or the fields of a log, which nobody types.
    pub is_log: bool,
    pub severity: Severity,
    pub origins: Vec<Origin>,
}

impl LogMessage {
    pub(super) fn of_line(line: &str, is_in_trace: bool) -> Self {
        let mut message = Self { text: line.trim().to_owned(), ..Self::default() };
        let mut severity = None;
        let mut loggers = String::new();
        for _ in 0..MAX_NESTING {
            let whole = std::mem::take(&mut message.text);
            let whole = if is_in_trace { without_runtime_text(&whole) } else { &whole };
            let header = if has_fields(whole) { Header::default() } else { Header::of(whole) };
            let (start, rest) = whole.split_at(header.length);
            message.header.push_str(start);
            message.is_log |= header.has_time;
            severity = header.severity.or(severity);
            let any = |names: &[&str]| names.iter().find_map(|name| field(rest, name));
            let is_structured = has_fields(rest) || rest.contains(" msg=");
            let mut texts = [&MESSAGE_FIELDS[..], &CAUSE_FIELDS[..]].into_iter().filter_map(any);
            let text = if is_structured { texts.next() } else { None };
            let Some(text) = text else {
                let (text, trailer) = rest.split_at(trailer_start(rest));
                text.trim().clone_into(&mut message.text);
                loggers.push_str(trailer);
                break;
            };
            message.text = without_colours(text.trim().lines().next().unwrap_or_default());
            message.cause = texts.next().unwrap_or_default();
            message.is_log |= rest.contains('"');
            if let Some(level) = any(&LEVEL_FIELDS) {
                severity = Severity::named(&level).or(severity);
                message.header.push_str(&format!(" {level} "));
            }
            loggers.extend(any(&LOGGER_FIELDS));
        }
        let lower = line.to_ascii_lowercase();
        let is_failure = FAILURES.iter().any(|word| lower.contains(word));
        message.severity = severity.or(is_failure.then_some(Severity::Warning)).unwrap_or_default();
        message.header = message.header.trim().to_owned();
        message.origins = origins(&format!("{} {loggers}", message.header), line);
        message
    }

    /// Returns whether the header is a logger's, and does not end with the class of an error.
    pub(super) fn is_logged(&self) -> bool {
        let last = self.header.rsplit(' ').next().unwrap_or_default();
        let is_error = ERROR_LABELS.contains(&last) || last.ends_with(':') && is_exception(last);
        (self.is_log || !self.header.is_empty()) && !is_error
    }
}

fn has_fields(text: &str) -> bool {
    let first = text.split_whitespace().next().unwrap_or_default();
    let is_key = |key: &str| key.chars().all(|c| c.is_alphanumeric() || c == '_');
    first.starts_with('{') || first.split_once('=').is_some_and(|(key, _)| is_key(key))
}

/// Returns the start of a logger behind the message, as in `stopped (shop.Cart) [main]`, or else the text's length.
fn trailer_start(text: &str) -> usize {
    let is_trailer = |start: &usize| {
        text[start + 2..].split_once(')').is_some_and(|(name, rest)| {
            name.contains('.')
                && name.starts_with(char::is_lowercase)
                && name.contains(char::is_uppercase)
                && name.chars().all(|c| c.is_alphanumeric() || "._$:".contains(c))
                && (rest.is_empty() || rest.starts_with(" ["))
        })
    };
    text.rmatch_indices(" (").map(|(start, _)| start).find(is_trailer).unwrap_or(text.len())
}

/// Removes the words that a language's runtime prints around the message of a crash. The program does not have them, so
/// they would lead to unrelated lines.
fn without_runtime_text(line: &str) -> &str {
    if line.starts_with("goroutine ") && line.ends_with("]:") || line.contains("Traceback (") {
        return "";
    }
    let line = PANIC_NOTES.iter().fold(line, |line, note| line.split(*note).next().unwrap_or(line));
    let of_jvm = || Some(line.strip_prefix("Exception in thread \"")?.split_once("\" ")?.1);
    let of_ruby = || Some(line.split_once(":in ")?.1.split_once("': ")?.1);
    let message = panic_message(line).or_else(of_jvm).or_else(of_ruby).unwrap_or(line).trim();
    if CHECKS.iter().any(|(start, end)| message.starts_with(start) && message.ends_with(end)) {
        return "";
    }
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

/// Returns the value of `"name": "…"`, `name="…"` or `name=word`.
fn field(line: &str, name: &str) -> Option<String> {
    line.to_ascii_lowercase().match_indices(name).find_map(|(at, _)| {
        let before = &line[..at];
        let after = &line[at + name.len()..];
        let value = match before.chars().next_back() {
            Some('"') => after.strip_prefix('"')?.trim_start().strip_prefix(':')?,
            None | Some(' ' | '\t') => after.strip_prefix('=')?,
            Some(_) => return None,
        };
        if after.starts_with('=') && value.starts_with(char::is_alphabetic) {
            return value.split_whitespace().next().map(str::to_owned);
        }
        let decoded = serde_json::Deserializer::from_str(value).into_iter::<String>().next()?;
        // The line may be cut off, or have escapes that JSON lacks.
        let raw = || Some(value.trim_start().strip_prefix('"')?.split("\" ").next()?.to_owned());
        decoded.ok().or_else(raw).filter(|value| !value.is_empty())
    })
}
