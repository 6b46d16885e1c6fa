//! Finds the end of the header that a logger or a runtime puts before a message. No format is known here: a header is a
//! row of fields, such as times, levels, numbers and names, which do not read as a sentence.

/// Maximum number of fields before the last time or level of a line.
const MAX_FIELDS: usize = 14;
/// Maximum length of a field in brackets.
const MAX_FIELD_BYTES: usize = 200;
const LEVELS: [(Severity, &str); 3] = [
    (Severity::Info, "TRACE DEBUG INFO NOTICE FINE DBG INF"),
    (Severity::Warning, "WARN WARNING WRN"),
    (Severity::Error, "ERROR ERRO ERR FATAL FATA CRITICAL CRIT SEVERE PANIC EMERG"),
];
const CALENDAR: &str =
    "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun AM PM UTC GMT";
/// Runtimes print these before the class of an exception.
const INTRODUCTIONS: [&str; 5] = ["Caused by:", "PHP", "Fatal error:", "Uncaught", "(in promise)"];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    #[default]
    Info,
    Warning,
    Error,
}

impl Severity {
    pub(super) fn named(name: &str) -> Option<Self> {
        let has_name = |names: &str| names.split(' ').any(|one| one.eq_ignore_ascii_case(name));
        LEVELS.iter().find(|(_, names)| has_name(names)).map(|(severity, _)| *severity)
    }
}

#[derive(Default)]
pub(super) struct Header {
    pub length: usize,
    pub has_time: bool,
    pub severity: Option<Severity>,
}

impl Header {
    pub(super) fn of(line: &str) -> Self {
        let mut header = Self::up_to_time_or_level(line);
        if header.length > 0 || line.starts_with('[') {
            let sources = fields(&line[header.length..]).take_while(|(_, field)| is_source(field));
            // The last field is the message, whatever it looks like.
            let ends = sources.map(|(end, _)| header.length + end).filter(|end| *end < line.len());
            header.length = ends.last().unwrap_or(header.length);
        }
        while let Some(rest) = behind_exception(line[header.length..].trim_start()) {
            header.length = line.len() - rest.len();
            header.severity.get_or_insert(Severity::Error);
        }
        header
    }

    fn up_to_time_or_level(line: &str) -> Self {
        let mut header = Self::default();
        let mut words = 0;
        for (end, field) in fields(line).take(MAX_FIELDS) {
            // Python's default format is `LEVEL:logger:message`.
            if let [level, logger, _] = field.splitn(3, ':').collect::<Vec<_>>()[..]
                && level.chars().all(|c| c.is_ascii_uppercase())
                && let Some(severity) = Severity::named(level)
            {
                let length = end - field.len() + level.len() + logger.len() + 2;
                return Self { length, severity: Some(severity), ..header };
            }
            // One word before a time or a process may be the name of a host or a container.
            let has_time = field.split([' ', '[', '(', '<']).any(is_time)
                && (words == 0
                    || line[end - field.len()..].split(' ').take(2).any(|it| it.contains(':')));
            let level = level_in(field, header.has_time && header.severity.is_none());
            let follows_program = line[..end - field.len()].ends_with(": ");
            let ends_prefix = header.has_time && field.ends_with("]:")
                || field == "|" && line[..end].contains(|c: char| c.is_ascii_digit());
            if ends_prefix
                || has_time
                || level.is_some() && (words == 0 || header.has_time || follows_program)
            {
                header.length = end;
                header.has_time |= has_time;
                header.severity = level.or(header.severity);
                words = 0;
            } else if is_prose(field) {
                words += 1;
                if words > 1 || header.severity.is_some() {
                    break;
                }
            }
        }
        header
    }
}

/// Returns the words of a line, each with its end. Spaces in square brackets do not end a word.
fn fields(line: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let rest = line[at..].trim_start();
        let mut depth = 0_usize;
        let end = rest.find(|c: char| {
            depth = (depth + usize::from(c == '[')).saturating_sub(usize::from(c == ']'));
            depth == 0 && c.is_whitespace()
        });
        let end = end.filter(|end| *end <= MAX_FIELD_BYTES);
        let end = end.or_else(|| rest.find(char::is_whitespace)).unwrap_or(rest.len());
        at = line.len() - rest.len() + end;
        (end > 0).then(|| (at, &rest[..end]))
    })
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
    word.starts_with(|c: char| c.is_ascii_digit()) && (has(b"0:00:00") || has(b"0000-00-00"))
}

/// A level is in capitals or in brackets, or has a colon. Behind a time, it may also be in lower case.
fn level_in(field: &str, follows_time: bool) -> Option<Severity> {
    let mut words = field.split(|c: char| !c.is_alphanumeric() && c != '_');
    if field.contains(['[', '<', '|']) && field.ends_with([']', '>', '|', ':']) {
        return words.find_map(Severity::named);
    }
    // glog joins the first letter of the level to the date.
    if let [letter @ (b'I' | b'W' | b'E' | b'F'), b'0' | b'1', _, b'0'..=b'3', _] = field.as_bytes()
    {
        return Some(match letter {
            b'I' => Severity::Info,
            b'W' => Severity::Warning,
            _ => Severity::Error,
        });
    }
    let is_level = field.ends_with(':')
        || !field.contains(char::is_lowercase)
        || follows_time && !field.contains(char::is_uppercase);
    if !is_level {
        return None;
    }
    Severity::named(field.trim_matches(|c: char| !c.is_alphanumeric()))
}

fn is_prose(field: &str) -> bool {
    let word = field.trim_end_matches([':', ',']);
    let is_word = word.len() > 1 && word.chars().all(char::is_alphabetic);
    is_word && !CALENDAR.split(' ').any(|known| known == word) || field.contains(super::is_unspaced)
}

/// Returns whether a field is a process, a thread, a logger or a place, or separates them.
fn is_source(field: &str) -> bool {
    let name = field.trim_end_matches([':', '-']);
    let is_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "._:$@/()]-".contains(c));
    let is_logger = name.contains("::")
        || name.matches('.').count() > 1
        || name.contains('.') && field.contains(':');
    is_name && is_logger && !name.ends_with('.')
        || name.contains('[') && name.ends_with(']')
        || !name.contains(char::is_alphabetic)
}

/// Returns whether a word is the name of an exception's class.
pub fn is_exception(word: &str) -> bool {
    ["Exception", "Error", "Warning", "exception", "error"].iter().any(|part| word.contains(part))
        && word.chars().skip(1).any(char::is_uppercase)
}

fn behind_exception(text: &str) -> Option<&str> {
    let text =
        INTRODUCTIONS.iter().fold(text, |text, start| text.trim_start_matches(start).trim_start());
    let (first, rest) = text.split_once(' ')?;
    (first == "Error:" || first.ends_with(':') && is_exception(first)).then_some(rest)
}
