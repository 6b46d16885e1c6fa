//! Fetches all pages of a search for a pipe: each as large as the server answers quickly, and while the previous one is
//! printed.

use aeterna_node_api::lines::MAX_LINES_PAGE;
use tokio::task::spawn_blocking;

use super::{Search, is_cut_short};
use crate::CommandError;
use crate::client::ClientError;
use crate::listing::{Listing, PAGE};
use crate::spool::SpooledAnswer;

/// Time that the server should take for a large page, in milliseconds. It is far below the usual deadline.
const PAGE_MS: f64 = 1_000.0;

pub(super) struct Pipe<'a> {
    search: &'a Search<'a>,
    /// Whether pages may be larger than [`PAGE`]. That ends when the server fails to answer one in full.
    may_grow: bool,
}

impl<'a> Pipe<'a> {
    pub(super) fn new(search: &'a Search<'a>) -> Self {
        Self { search, may_grow: true }
    }

    /// Prints a page, and returns the one at `cursor`. That page is read even while the pipe is full, because the server
    /// does not wait long for a client.
    pub(super) async fn advance(
        &mut self,
        mut listing: Listing,
        mut page: SpooledAnswer,
        query: &str,
        cursor: String,
    ) -> Result<(Listing, SpooledAnswer), CommandError> {
        let size = size_after(&page);
        let printing = spawn_blocking(move || listing.page(&mut page).map(|()| listing));
        let printed = async { printing.await.map_err(CommandError::other)? };
        // A closed pipe ends the request, but a failed request does not end the printing.
        let asked = async { Ok::<_, CommandError>(self.ask(query, size, cursor).await) };
        let (listing, next) = tokio::try_join!(printed, asked)?;
        Ok((listing, next?))
    }

    async fn ask(
        &mut self,
        query: &str,
        size: u64,
        cursor: String,
    ) -> Result<SpooledAnswer, CommandError> {
        if self.may_grow && size > PAGE {
            match self.search.ask(query, Some(size), Some(cursor.clone())).await {
                Ok(page) if !is_cut_short(&page.rest) => return Ok(page),
                // Limits apply to each page, so smaller ones may succeed. Any other failure is repeated below.
                _ => self.may_grow = false,
            }
        }
        match self.search.ask(query, Some(PAGE), Some(cursor.clone())).await {
            // `search.max_page_size` is lower than usual.
            Err(CommandError::Client(ClientError::Problem(problem)))
                if problem.detail.contains("`pageSize`") =>
            {
                self.search.ask(query, None, Some(cursor)).await
            }
            page => page,
        }
    }
}

/// Returns the size of the page after this one. Each page plans the search again and repeats a window of candidates, so
/// few pages are faster.
fn size_after(page: &SpooledAnswer) -> u64 {
    if !page.has_lines || is_cut_short(&page.rest) {
        return PAGE;
    }
    let size = page.results as f64 * PAGE_MS / page.rest.stats.duration_ms;
    (size as u64).clamp(PAGE, MAX_LINES_PAGE)
}
