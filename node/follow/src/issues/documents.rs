//! Turns an issue or a pull request into a document for the index.

use std::hash::{DefaultHasher, Hash, Hasher};

use aeterna_forge::{Comment, Ticket as ForgeTicket};
use aeterna_index::Ticket;
use aeterna_query::TicketKind;
use aeterna_repo::git::{Document, DocumentText};

/// Creates the document. Its text has the title and number in the first line, then everything that
/// people wrote.
pub(super) fn document(source: &ForgeTicket, comments: &[Comment]) -> Document {
    let kind = if source.is_pull { TicketKind::PullRequest } else { TicketKind::Issue };
    let ticket = Ticket {
        kind,
        number: Some(source.number),
        title: source.title.clone(),
        state: source.state.clone(),
        author: source.author.clone(),
        labels: source.labels.clone(),
        milestone: source.milestone.clone(),
        url: source.link.clone(),
        created_at: Some(source.created_at.unix_timestamp()),
        updated_at: source.updated_at.unix_timestamp(),
        shown_with: None,
    };
    let title = source.title.replace(['\n', '\r'], " ");
    let mut text = format!("{title} #{}\n\n{}\n", source.number, source.body.replace("\r\n", "\n"));
    for Comment { author, created_at, body } in comments {
        let body = body.replace("\r\n", "\n");
        text.push_str(&format!("\n{author}, {}:\n{body}\n", created_at.date()));
    }
    Document {
        branch: kind.branch(),
        folder: Ticket::folder(source.number),
        name: ticket.name(),
        text: DocumentText::New(text),
        author: source.author.clone(),
        changed_at: source.updated_at.unix_timestamp(),
    }
}

/// Returns a digest that detects changed documents.
pub(crate) fn digest(document: &Document) -> u64 {
    let text = match &document.text {
        DocumentText::New(text) => Some(text),
        DocumentText::Of(_) | DocumentText::Gone => None,
    };
    let mut hasher = DefaultHasher::new();
    (&document.name, text).hash(&mut hasher);
    hasher.finish()
}
