//! The tool `search`.

use aeterna_index::search::together;

use super::answer::Answer;
use super::api::{Api, Failure};
use super::correct::{first_page, note_alerts};
use super::cursor::Cursor;
use super::listing::{View, describe, write};
use super::results::{Content, Page, Results};
use crate::api::search::{Count, Relation};

/// Searches with the agent's query.
pub async fn search(
    api: &impl Api,
    (query, context): (&str, u64),
    mut answer: Answer,
    from: Option<Cursor>,
) -> Result<String, Failure> {
    let mut page = first_page(api, query, Content::Lines(context), &mut answer).await?;
    note_alerts(api, &page, &mut answer).await?;
    if let Some(phrase) = as_phrase(api, &page).await? {
        let counts = (page.found.stats.document_count, phrase.found.stats.document_count);
        words_apart(counts).into_iter().for_each(|note| answer.note(note));
        page = phrase;
    }
    let results = Results::new(api, page, &mut answer).await?;
    write(api, results, &View::Matches, answer, from).await
}

/// Lists the results of a query that a tool has built.
pub async fn list(
    api: &impl Api,
    query: &str,
    view: View,
    mut answer: Answer,
    from: Option<Cursor>,
) -> Result<String, Failure> {
    let page = first_page(api, query, Content::None, &mut answer).await?;
    note_alerts(api, &page, &mut answer).await?;
    let results = Results::new(api, page, &mut answer).await?;
    write(api, results, &view, answer, from).await
}

/// Returns the first page for the words of a query as one phrase, if there are several and a file has the phrase.
async fn as_phrase(api: &impl Api, page: &Page) -> Result<Option<Page>, Failure> {
    let Some(readings) = together(&page.query).filter(|_| !page.is_empty()) else {
        return Ok(None);
    };
    let phrase = Page::first(api, &readings.phrase, page.content).await?;
    Ok((!phrase.is_empty()).then_some(phrase))
}

/// Returns the note about files that have all words and not the phrase.
fn words_apart((words, phrase): (Count, Count)) -> Option<String> {
    let more = Count { value: words.value.saturating_sub(phrase.value), ..words };
    let files = match (phrase.relation, more.relation, more.value) {
        (Relation::Eq, Relation::Eq, 0) => return None,
        (Relation::Eq, Relation::Eq, 1) => "1 more file has".to_owned(),
        (Relation::Eq, _, 1..) => format!("{} more files have", describe(more)),
        _ => "more files may have".to_owned(),
    };
    Some(format!("{files} the words apart: join them with AND"))
}
