//! The text that describes an event in e-mail, chat, the feed and the web pages. Every string is a
//! single line without control characters; each format still has to escape it.

use askama::Template;

use crate::alerts::{AlertEvent, AlertMatch};
use crate::origin::PullRequest;

/// Maximum number of characters shown of a match's location and title.
const MAX_LABEL_CHARS: usize = 200;
const SHORT_COMMIT_CHARS: usize = 10;

/// Renders its items and notes as HTML, for the feed and the pages.
#[derive(Template)]
#[template(path = "alert_matches.html")]
pub struct Summary {
    /// For example "2 new matches in acme/shop (main)".
    pub headline: String,
    pub items: Vec<Item>,
    /// Sentences that are shown below the matches.
    pub notes: Vec<String>,
}

pub struct Item {
    /// For example "src/pay.rs:12".
    pub label: String,
    /// The matching line; may be empty.
    pub text: String,
    pub url: String,
}

impl Summary {
    /// Describes an event with at most `most` of its matches.
    ///
    /// The first item is the event's pull request, if it has one. Anyone may choose its title, so the headline, which is
    /// shown in subjects and notifications, has only its number.
    pub fn new(event: &AlertEvent, most: usize) -> Self {
        let Some(PullRequest { number, title, author, url }) = &event.pull_request else {
            return Self::at(event, event.revision.as_deref(), most);
        };
        let mut summary = Self::at(event, Some(&format!("pull request #{number}")), most);
        let author = if author.is_empty() { String::new() } else { format!("({author})") };
        let label = one_line(format!("#{number} {title} {author}").trim_end());
        summary.items.insert(0, Item { label, text: String::new(), url: url.clone() });
        summary
    }

    fn at(event: &AlertEvent, revision: Option<&str>, most: usize) -> Self {
        if event.test {
            let notes = vec!["New matches of this alert will arrive in the same way.".to_owned()];
            return Self { headline: "Test message".to_owned(), items: Vec::new(), notes };
        }
        let count = match (event.total, &event.cut) {
            (0, _) => "Changes that were not fully searched".to_owned(),
            (1, None) => "1 new match".to_owned(),
            (total, None) => format!("{total} new matches"),
            (total, Some(_)) => format!("{total} or more new matches"),
        };
        let revision = revision.map(|name| format!(" ({name})")).unwrap_or_default();
        let items: Vec<Item> =
            event.matches.iter().take(most).map(|one| item(event, one)).collect();
        let unlisted = match event.total.saturating_sub(items.len() as u64) {
            0 => None,
            _ if event.withheld.is_some() && event.matches.is_empty() => None,
            1 => Some("1 more match is not listed.".to_owned()),
            more => Some(format!("{more} more matches are not listed.")),
        };
        let reasons = [&event.withheld, &event.cut].into_iter().flatten();
        Self {
            headline: one_line(&format!("{count} in {}{revision}", event.repository)),
            items,
            notes: unlisted.into_iter().chain(reasons.map(|reason| one_line(reason))).collect(),
        }
    }

    pub fn title(&self, alert: &str) -> String {
        format!("{}: {}", one_line(alert), self.headline)
    }

    /// Returns the matches and notes as plain text.
    pub fn text(&self) -> String {
        let items = self.items.iter().map(|Item { label, text, url }| {
            if text.is_empty() {
                format!("{label}\n{url}\n\n")
            } else {
                format!("{label}\n    {text}\n{url}\n\n")
            }
        });
        items.chain(self.notes.iter().map(|note| format!("{note}\n\n"))).collect()
    }
}

fn item(event: &AlertEvent, one: &AlertMatch) -> Item {
    let commit = match &*event.kind {
        "commit" | "diff" => one.commit.as_ref(),
        _ => None,
    };
    let place = match one.line {
        Some(line) => format!("{}:{line}", one.path),
        None => one.path.clone(),
    };
    let parts = [
        one.number.map(|number| format!("#{number}")),
        commit.map(|commit| commit.chars().take(SHORT_COMMIT_CHARS).collect()),
        (!one.path.is_empty() && one.number.is_none()).then_some(place),
        one.title.clone(),
        one.author.as_ref().map(|author| format!("({author})")),
    ];
    let label = parts.into_iter().flatten().collect::<Vec<String>>().join(" ");
    let label = if label.is_empty() { &event.repository } else { &label };
    let sign = match (&*event.kind, one.removed) {
        _ if one.text.is_empty() => "",
        ("diff", true) => "- ",
        ("diff", false) => "+ ",
        _ => "",
    };
    Item {
        label: one_line(label).chars().take(MAX_LABEL_CHARS).collect(),
        text: format!("{sign}{}", one_line(one.text.trim())),
        url: one.url.clone(),
    }
}

/// Replaces characters that would end a mail header, that XML forbids, or that change the reading
/// direction.
pub fn one_line(text: &str) -> String {
    let shown = |character: char| match character {
        '\t' | '\n' | '\r' | '\u{2028}' | '\u{2029}' => ' ',
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}' => '\u{fffd}',
        _ if character.is_control() => '\u{fffd}',
        _ => character,
    };
    text.chars().map(shown).collect()
}
