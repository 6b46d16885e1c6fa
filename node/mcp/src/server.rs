//! The MCP server, which lists the tools and runs them.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use aeterna_node_api::account_links::UNLINKED_PREFIX;
use aeterna_node_api::visitors::SIGN_IN_HINT;
use aeterna_query::{Qualifier, all_of};
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock, ErrorData,
    Implementation, JsonObject, ListToolsResult, PaginatedRequestParams, ServerCapabilities,
    ServerConfig,
};
use rmcp::service::RequestContext;
use rmcp::{RoleServer, ServerHandler};
use tokio::time::timeout;

use super::answer::Answer;
use super::api::{Api, Failure, Location};
use super::blame::blame;
use super::commit::{commit, revisions};
use super::definitions::{NameLookup, definitions, split_list};
use super::files;
use super::follow_up::{with_owners_uses, with_uses};
use super::line_history::line_history;
use super::listing::View;
use super::locate::{Written, all_repositories, guess, locate, normal, repository_of};
use super::mistyped::{similar_repository, suggestions};
use super::origins::refuse_pull_request;
use super::outline::outline;
use super::positions;
use super::query::{selects_files, tool_query};
use super::references::references;
use super::removed::removal;
use super::results::Content;
use super::rows::Context;
use super::search::{list, search};
use super::tools::{Arguments, INSTRUCTIONS, LOCAL_INSTRUCTIONS, TOOLS, Task, ToolSpec};
use super::worktrees::Whereabouts;

/// How long a call may take: clients give up after a minute.
const CALL_TIME: Duration = Duration::from_secs(50);

#[derive(Clone, Debug)]
pub struct Tools<A> {
    api: A,
    whereabouts: Arc<Mutex<Whereabouts>>,
}

impl<A: Api> Tools<A> {
    pub fn new(api: A) -> Self {
        Self { api, whereabouts: Arc::default() }
    }

    async fn call(
        &self,
        tool: &ToolSpec,
        arguments: Option<JsonObject>,
        limit: Duration,
    ) -> Result<String, Failure> {
        let arguments = tool.arguments(arguments)?;
        timeout(limit, self.run_in_worktree(tool, arguments)).await.unwrap_or_else(|_| {
            Err(Failure(format!(
                "no answer within {} s: narrow the query, for example by repo:owner/name",
                limit.as_secs()
            )))
        })
    }

    fn whereabouts(&self) -> MutexGuard<'_, Whereabouts> {
        self.whereabouts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn run_in_worktree(
        &self,
        tool: &ToolSpec,
        mut arguments: Arguments,
    ) -> Result<String, Failure> {
        let mut moved = None;
        if let Some(start) = self.api.local_folder() {
            let last = self.whereabouts().clone();
            let choice = last.choose(&self.api, start, &arguments).await?;
            if choice.has_moved {
                *self.whereabouts() = choice.whereabouts.clone();
            }
            moved = choice.apply(&self.api, &mut arguments).await?.map(Self::new);
        }
        let outcome = Box::pin(moved.as_ref().unwrap_or(self).run(tool, &arguments)).await;
        outcome.map_err(|failure| match &arguments.worktree {
            Some(worktree) => Failure(format!("{worktree}\n{failure}")),
            None => failure,
        })
    }

    async fn run(&self, tool: &ToolSpec, arguments: &Arguments) -> Result<String, Failure> {
        let api = &self.api;
        let answer = answer_for(arguments)?;
        let text = |name| arguments.text(name).unwrap_or_default();
        let lookup = NameLookup {
            name: text("name"),
            filter: arguments.text("filter"),
            context: arguments.context(),
        };
        if !matches!(tool.task, Task::Read | Task::List) {
            refuse_pull_request(arguments.text("revision"))?;
        }
        match tool.task {
            Task::Search => {
                let context = Context { before: arguments.before(), after: arguments.context() };
                let query =
                    tool_query(text("query")).with_oldest_first(arguments.wants_oldest_first());
                let wants_paths = arguments.wants_paths()
                    || selects_files(&query) && context.before + context.after == 0;
                let view = match arguments.then() {
                    None if wants_paths && query.history_kind().is_none() => View::Paths,
                    Some(Task::Definitions) => View::Enclosing(context),
                    then => View::Matches {
                        context,
                        with_owners: matches!(then, Some(Task::References)),
                    },
                };
                let around = context.before.max(context.after);
                let content = match arguments.folds_copies() {
                    _ if matches!(view, View::Paths) => Content::None,
                    true => Content::Folded(around),
                    false => Content::Lines(around),
                };
                let listing = search(api, &query, content, &view, answer).await?;
                match view {
                    View::Matches { with_owners: true, .. } => {
                        let mut filter = listing.query.required_file_filters();
                        if listing.query.submodules() == Some(true) {
                            filter = all_of([filter, Qualifier::Submodules.with("yes")]);
                        }
                        with_owners_uses(api, listing, &filter).await
                    }
                    _ => Ok(listing.text()),
                }
            }
            Task::Read | Task::Blame => {
                let lines = arguments.text("lines");
                let read = |location, written: Option<String>, answer| async move {
                    let lines = lines.or(written.as_deref());
                    match tool.task {
                        Task::Blame if arguments.wants_all_commits() => {
                            line_history(api, location, lines, answer).await
                        }
                        Task::Blame => blame(api, location, lines, answer).await,
                        _ => files::file(api, location, lines, answer).await,
                    }
                };
                self.at_path(text("file"), false, arguments, answer, read).await
            }
            Task::Commit => self.commit(arguments, answer).await,
            Task::List => self.list(arguments, answer).await,
            Task::Definitions | Task::References
                if arguments.text("at").is_some() || arguments.wants_implementations() =>
            {
                positions::at(api, tool.task, arguments, answer).await
            }
            Task::Definitions | Task::References if arguments.text("revision").is_some() => {
                Err(Failure("`revision` needs `at`; use `rev:` in `filter`".to_owned()))
            }
            Task::Definitions => {
                let listing = definitions(api, lookup, answer).await?;
                match arguments.then() {
                    Some(_) => {
                        with_uses(api, listing, split_list(lookup.name)?, lookup.filter).await
                    }
                    None => Ok(listing.text()),
                }
            }
            Task::Count => super::count::count(api, arguments, answer).await,
            Task::References => references(api, lookup, answer).await,
        }
    }

    async fn list(&self, arguments: &Arguments, answer: Answer) -> Result<String, Failure> {
        let Some(path) = arguments.text("path") else {
            if arguments.text("revision").is_some() {
                return Err(Failure("`revision` needs a `path`".to_owned()));
            }
            let view = View::Matches { context: Context::default(), with_owners: false };
            return list(&self.api, &all_repositories(), view, answer).await;
        };
        let list = |location: Location, _, answer: Answer| async move {
            match files::glob(&location) {
                Some(query) => list(&self.api, &query, View::Paths, answer).await,
                None => match files::folder(&self.api, location.clone(), answer.clone()).await {
                    Err(Failure(text)) if text.ends_with(" file, not a folder") => {
                        outline(&self.api, location, answer).await
                    }
                    listed => listed,
                },
            }
        };
        self.at_path(path, true, arguments, answer, list).await
    }

    async fn commit(&self, arguments: &Arguments, mut answer: Answer) -> Result<String, Failure> {
        let path = match arguments.text("path") {
            Some(path) => path.to_owned(),
            None => repository_of(&self.api, revisions(arguments).1.unwrap_or_default()).await?,
        };
        let Written { name, revision, .. } = Written::new(&path);
        refuse_pull_request(revision.as_deref())?;
        let mut exact = files::location(&name, None);
        exact.path = normal(&exact.path);
        let mut at_exact = arguments.clone();
        if let (None, Some(written)) = (arguments.text("revision"), exact.revision.take()) {
            at_exact.replace("revision", written);
        }
        match commit(&self.api, exact, &at_exact, answer.clone()).await {
            Err(failure) if is_of_repository(&failure) && !name.contains(':') => {
                let advice = "for a deleted file, write `owner/name:path`";
                let hint = access_hint(&failure);
                let missing =
                    Failure(format!("no repository, file or folder `{name}`{hint}; {advice}"));
                let meant = locate(&self.api, &name, None).await?.ok_or(missing)?;
                answer.preface(guess(&name, &meant));
                commit(&self.api, meant, arguments, answer).await
            }
            outcome => outcome,
        }
    }

    /// Runs a tool for the exact path. If that fails, locates the path and runs the tool again, with its lines.
    async fn at_path<F: Future<Output = Result<String, Failure>>>(
        &self,
        path: &str,
        is_folder: bool,
        arguments: &Arguments,
        mut answer: Answer,
        run: impl Fn(Location, Option<String>, Answer) -> F,
    ) -> Result<String, Failure> {
        let exact = files::location(path, arguments.text("revision"));
        let failure = match run(exact.clone(), None, answer.clone()).await {
            Ok(text) => return Ok(text),
            Err(failure) => failure,
        };
        let Written { name, lines, revision } = Written::new(path);
        let revision = arguments.text("revision").or(revision.as_deref());
        let (failure, meant) = match locate(&self.api, &name, revision).await? {
            Some(meant) if meant != exact => {
                answer.preface(guess(&name, &meant));
                match run(meant.clone(), lines, answer).await {
                    Ok(text) => return Ok(text),
                    Err(failure) => (failure, Some(meant)),
                }
            }
            same => (failure, same),
        };
        if is_of_path(&failure)
            && let Some(missing) = &meant
            && let Some(clause) = removal(&self.api, missing).await
        {
            return Err(Failure(format!("{failure}; {clause}")));
        }
        let (problem, repository, path) = match meant {
            Some(meant) if is_of_path(&failure) => (failure.0, Some(meant.repository), meant.path),
            None if is_of_repository(&failure) => {
                let kind = if is_folder { "folder or repository" } else { "file" };
                (format!("no {kind} `{name}`{}", access_hint(&failure)), None, normal(&name))
            }
            _ => return Err(failure),
        };
        // The missing path is the error, also if no other can be suggested.
        let similar = suggestions(&self.api, repository.as_deref(), &path, is_folder).await;
        let mut similar = similar.unwrap_or_default();
        if is_folder && repository.is_none() {
            similar.extend(similar_repository(&self.api, &name).await);
        }
        Err(Failure(match similar.join(" or ") {
            none if none.is_empty() => format!("{problem}; search with `type:path` for a name"),
            similar => format!("{problem}; did you mean {similar}?"),
        }))
    }
}

fn is_of_repository(Failure(text): &Failure) -> bool {
    text.starts_with("no repository `")
}

/// Returns the advice to sign in or to link an account, which a message in a failure's place must keep.
fn access_hint(Failure(text): &Failure) -> &str {
    let find = |hint: &str| text.find(&format!("; {hint}"));
    find(SIGN_IN_HINT).or_else(|| find(UNLINKED_PREFIX)).map_or("", |start| &text[start..])
}

fn is_of_path(Failure(text): &Failure) -> bool {
    text.contains("\" does not exist in ")
}

fn answer_for(arguments: &Arguments) -> Result<Answer, Failure> {
    let mut answer = Answer::new(arguments.tokens());
    answer.from = arguments.text("cursor").map(str::parse).transpose()?;
    answer.may_be_brief = arguments.text("tokens").is_none();
    answer.preface(arguments.worktree.clone());
    arguments.ignored().into_iter().for_each(|note| answer.note(note));
    Ok(answer)
}

impl<A: Api> ServerHandler for Tools<A> {
    fn get_info(&self) -> ServerConfig {
        let server = Implementation::new("aeterna", env!("CARGO_PKG_VERSION"));
        ServerConfig::new(ServerCapabilities::builder().enable_tools().build())
            .with_server_info(server.with_title("Aeterna Code Search"))
            .with_instructions(match self.api.local_folder() {
                Some(_) => format!("{INSTRUCTIONS} {LOCAL_INSTRUCTIONS}"),
                None => INSTRUCTIONS.to_owned(),
            })
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        Ok(ListToolsResult::with_all_items(TOOLS.iter().map(ToolSpec::tool).collect()))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let Some(tool) = TOOLS.iter().find(|tool| tool.name == request.name) else {
            let names = TOOLS.map(|tool| tool.name).join(", ");
            let message = format!("there is no tool `{}`; there are {names}", request.name);
            return Err(ErrorData::invalid_params(message, None));
        };
        let outcome = tokio::select! {
            outcome = self.call(tool, request.arguments, CALL_TIME) => outcome,
            // The agent no longer wants the response. Dropping the call cancels its API requests.
            () = context.ct.cancelled() => Err(Failure("cancelled".to_owned())),
        };
        let result = match outcome {
            Ok(text) => CallToolResult::success(vec![ContentBlock::text(text)]),
            Err(Failure(text)) => CallToolResult::error(vec![ContentBlock::text(text)]),
        };
        Ok(result.into())
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;
    use crate::api::Call;

    struct Silent;

    impl Api for Silent {
        async fn ask(&self, _: Call) -> Result<Vec<u8>, Failure> {
            pending().await
        }
    }

    #[tokio::test]
    async fn a_call_times_out_if_the_server_does_not_answer() {
        let tools = Tools::new(Silent);
        for tool in &TOOLS {
            let arguments = match tool.task {
                Task::Search => serde_json::json!({"query": "x"}),
                Task::Read | Task::Blame => serde_json::json!({"file": "a/b:c"}),
                Task::List | Task::Commit => serde_json::json!({}),
                Task::Definitions | Task::References => serde_json::json!({"name": "x"}),
                Task::Count => serde_json::json!({"query": "x", "by": "repo"}),
            };
            let arguments = arguments.as_object().cloned();
            let ended = tools.call(tool, arguments, Duration::from_millis(1)).await;
            assert!(ended.unwrap_err().0.starts_with("no answer within"), "{}", tool.name);
        }
    }
}
