//! Issues, pull requests, wiki pages, users and organisations as documents. Title, text and comments are the content.
//! Attributes such as state and labels are encoded in the path, so that the path index finds them.

use std::fmt::Write as _;

use crate::document::RepositoryId;
use crate::trigram::fold;

/// The kinds of forge content that are searched separately from code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum TicketKind {
    /// An entry of the forge's issue tracker, selected by `type:issue`.
    #[default]
    Issue,
    /// A pull request, which some forges call a merge request.
    PullRequest,
    /// A page of a repository's wiki, selected by `type:wiki`.
    WikiPage,
    /// A person's account on the forge, selected by `type:user`.
    User,
    /// An organisation or group.
    Organisation,
}

impl TicketKind {
    /// All variants, for iteration.
    pub const ALL: [Self; 5] =
        [Self::Issue, Self::PullRequest, Self::WikiPage, Self::User, Self::Organisation];

    /// The kind's value for `type:`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Issue => "issue",
            Self::PullRequest => "pr",
            Self::WikiPage => "wiki",
            Self::User => "user",
            Self::Organisation => "org",
        }
    }

    /// The singular and plural names.
    pub fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Issue => ("issue", "issues"),
            Self::PullRequest => ("pull request", "pull requests"),
            Self::WikiPage => ("wiki page", "wiki pages"),
            Self::User => ("user", "users"),
            Self::Organisation => ("organisation", "organisations"),
        }
    }

    /// The internal branch under which the index stores all tickets of this kind.
    pub const fn branch(self) -> &'static str {
        match self {
            Self::Issue => "issues",
            Self::PullRequest => "pulls",
            Self::WikiPage => "wiki",
            Self::User => "users",
            Self::Organisation => "orgs",
        }
    }

    /// Whether the kind is an account, which belongs to a forge rather than to a repository.
    pub const fn is_account(self) -> bool {
        matches!(self, Self::User | Self::Organisation)
    }

    fn of_key(key: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == key)
    }
}

/// An issue, pull request, wiki page or account without its text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ticket {
    /// Determines the branch that stores the ticket, and the `type:` that finds it.
    pub kind: TicketKind,
    /// Number in its repository; wiki pages have none.
    pub number: Option<u64>,
    /// Title, or the name of an account.
    pub title: String,
    /// `open`, `closed`, `merged` or `draft`; empty for wiki pages and accounts.
    pub state: String,
    /// Login name of the creator; for a wiki page, of its last editor; for an account, its login name.
    pub author: String,
    /// Names of the labels.
    pub labels: Vec<String>,
    /// Name of the milestone.
    pub milestone: Option<String>,
    /// URL on the forge.
    pub url: String,
    /// Creation time in seconds since 1970, if known.
    pub created_at: Option<i64>,
    /// Time of the last change or comment, in seconds since 1970.
    pub updated_at: i64,
    /// For an account: a search finds the account only if the caller may also see this repository.
    pub shown_with: Option<RepositoryId>,
}

/// An attribute that searches can filter by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attribute {
    State,
    Author,
    Label,
    Milestone,
    Created,
    Updated,
}

impl Attribute {
    fn as_str(self) -> &'static str {
        match self {
            Self::State => "state",
            Self::Author => "author",
            Self::Label => "label",
            Self::Milestone => "milestone",
            Self::Created => "created",
            Self::Updated => "updated",
        }
    }

    /// Returns the substring that encodes this attribute with `value` in a ticket's path.
    pub(crate) fn text(self, value: &str) -> String {
        let mut text = ";".to_owned();
        write(&mut text, self.as_str(), value);
        text
    }

    /// Returns a regular expression for paths in which this attribute is in `from..=to`. The bounds are also encoded in
    /// the name of a capture group, where [`Test::of_regex`] reads them.
    pub(crate) fn between(self, from: i64, to: i64) -> String {
        let digits = |number: i64| format!("{number:010}").into_bytes();
        let numbers = between(&digits(from), &digits(to));
        format!(";{}:(?<from_{from}_to_{to}>{numbers});", self.as_str())
    }
}

/// A condition on a ticket's attributes, recovered from a path pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Test {
    /// The path contains this case-folded attribute.
    Has(String),
    /// A time in an inclusive range.
    Between(Attribute, i64, i64),
}

impl Test {
    /// Reads the output of [`Attribute::text`].
    pub(crate) fn of_text(text: &str) -> Option<Self> {
        let attribute = text.strip_prefix(';')?.strip_suffix(';')?;
        Some(Self::Has(fold(attribute)))
    }

    /// Reads the output of [`Attribute::between`].
    pub(crate) fn of_regex(regex: &str) -> Option<Self> {
        let (name, rest) = regex.strip_prefix(';')?.split_once(":(?<from_")?;
        let (from, to) = rest.split_once('>')?.0.split_once("_to_")?;
        let times = [Attribute::Created, Attribute::Updated];
        let attribute = times.into_iter().find(|attribute| attribute.as_str() == name)?;
        Some(Self::Between(attribute, from.parse().ok()?, to.parse().ok()?))
    }
}

/// Returns the attributes in a ticket's path; none for other paths.
pub(crate) fn attributes(path: &[u8]) -> impl Iterator<Item = &str> {
    let name = path.rsplit(|byte| *byte == b'/').next().and_then(|name| name.strip_prefix(b";"));
    let name = name.and_then(|name| std::str::from_utf8(name).ok()).unwrap_or_default();
    name.split_terminator(';')
}

/// Key for [`Ticket::shown_with`].
pub(crate) const SHOWN_WITH: &str = "shown-with";

/// The largest time that fits the ten digits used in paths. It is in the year 2286.
pub(crate) const LATEST: i64 = 9_999_999_999;

impl Ticket {
    /// Returns the ticket's folder. Tickets are spread over nested folders, as large folders are slow to change.
    pub fn folder(number: u64) -> String {
        format!("{}/{}/{number}", number / 10_000, number / 100)
    }

    /// Returns the ticket's file name, which encodes all its attributes.
    pub fn name(&self) -> String {
        let mut name = ";".to_owned();
        let mut put =
            |attribute: Attribute, value: &str| write(&mut name, attribute.as_str(), value);
        // A draft is also open, and a merged ticket also closed.
        match self.state.as_str() {
            "draft" => put(Attribute::State, "open"),
            "merged" => put(Attribute::State, "closed"),
            _ => {}
        }
        if !self.state.is_empty() {
            put(Attribute::State, &self.state);
        }
        put(Attribute::Author, &self.author);
        self.labels.iter().for_each(|label| put(Attribute::Label, label));
        self.milestone.iter().for_each(|milestone| put(Attribute::Milestone, milestone));
        let digits = |time: i64| format!("{:010}", time.clamp(0, LATEST));
        self.created_at.iter().for_each(|time| put(Attribute::Created, &digits(*time)));
        put(Attribute::Updated, &digits(self.updated_at));
        self.shown_with.iter().for_each(|id| write(&mut name, SHOWN_WITH, &id.to_string()));
        write(&mut name, self.kind.as_str(), &self.url);
        write(&mut name, "title", &self.title);
        name
    }

    /// Reads a ticket from the path of its file; `None` for other paths.
    pub fn of_path(path: &[u8]) -> Option<Self> {
        let path = std::str::from_utf8(path).ok()?;
        let mut parts = path.rsplit('/');
        let (name, number) = (parts.next()?, parts.next()?);
        let (mut kind, mut ticket) =
            (None, Self { number: number.parse().ok(), ..Self::default() });
        for attribute in name.strip_prefix(';')?.split_terminator(';') {
            let (key, value) = attribute.split_once(':')?;
            let value = read(value);
            match key {
                "state" => ticket.state = value,
                "author" => ticket.author = value,
                "label" => ticket.labels.push(value),
                "milestone" => ticket.milestone = Some(value),
                "created" => ticket.created_at = Some(value.parse().ok()?),
                "updated" => ticket.updated_at = value.parse().ok()?,
                "title" => ticket.title = value,
                SHOWN_WITH => ticket.shown_with = Some(RepositoryId(value.parse().ok()?)),
                _ => {
                    // A later version may have written keys that are unknown here.
                    if let Some(found) = TicketKind::of_key(key) {
                        (kind, ticket.url) = (Some(found), value);
                    }
                }
            }
        }
        Some(Self { kind: kind?, ..ticket })
    }
}

/// Appends an attribute to a file name. Delimiter characters in the value are percent-encoded.
fn write(name: &mut String, key: &str, value: &str) {
    name.push_str(key);
    name.push(':');
    for c in value.chars() {
        match c {
            '%' | ';' | '/' => {
                let _ = write!(name, "%{:02X}", u32::from(c));
            }
            c if c.is_control() => name.push(' '),
            c => name.push(c),
        }
    }
    name.push(';');
}

fn read(value: &str) -> String {
    value.replace("%2F", "/").replace("%3B", ";").replace("%25", "%")
}

/// Returns a regular expression for the numbers from `low` to `high`, which have equally many digits.
fn between(low: &[u8], high: &[u8]) -> String {
    let all = |digit: u8, text: &[u8]| text.iter().all(|one| *one == digit);
    match (low, high) {
        ([], _) | (_, []) => String::new(),
        _ if all(b'0', low) && all(b'9', high) => format!("[0-9]{{{}}}", low.len()),
        ([first, low @ ..], [last, high @ ..]) if first == last => {
            format!("{}{}", char::from(*first), between(low, high))
        }
        ([first, low @ ..], [last, high @ ..]) => {
            let (nines, zeros) = (vec![b'9'; low.len()], vec![b'0'; low.len()]);
            let mut parts = vec![format!("{}{}", char::from(*first), between(low, &nines))];
            if first + 1 < *last {
                let (next, before) = (char::from(first + 1), char::from(last - 1));
                parts.push(format!("[{next}-{before}]{}", between(&zeros, &nines)));
            }
            parts.push(format!("{}{}", char::from(*last), between(&zeros, high)));
            format!("(?:{})", parts.join("|"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_of_numbers_are_regular_expressions() {
        for (low, high) in [(0, 999), (7, 7), (95, 123), (100, 899), (10, 19), (0, 0), (998, 999)] {
            let digits = |number: u32| format!("{number:03}").into_bytes();
            let regex = format!("^{}$", between(&digits(low), &digits(high)));
            let regex = regex::Regex::new(&regex).unwrap();
            for number in 0..1000 {
                let is_inside = (low..=high).contains(&number);
                assert_eq!(
                    regex.is_match(&format!("{number:03}")),
                    is_inside,
                    "{low}..{high} {number}"
                );
            }
        }
    }

    #[test]
    fn a_path_encodes_all_attributes() {
        let ticket = Ticket {
            kind: TicketKind::PullRequest,
            number: Some(1007),
            title: "a/b; 100%3B ☂".to_owned(),
            state: "merged".to_owned(),
            author: "ann".to_owned(),
            labels: vec!["kind/bug".to_owned(), "ui".to_owned()],
            milestone: Some("1.0".to_owned()),
            url: "https://git.example/o/r/pulls/1007".to_owned(),
            created_at: Some(7),
            updated_at: 1_766_000_000,
            shown_with: Some(RepositoryId(uuid::Uuid::from_u128(7))),
        };
        let path = format!("{}/{}", Ticket::folder(1007), ticket.name());
        assert!(path.starts_with("0/10/1007/;state:closed;state:merged;"), "{path}");
        assert!(path.contains(&Attribute::Label.text("kind/bug")), "{path}");
        let created = regex::Regex::new(&Attribute::Created.between(0, 9)).unwrap();
        assert!(created.is_match(&path) && !path.contains('\n'));
        assert_eq!(Ticket::of_path(path.as_bytes()), Some(ticket));
        for other in ["src/7/lib.rs", "0/7", "a/b/;state:open;", "7/;state;", ";state:open;"] {
            assert_eq!(Ticket::of_path(other.as_bytes()), None, "{other}");
        }
    }
}
