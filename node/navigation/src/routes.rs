//! `/api/v1/definitions`, `/references` and `/implementations`.

use std::sync::Arc;

use aeterna_node_api::navigation::{
    DEFAULT_FILES, Lookup, MAX_FILES, Navigation, Place, PositionParameters,
};
use aeterna_node_api::problem::ProblemBody;
use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::Skipped;
use aeterna_node_api::visitors::SIGN_IN_HINT;
use aeterna_node_http::access::Authorized;
use aeterna_node_http::blocking;
use aeterna_node_http::checked::CheckedRepository;
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::in_process::{InProcess, Routes};
use aeterna_node_http::problem::Problem;
use aeterna_node_http::submodules::Located;
use aeterna_node_search::request::{number_of, within};
use aeterna_node_search::state::SearchState;
use aeterna_node_telemetry::request::{current, for_request};
use aeterna_syntax::navigation::FileId;
use axum::extract::State;
use axum::{Extension, Json};
use tokio_util::sync::CancellationToken;
use tracing::Span;
use utoipa::IntoResponses;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::lookup::{Hit, Subject};
use crate::navigator::{CONCURRENT, Navigator};
use crate::references::{PAGE_BYTES, Page, QUICK_PAGE_BYTES};
use crate::source::Source;
use crate::workspace::{self, HOME, Root, Workspace};

const MAX_CONTEXT: u64 = 20;
/// Maximum number of occurrences of `name` in the line that are tried.
const MAX_TRIES: usize = 16;

type Call = (State<Arc<Navigator>>, Extension<Routes>, Authorized, Parameters<PositionParameters>);

pub fn routes(state: &Arc<SearchState>) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(definitions))
        .routes(routes!(references))
        .routes(routes!(implementations))
        .with_state(Arc::new(Navigator::new(Arc::clone(state))))
}

#[derive(IntoResponses)]
#[expect(dead_code, reason = "only the API description uses it")]
enum LookupErrors {
    /// A parameter is wrong, or the position is outside of the file.
    #[response(status = 400, content_type = "application/problem+json")]
    Invalid(#[to_schema] ProblemBody),
    /// The repository, the revision or the file is unknown.
    #[response(status = 404, content_type = "application/problem+json")]
    Missing(#[to_schema] ProblemBody),
    /// The index has changed since the cursor was returned.
    #[response(status = 410, content_type = "application/problem+json")]
    Expired(#[to_schema] ProblemBody),
    /// The file is too large.
    #[response(status = 422, content_type = "application/problem+json")]
    TooLarge(#[to_schema] ProblemBody),
    /// Too many lookups run; `Retry-After` says when to try again.
    #[response(status = 429, content_type = "application/problem+json")]
    TooMany(#[to_schema] ProblemBody),
}

/// Finds the definitions of the name at a position, the best first.
#[utoipa::path(
    get,
    path = "/api/v1/definitions",
    tag = "navigation",
    params(PositionParameters),
    responses((status = 200, body = Navigation), LookupErrors)
)]
async fn definitions(call: Call) -> Result<Json<Navigation>, Problem> {
    answer(call, Lookup::Definitions).await
}

/// Finds the references to the name at a position, with its definitions.
///
/// Each page covers some files, the nearest files first. Without `files`, the first page is small, so that it returns
/// quickly.
#[utoipa::path(
    get,
    path = "/api/v1/references",
    tag = "navigation",
    params(PositionParameters),
    responses((status = 200, body = Navigation), LookupErrors)
)]
async fn references(call: Call) -> Result<Json<Navigation>, Problem> {
    answer(call, Lookup::References).await
}

/// Finds the implementations of the type or member at a position.
#[utoipa::path(
    get,
    path = "/api/v1/implementations",
    tag = "navigation",
    params(PositionParameters),
    responses((status = 200, body = Navigation), LookupErrors)
)]
async fn implementations(call: Call) -> Result<Json<Navigation>, Problem> {
    answer(call, Lookup::Implementations).await
}

async fn answer(call: Call, lookup: Lookup) -> Result<Json<Navigation>, Problem> {
    let (State(navigator), Extension(Routes(routes)), by, Parameters(position)) = call;
    let page = page(&position, lookup)?;
    let context = within("context", position.context.unwrap_or(0).into(), 0, MAX_CONTEXT)? as u32;
    let repository = by.repository(&navigator.state, &position.repo).await?;
    let permit = navigator.lookups.admit(number_of(&by.caller)).await.ok_or_else(|| {
        Problem::too_many(format!("{CONCURRENT} names are being looked up; try again in a moment"))
    })?;
    let api = InProcess::new(routes, Arc::clone(&by.caller)).uncounted();
    let mut file = FileId { root: HOME, path: position.path.trim_matches('/').into() };
    let revision = position.rev.clone().unwrap_or_default();
    let own = workspace::read(&navigator, &api, repository.id, &file.path, &revision).await;
    let reads_history = navigator.state.config.history_max_commits > 0;
    let (home, source, read) = match own {
        Ok((source, read)) => (home(repository, &read, reads_history), source, read),
        Err(failure) => {
            let path = file.path.as_bytes().to_vec();
            let at = Located { repository: repository.name.clone(), revision, path };
            let at = api.enter_submodule(at, failure.clone()).await?;
            if at.path.is_empty() {
                return Err(failure);
            }
            let repository = by.repository(&navigator.state, &at.repository).await?;
            file.path = String::from_utf8_lossy(&at.path).into();
            let (source, read) =
                workspace::read(&navigator, &api, repository.id, &file.path, &at.revision).await?;
            (Root { repository, revision: read.0.clone(), commit: read.1.clone() }, source, read)
        }
    };
    let cancel = CancellationToken::new();
    let _disconnected = cancel.clone().drop_guard();
    let ids = current();
    let span = Span::current();
    let work = move || {
        let _permit = permit;
        let _entered = span.enter();
        let offsets = offsets(&source, &position)?;
        let needs_hint = by.caller.is_visitor() && position.cursor.is_none();
        let workspace = Workspace::new(navigator, by.caller, api, home, cancel);
        workspace.insert(file.clone(), Some(source));
        let start = Start { file, read, context };
        start.navigate(&workspace, lookup, &offsets, page).map(|mut found| {
            if needs_hint && found.name.is_some() && found.results.is_empty() {
                found.skipped.push(Skipped::new("notPermitted", SIGN_IN_HINT));
            }
            Json(found)
        })
    };
    blocking::run(move || for_request(ids, work)).await?
}

fn page(position: &PositionParameters, lookup: Lookup) -> Result<Page, Problem> {
    let files =
        within("files", position.files.unwrap_or(DEFAULT_FILES).into(), 1, MAX_FILES.into())?
            as usize;
    let cursor = position.cursor.as_deref().map(|cursor| match cursor.parse() {
        Ok(cursor) if lookup == Lookup::References => Ok(cursor),
        _ => Err(Problem::parameter(
            "cursor",
            "`cursor` must be the `nextCursor` of a page of references",
        )),
    });
    let is_quick = position.files.is_none() && cursor.is_none();
    let bytes = if is_quick { QUICK_PAGE_BYTES } else { PAGE_BYTES };
    Ok(Page { cursor: cursor.transpose()?, files, bytes })
}

/// Returns the revision to search. The default branch stands in for one that is not indexed only if the server does not
/// search the history.
fn home(
    repository: CheckedRepository,
    (revision, commit): &(String, String),
    reads_history: bool,
) -> Root {
    let indexed = &repository.revisions;
    let named = |name: &String| indexed.iter().find(|one| one.name == *name);
    let mut searched = named(revision).or_else(|| indexed.iter().find(|one| one.commit == *commit));
    if searched.is_none() && !reads_history {
        searched = repository.default_branch.as_ref().and_then(named).or(indexed.first());
    }
    let (revision, commit) = match searched {
        Some(other) if other.name != *revision => (other.name.clone(), other.commit.clone()),
        _ => (revision.clone(), commit.clone()),
    };
    Root { repository, revision, commit }
}

/// Returns the name of a revision, unless it is the one that a position without a revision is read at.
fn other_revision(repository: &CheckedRepository, revision: &str, commit: &str) -> Option<String> {
    let first = repository.revisions.first().map(|one| one.name.as_str());
    if repository.default_branch.as_deref().or(first) == Some(revision) {
        return None;
    }
    Some(if revision == commit { format!("{commit:.12}") } else { revision.to_owned() })
}

/// Returns the candidate byte offsets of the requested name in its line, the nearest first.
fn offsets(source: &Source, position: &PositionParameters) -> Result<Vec<u32>, Problem> {
    let (start, line) = source.line(position.line).ok_or_else(|| {
        let detail = format!("`line` must be from 1 to {} in this file", source.lines());
        Problem::parameter("line", detail)
    })?;
    let columns = || line.char_indices().map(|(at, _)| at).chain([line.len()]);
    let at = position.column.and_then(|column| columns().nth((column as usize).checked_sub(1)?));
    let found = match (position.name.as_deref().filter(|name| !name.is_empty()), at) {
        (Some(name), at) => {
            let is_word = |character: char| character.is_alphanumeric() || character == '_';
            let mut found: Vec<usize> = line.match_indices(name).map(|(at, _)| at).collect();
            found.retain(|at| {
                !line[..*at].ends_with(is_word) && !line[at + name.len()..].starts_with(is_word)
            });
            let wanted = at.unwrap_or(if position.column > Some(1) { line.len() } else { 0 });
            found.sort_by_key(|at| at.abs_diff(wanted));
            found.truncate(if position.column.is_some() { 1 } else { MAX_TRIES });
            found
        }
        (None, Some(at)) => vec![at],
        (None, None) => {
            let detail = format!("give `column`, from 1 to {}, or `name`", columns().count());
            return Err(Problem::parameter("column", detail));
        }
    };
    Ok(found.into_iter().map(|at| start + at as u32).collect())
}

/// The file in which a lookup starts.
struct Start {
    file: FileId,
    /// The name of the revision that was read, and its commit id.
    read: (String, String),
    context: u32,
}

impl Start {
    fn navigate(
        &self,
        workspace: &Workspace,
        lookup: Lookup,
        offsets: &[u32],
        page: Page,
    ) -> Result<Navigation, Problem> {
        let mut answer = Navigation::default();
        if let Some(mut subject) = Subject::at(workspace, self.file.clone(), offsets, page.files) {
            let (hits, next) = subject.find(lookup, page)?;
            answer.results =
                hits.into_iter().filter_map(|hit| self.place(workspace, hit)).collect();
            answer.next_cursor = next.map(|cursor| cursor.to_string());
            answer.hover = subject.symbols.iter().find_map(|known| subject.indexes.hover(known));
            (answer.name, answer.exact) = (Some(subject.name), !subject.symbols.is_empty());
            let home = workspace.root(HOME);
            if home.commit != self.read.1 {
                let message =
                    format!("this commit is not indexed; other files are from {}", home.revision);
                workspace.gap("revisionNotIndexed", &message, None);
            }
        } else if let Some(source) = workspace.source(&self.file)
            && source.parsed.is_none()
        {
            let message = "the file's language is unknown, or the file is too complex to parse";
            workspace.gap("fileNotIndexed", message, Some(&self.file.path));
        }
        answer.skipped = workspace.gaps();
        Ok(Navigation { complete: Completeness::of(&answer.skipped).is_complete(), ..answer })
    }

    fn place(&self, workspace: &Workspace, hit: Hit) -> Option<Place> {
        let source = workspace.source(&hit.file)?;
        let root = workspace.root(hit.file.root);
        let (revision, commit) = if hit.file == self.file {
            self.read.clone()
        } else {
            (root.revision.clone(), workspace.commit_of(&hit.file))
        };
        let (line, column) = source.position(hit.range.start);
        let excerpt = |number| source.excerpt(number, 0);
        Some(Place {
            repository: root.repository.name.clone(),
            other_revision: other_revision(&root.repository, &revision, &commit),
            revision,
            commit,
            path: hit.file.path.to_string(),
            language: source.language.map(|language| language.name().to_owned()),
            line,
            column,
            end_column: column + source.slice(&hit.range).chars().count() as u32,
            confidence: hit.confidence,
            is_definition: hit.is_definition,
            kind: hit.kind.map(|kind| kind.as_str().to_owned()),
            container: hit.container,
            text: source.excerpt(line, hit.range.start)?,
            before: (line.saturating_sub(self.context)..line).filter_map(excerpt).collect(),
            after: (line + 1..=line + self.context).filter_map(excerpt).collect(),
        })
    }
}
