//! Recognises text that was pasted from a log, and tells clients that `related` has the lines that it leads to.

mod log_line;

use std::ops::Range;

use aeterna_query::{About, Qualifier, Query, TokenKind, all_of, quoted, tokens};

pub use self::log_line::LogMessage;
use crate::frames::has_frame;
use crate::search::{SearchAnswer, SearchNotice};

/// Alert code: `related` has the lines that print the pasted message.
pub const RELATED_MESSAGE: &str = "related-message";
/// Alert code: `related` has the places of the pasted frames, in their order.
pub const RELATED_FRAMES: &str = "related-frames";
/// Alert code: pasted text is no valid query, and was searched as one text or shortened.
pub const PASTED_TEXT: &str = "pasted-text";

/// Fewer words without a number or any mark of a log are keywords.
const PLAIN_WORDS: usize = 4;
const QUESTION_WORDS: [&str; 7] = ["how", "what", "when", "where", "which", "who", "why"];
/// Qualifiers that ask for something else than lines of files.
const OTHER_SEARCHES: [Qualifier; 5] =
    [Qualifier::Symbol, Qualifier::Content, Qualifier::In, Qualifier::Select, Qualifier::Type];

/// The kind of the related results for pasted text. They answer it better than its matches do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PastedKind {
    Message,
    Frames,
}

impl PastedKind {
    /// Returns the kind that the alerts of an answer name.
    pub fn in_answer(answer: &SearchAnswer) -> Option<Self> {
        answer.alerts.iter().find_map(Self::of_notice)
    }

    pub fn of_notice(notice: &SearchNotice) -> Option<Self> {
        [Self::Message, Self::Frames].into_iter().find(|kind| kind.code() == notice.code)
    }

    pub fn heading(self) -> &'static str {
        match self {
            Self::Message => "Lines that print this message",
            Self::Frames => "Frames of this stack trace",
        }
    }

    /// Returns the alert that marks an answer as one of this kind.
    pub fn notice(self) -> SearchNotice {
        let message = match self {
            Self::Message => "the related results are the lines that print this message",
            Self::Frames => "the related results are the frames of this stack trace, in order",
        };
        let (code, message) = (self.code().to_owned(), message.to_owned());
        SearchNotice { code, message, rewrite: None, position: None }
    }

    fn code(self) -> &'static str {
        match self {
            Self::Message => RELATED_MESSAGE,
            Self::Frames => RELATED_FRAMES,
        }
    }
}

/// The evidence that a text was pasted, not typed. With weaker evidence, a line must fit the text better.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Certainty {
    /// Several words, which may as well be keywords.
    Plain,
    /// It has a level, a word that ends in a colon, or several lines.
    Marked,
    /// It has a time, the fields of a log, or a frame.
    Log,
}

/// Returns whether a server looks for the message or the frames in a query. This is decided by syntax alone.
pub fn may_be_pasted(query: &Query) -> bool {
    PastedText::recognise(query).is_some()
}

/// A query that may have been pasted from a log.
#[derive(Clone, Debug)]
pub struct PastedText {
    text: String,
    filters: Query,
    message: LogMessage,
    certainty: Certainty,
}

impl PastedText {
    /// Returns `None` if the query reads as if it was typed.
    pub fn recognise(query: &Query) -> Option<Self> {
        Self::read(query, Query::text_and_filters)
    }

    /// Like [`Self::recognise`], but takes a term such as `context:deadline` between other words for text. Returns `None`
    /// if there is no such term. Use this when the set that it names does not exist.
    pub fn with_inner_sets(query: &Query) -> Option<Self> {
        let sets = query.named_sets();
        let is_inside = |(_, place): &(String, Range<usize>)| query.is_among_words(place);
        let pasted =
            (!sets.is_empty()).then(|| Self::read(query, Query::text_with_inner_sets))??;
        let is_pasted = pasted.certainty != Certainty::Plain || sets.iter().any(is_inside);
        (is_pasted && pasted.filters.named_sets().len() < sets.len()).then_some(pasted)
    }

    fn read(
        query: &Query,
        split: impl Fn(&Query, bool) -> Option<(String, Query)>,
    ) -> Option<Self> {
        let input = query.text().trim();
        let is_trace = has_frame(input);
        if !is_trace && !input.contains(char::is_whitespace)
            || query.names_pattern_type()
            || query.about() != About::Code
            || query.history_kind().is_some()
        {
            return None;
        }
        let (mut text, mut filters) = split(query, true)?;
        let mut message = LogMessage::read(&text);
        let is_trace = is_trace && has_frame(&text);
        if !is_trace && !message.is_log {
            (text, filters) = split(query, false)?;
            message = LogMessage::read(&text);
        }
        let certainty = match is_trace || message.is_log {
            true => Certainty::Log,
            false if is_marked(&text, &message) => Certainty::Marked,
            false => Certainty::Plain,
        };
        let is_pasted = match certainty {
            Certainty::Log if message.is_log || text.contains('\n') => true,
            Certainty::Log => !has_query_syntax(query, &text, 1, true),
            Certainty::Marked => {
                text.split_whitespace().count() > 2 && !has_query_syntax(query, &text, 2, true)
            }
            Certainty::Plain => is_like_message(&text) && !has_query_syntax(query, &text, 2, false),
        };
        let is_of_lines = !OTHER_SEARCHES.into_iter().any(|qualifier| filters.has(qualifier));
        (is_pasted && is_of_lines).then_some(Self { text, filters, message, certainty })
    }

    /// Returns the text with its line breaks, and without the filters that were typed around it.
    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn message(&self) -> &LogMessage {
        &self.message
    }

    pub fn certainty(&self) -> Certainty {
        self.certainty
    }

    /// Returns `query` with the typed filters. It must have no `OR` outside of parentheses.
    pub fn with_filters(&self, query: &str) -> Query {
        self.filters.for_text(all_of([query, self.filters.text()]).trim())
    }

    /// Like [`Self::with_filters`], without `count:`.
    pub fn narrowed(&self, query: &str) -> Query {
        let filters = self.filters.without_option(Qualifier::Count);
        filters.for_text(all_of([query, filters.text()]).trim())
    }

    /// Returns the query for the whole text as one phrase.
    pub fn literal(&self) -> Query {
        self.with_filters(&quoted(&self.text))
    }

    /// Returns the query for the whole text, if `typed` is invalid only because text was pasted into it.
    pub fn literal_for(&self, typed: &Query) -> Option<Query> {
        let is_pasted = match self.certainty {
            Certainty::Plain => typed.is_invalid_within_text(),
            Certainty::Marked | Certainty::Log => typed.tree().is_err(),
        };
        is_pasted.then(|| self.literal())
    }
}

fn is_marked(text: &str, message: &LogMessage) -> bool {
    !message.header.is_empty() || text.contains('\n') || text.contains(": ")
}

fn is_like_message(text: &str) -> bool {
    let words: Vec<&str> = text.split_whitespace().collect();
    let has_number = text.contains(|c: char| c.is_ascii_digit());
    words.len() + usize::from(has_number) >= PLAIN_WORDS
        && !text.ends_with('?')
        && !QUESTION_WORDS.iter().any(|word| word.eq_ignore_ascii_case(words[0]))
}

/// Returns whether a text has operators, a regular expression, or fewer than `bare_words` words outside of quotes.
fn has_query_syntax(query: &Query, text: &str, bare_words: usize, is_marked: bool) -> bool {
    let all = tokens(text);
    let is_of_path = |c: char| c.is_alphanumeric() || "/_-".contains(c);
    let is_syntax = all.iter().any(|token| match token.kind {
        TokenKind::And | TokenKind::Or => true,
        // `/tmp/` is a folder.
        TokenKind::Regex => !is_marked || !token.text.chars().all(is_of_path),
        _ => {
            let is_number = token.text.starts_with(|c: char| c.is_ascii_digit());
            token.is_negated && !is_marked && !is_number
        }
    });
    // The filters have been removed, so any remaining qualifier is text, such as `C:\src`.
    let is_word = |kind| matches!(kind, TokenKind::Word | TokenKind::Qualified);
    let words = all.iter().filter(|token| is_word(token.kind)).count();
    (is_syntax || words < bare_words) && !query.is_literal()
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::new_query;

    use super::*;

    #[test]
    fn queries_are_told_from_pasted_text() {
        use Certainty::{Log, Marked, Plain};
        for (text, expected) in [
            ("lang:go 10:22:31 ERROR lease 7 OR 8 is lost", Some(Log)),
            ("at shop.Cart.total(Cart.java:17)", Some(Log)),
            (r"C:\src\pool.rs:2:8", Some(Log)),
            (r"c:\src\pool.rs:2:8", Some(Log)),
            ("db: pool: limit reached", Some(Marked)),
            ("error: cannot create /tmp/ again", Some(Marked)),
            ("cannot seek to -12", Some(Plain)),
            ("invalid port 99999", Some(Plain)),
            ("timer wheel lunch", None),
            ("how are failed uploads retried", None),
            ("retry failed upload -test", None),
            ("\"db: pool: limit reached\"", None),
            ("\"Cart.java:17\"", None),
            ("error: a OR error: b", None),
            ("error: /a(/ here", None),
            ("db: limit reached patterntype:exact", None),
            ("db: limit reached type:commit", None),
            ("db: limit reached sym:pool", None),
            ("db: limit reached lang:rustt", None),
        ] {
            let found = PastedText::recognise(&new_query(text)).map(|pasted| pasted.certainty());
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn a_set_is_text_only_inside_a_message() {
        let literal = |text: &str| {
            PastedText::with_inner_sets(&new_query(text)).map(|pasted| pasted.literal().to_string())
        };
        let expected = "\"rpc: context:deadline exceeded\" set:a";
        assert_eq!(literal("set:a rpc: context:deadline exceeded").as_deref(), Some(expected));
        assert!(literal("the call context:deadline was exceeded").is_some());
        for text in ["error: no space left set:a", "retry set:a failed upload", "db: limit reached"]
        {
            assert_eq!(literal(text), None, "{text}");
        }
    }

    #[test]
    fn a_mistyped_qualifier_stays_an_error() {
        let literal = |text: &str| {
            let query = new_query(text);
            PastedText::recognise(&query)?
                .literal_for(&query)
                .map(|literal| literal.text().to_owned())
        };
        let expected = "\"error: bad status:late\" lang:go";
        assert_eq!(literal("error: bad status:late lang:go").as_deref(), Some(expected));
        assert!(literal("the request ended with status:503").is_some());
        for text in ["retry the failed upload lnag:go", "a lnag:go", "error: no space left"] {
            assert_eq!(literal(text), None, "{text}");
        }
    }
}
