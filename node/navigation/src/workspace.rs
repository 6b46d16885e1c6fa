//! The repositories and files of one lookup. They are searched and read through the API on behalf of the caller, so
//! permissions and forwarding to shard owners work as for any other request.
//!
//! All methods block. A failure does not end the lookup: it becomes a gap in the answer.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::HashMap;
use std::future::ready;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::Actor;
use aeterna_index::RepositoryId;
use aeterna_index::search::{GapReason, Linguist, new_query};
use aeterna_node_api::json;
use aeterna_node_api::navigation::{add_gap, gaps_of};
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::reading::WITHOUT_ADVICE;
use aeterna_node_api::repos::File;
use aeterna_node_api::search::{SearchAnswer, SearchParameters, SearchResult, Skipped};
use aeterna_node_http::blocking;
use aeterna_node_http::checked::CheckedRepository;
use aeterna_node_http::in_process::InProcess;
use aeterna_node_http::problem::Problem;
use aeterna_node_search::Search;
use aeterna_node_search::request::{Flag, Purpose};
use aeterna_query::tree::{Node, ResultType, Select};
use aeterna_query::{Qualifier, Tree};
use aeterna_repo::catalog::without_waiting;
use aeterna_syntax::SymbolKind;
use aeterna_syntax::navigation::{FileId, MAX_FILE_BYTES};
use axum::http::{Method, StatusCode};
use futures_util::{StreamExt, stream};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use super::source::Source;
use super::submodules::{Pins, pins};
use super::terms::{repository, revision};
use super::texts::batch_size;
use crate::navigator::Navigator;

/// Time after which a lookup makes no further request.
const DEADLINE: Duration = Duration::from_secs(20);
/// Maximum memory of the files of one lookup.
const MAX_HELD_BYTES: usize = 96 << 20;
const READ_AT_ONCE: usize = 4;
/// The work charged for one search: parsing this many bytes takes about as long.
const SEARCH_BYTES: usize = 6 << 10;
/// Maximum number of repositories that are searched at another revision, as their default branch is not indexed.
const MAX_SUBSTITUTES: usize = 32;
/// Index of the [`Root`] in which the lookup starts.
pub(crate) const HOME: u32 = 0;

/// The repository, path and object id of a file. The id alone is not a safe key, because a repository may refer to an
/// object that only another repository has.
pub(crate) type SourceKey = (RepositoryId, Arc<str>, String);

/// A repository at the revision that is searched.
pub(crate) struct Root {
    pub repository: CheckedRepository,
    pub revision: String,
    pub commit: String,
}

/// A search for the files that satisfy all conditions.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct FileSearch {
    pub conditions: Vec<Node>,
    pub select: Option<Select>,
    pub result_type: ResultType,
}

impl FileSearch {
    pub(crate) fn new(conditions: impl IntoIterator<Item = Node>) -> Self {
        Self::default().and(conditions)
    }

    pub(crate) fn and(&self, more: impl IntoIterator<Item = Node>) -> Self {
        let mut search = self.clone();
        search.conditions.extend(more);
        search
    }

    fn printed(&self) -> Result<String, Problem> {
        let mut tree = Tree::new(Node::And(self.conditions.clone()));
        (tree.options.select, tree.options.result_type) = (self.select.clone(), self.result_type);
        Ok(tree.to_query(&Linguist).ok_or_else(Problem::internal)?.to_string())
    }
}

pub(crate) struct Workspace {
    pub navigator: Arc<Navigator>,
    caller: Arc<Actor>,
    api: InProcess,
    runtime: Handle,
    cancel: CancellationToken,
    deadline: Instant,
    roots: RefCell<Vec<Rc<Root>>>,
    /// Maps repository ids to indexes into `roots`; `None` if the repository cannot be read.
    numbers: RefCell<HashMap<String, Option<u32>>>,
    /// The object id of each file that a search has found, and a commit that has it.
    found: RefCell<HashMap<FileId, (String, String)>>,
    sources: RefCell<HashMap<FileId, Option<Arc<Source>>>>,
    searches: RefCell<HashMap<FileSearch, FilePage>>,
    /// The name around which further files are parsed. Without one, they are parsed whole.
    focus: OnceCell<Arc<str>>,
    pins: OnceCell<Pins>,
    substitutes: OnceCell<Vec<(String, String)>>,
    held_bytes: Cell<usize>,
    work: Cell<usize>,
    gaps: RefCell<Vec<Skipped>>,
}

#[derive(Clone, Default)]
pub(crate) struct FilePage {
    /// With `select:symbol`, a file is listed with the kind of each of its symbols.
    pub files: Vec<(FileId, Option<SymbolKind>)>,
    pub next: Option<String>,
}

/// A file that may still have to be parsed.
enum Fetched {
    Parsed(Arc<Source>),
    Text(SourceKey, String),
}

impl Fetched {
    fn of(
        navigator: &Navigator,
        repository: RepositoryId,
        path: &Arc<str>,
        file: File,
        focus: Option<&Arc<str>>,
    ) -> Result<Self, Problem> {
        if file.content.len() > MAX_FILE_BYTES {
            let most = MAX_FILE_BYTES >> 20;
            let detail = format!("names are not looked up in files of more than {most} MiB");
            return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "file-too-large", detail));
        }
        let key = (repository, Arc::clone(path), file.object);
        Ok(match navigator.cached(&key, focus) {
            // Another commit may declare another encoding for the same object.
            Some(source) if source.text == file.content => Self::Parsed(source),
            _ => Self::Text(key, file.content),
        })
    }

    fn text_bytes(&self) -> usize {
        match self {
            Self::Parsed(source) => source.text.len(),
            Self::Text(_, text) => text.len(),
        }
    }

    async fn parse(
        self,
        navigator: &Navigator,
        focus: Option<Arc<str>>,
    ) -> Result<Arc<Source>, Problem> {
        match self {
            Self::Parsed(source) => Ok(source),
            Self::Text(key, text) => {
                let (_, path, object) = key.clone();
                let source = Arc::new(
                    blocking::run(move || Source::parse(&path, object, text, focus)).await?,
                );
                navigator.cache(key, &source);
                Ok(source)
            }
        }
    }
}

impl Workspace {
    pub(crate) fn new(
        navigator: Arc<Navigator>,
        caller: Arc<Actor>,
        api: InProcess,
        home: Root,
        cancel: CancellationToken,
    ) -> Self {
        Self {
            navigator,
            caller,
            api: api.without_default_set().preferring(WITHOUT_ADVICE),
            runtime: Handle::current(),
            cancel,
            deadline: Instant::now() + DEADLINE,
            numbers: RefCell::new([(home.repository.id.to_string(), Some(HOME))].into()),
            roots: RefCell::new(vec![Rc::new(home)]),
            found: RefCell::default(),
            sources: RefCell::default(),
            searches: RefCell::default(),
            focus: OnceCell::new(),
            pins: OnceCell::new(),
            substitutes: OnceCell::new(),
            held_bytes: Cell::new(0),
            work: Cell::new(0),
            gaps: RefCell::default(),
        }
    }

    /// From now on, parses only as much of each file as the occurrences of this name need.
    pub(crate) fn focus_on(&self, name: &str) {
        self.focus.get_or_init(|| name.into());
    }

    pub(crate) fn root(&self, number: u32) -> Rc<Root> {
        Rc::clone(&self.roots.borrow()[number as usize])
    }

    pub(crate) fn gap(&self, reason: &str, message: &str, item: Option<&str>) {
        let mut gap = Skipped::new(reason, message);
        if let Some(item) = item {
            gap.add_name(item);
        }
        self.add_gap(gap);
    }

    pub(crate) fn limit_reached(&self, message: &str) {
        self.gap("limitReached", message, None);
    }

    fn add_gap(&self, gap: Skipped) {
        add_gap(&mut self.gaps.borrow_mut(), gap);
    }

    pub(crate) fn remove_gaps(&self, reason: &str) {
        self.gaps.borrow_mut().retain(|gap| gap.reason != reason);
    }

    /// Returns a file's path for a gap, with its repository unless that is [`HOME`].
    pub(crate) fn name_of(&self, file: &FileId) -> String {
        match file.root {
            HOME => file.path.to_string(),
            root => format!("{}:{}", self.root(root).repository.name, file.path),
        }
    }

    /// Returns the commit at which a file is read. The index may be ahead of the catalog, which supplies the roots.
    pub(crate) fn commit_of(&self, file: &FileId) -> String {
        let found = self.found.borrow().get(file).map(|(_, commit)| commit.clone());
        found.unwrap_or_else(|| self.root(file.root).commit.clone())
    }

    pub(crate) fn gaps(&self) -> Vec<Skipped> {
        self.gaps.take()
    }

    /// Waits for a request, until the deadline or until the client disconnects.
    pub(crate) fn wait<T>(&self, request: impl Future<Output = Result<T, Problem>>) -> Option<T> {
        let answer = self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = self.cancel.cancelled() => None,
                () = sleep_until(self.deadline) => None,
                answer = without_waiting(request) => Some(answer),
            }
        });
        match answer {
            Some(Ok(answer)) => return Some(answer),
            Some(Err(problem)) => self.gap("requestFailed", problem.detail(), None),
            None => self.limit_reached(&format!("the lookup ended after {DEADLINE:?}")),
        }
        None
    }

    pub(crate) fn within(&self, root: u32) -> Vec<Node> {
        let root = self.root(root);
        let is_indexed = root.repository.revisions.iter().any(|one| one.name == root.revision);
        // A name such as `main~3` may move between the searches of a lookup.
        let searched = if is_indexed { &root.revision } else { &root.commit };
        vec![repository(&root.repository.name), revision(searched)]
    }

    /// Returns the scopes for all repositories except this root and [`HOME`]: first the submodules of [`HOME`] at their
    /// pinned commits, then the repositories without an indexed default branch, and last the default branches of the others.
    pub(crate) fn outside(&self, root: u32) -> Vec<Vec<Node>> {
        let roots = std::iter::once(HOME).chain((root != HOME).then_some(root));
        let mut names = Vec::from_iter(roots.map(|one| self.root(one).repository.name.clone()));
        let mut pinned = Vec::new();
        for (name, commit) in self.pins() {
            if let Some(commit) = commit
                && !names.contains(name)
            {
                pinned.push(Node::And(vec![repository(name), revision(commit)]));
                names.push(name.clone());
            }
        }
        let substitutes = self.substitutes().iter().filter(|(name, _)| !names.contains(name));
        let substitutes =
            substitutes.map(|(name, first)| Node::And(vec![repository(name), revision(first)]));
        let named = [pinned, Vec::from_iter(substitutes)].into_iter().filter(|any| !any.is_empty());
        let excluded = names.iter().map(|name| Node::Not(Box::new(repository(name))));
        let others = Vec::from_iter(excluded.chain([revision("HEAD")]));
        named.map(|any| vec![Node::Or(any)]).chain([others]).collect()
    }

    /// Returns the names of the repositories whose default branch is not indexed, each with its first revision.
    fn substitutes(&self) -> &[(String, String)] {
        self.substitutes.get_or_init(|| {
            self.find_substitutes().unwrap_or_else(|problem| {
                self.gap("requestFailed", problem.detail(), None);
                Vec::new()
            })
        })
    }

    /// This search bypasses the API, which would count the repositories that it lists as used.
    fn find_substitutes(&self) -> Result<Vec<(String, String)>, Problem> {
        let state = &*self.navigator.state;
        let caller = &*self.caller;
        let query =
            new_query(Qualifier::Type.with("repo")).excluding(&Qualifier::Revision.with("HEAD"));
        let request = state.request(caller, Purpose::Probe, query.clone(), Default::default())?;
        let request =
            request.probe(query, MAX_SUBSTITUTES + 1).everywhere().with(Flag::Incidental, true);
        let request = request.within(self.deadline.saturating_duration_since(Instant::now()));
        let (found, outcome) = Search::new(state, caller, &request).collect(&request)?;
        // The search of the default branches reports the other gaps.
        for gap in outcome.skipped.into_iter().filter(|gap| gap.reason == GapReason::ShardTimeout) {
            self.add_gap(Skipped::from_gap(gap));
        }
        let mut substitutes = Vec::new();
        for result in found {
            let id = result.repository_id.parse().map(RepositoryId);
            let (Ok(id), Some(first)) = (id, result.branches.first()) else { continue };
            let record = self.wait(async { Ok(state.manager.catalog().record(id).await?) });
            let Some(record) = record.flatten() else { continue };
            // Repositories that only match by the files of their other branches come last.
            if record.repository.default_branch.as_ref() == Some(first) {
                break;
            }
            if substitutes.len() == MAX_SUBSTITUTES {
                self.limit_reached(&format!(
                    "only {MAX_SUBSTITUTES} repositories without an indexed default branch are searched"
                ));
                break;
            }
            substitutes.push((result.repository, first.clone()));
        }
        Ok(substitutes)
    }

    fn pins(&self) -> &Pins {
        self.pins.get_or_init(|| {
            let home = self.root(HOME);
            let reads_history = self.navigator.state.config.history_max_commits > 0;
            self.wait(pins(&self.api, &home, reads_history)).unwrap_or_default()
        })
    }

    pub(crate) fn is_submodule(&self, root: u32) -> bool {
        root != HOME && self.pins().contains_key(&self.root(root).repository.name)
    }

    /// Returns the work so far: the bytes of text loaded, plus [`SEARCH_BYTES`] for each search.
    pub(crate) fn work(&self) -> usize {
        self.work.get()
    }

    /// Returns the first page of a search. The result is cached for the rest of the lookup.
    pub(crate) fn search_once(&self, search: &FileSearch, files: usize) -> FilePage {
        let mut searches = self.searches.borrow_mut();
        searches.entry(search.clone()).or_insert_with(|| self.search(search, files, None)).clone()
    }

    pub(crate) fn search(
        &self,
        search: &FileSearch,
        files: usize,
        cursor: Option<String>,
    ) -> FilePage {
        self.work.set(self.work.get() + SEARCH_BYTES);
        let parameters =
            SearchParameters { cursor, chunks: Some(false), ..SearchParameters::default() };
        let Some(answer) = self.wait(self.ask(search, files, parameters)) else {
            return FilePage::default();
        };
        gaps_of(&answer).for_each(|gap| self.add_gap(gap));
        let files = answer.results.into_iter().filter_map(|result| {
            let name = result.symbol.as_ref().map(|symbol| symbol.kind.as_str());
            let kind = SymbolKind::ALL.iter().copied().find(|kind| Some(kind.as_str()) == name);
            Some((self.file_of(result)?, kind))
        });
        FilePage { files: files.collect(), next: answer.next_cursor }
    }

    /// Asks for a page of at most `files` results. Records no gaps.
    pub(crate) async fn ask(
        &self,
        search: &FileSearch,
        files: usize,
        mut parameters: SearchParameters,
    ) -> Result<SearchAnswer, Problem> {
        let largest = self.navigator.state.config.max_page_size;
        parameters.q = search.printed()?;
        parameters.page_size = i64::try_from(largest.min(files as u64)).ok();
        parameters.mode = Some(SearchMode::Exact);
        let body = self.api.ask(Method::POST, "/api/v1/search", Some(json(&parameters))).await?;
        serde_json::from_slice::<SearchAnswer>(&body).map_err(|error| {
            tracing::error!(%error, "cannot parse a search response");
            Problem::internal()
        })
    }

    fn file_of(&self, result: SearchResult) -> Option<FileId> {
        if result.path_base64.is_some() {
            self.gap("fileNotIndexed", "paths that are not UTF-8 are skipped", Some(&result.path));
            return None;
        }
        let known = self.numbers.borrow().get(&result.repository_id).copied();
        let root = known.unwrap_or_else(|| {
            let root = self.add_root(&result);
            self.numbers.borrow_mut().insert(result.repository_id.clone(), root);
            root
        })?;
        let file = FileId { root, path: result.path.into() };
        if let Some(object) = result.object
            && !self.is_loaded(&file)
        {
            self.found.borrow_mut().insert(file.clone(), (object, result.commit));
        }
        Some(file)
    }

    /// Adds the repository of a result as a root. Read permission is checked here, because cached files bypass the API.
    fn add_root(&self, result: &SearchResult) -> Option<u32> {
        let state = &self.navigator.state;
        let checked = CheckedRepository::if_readable(state, &self.caller, &result.repository_id);
        let Some(repository) = self.wait(async { Ok(checked.await?) })? else {
            let message = "repositories whose files you may not read are skipped";
            self.gap("notPermitted", message, Some(&result.repository));
            return None;
        };
        let pin = self.pins().get(&repository.name);
        if pin == Some(&None) {
            let message = "these submodules were read at their default branches instead of their pinned commits";
            self.gap("revisionNotIndexed", message, Some(&repository.name));
        }
        let revision = pin.and_then(Option::as_ref).or(result.branches.first())?.clone();
        let commit = result.commit.clone();
        let mut roots = self.roots.borrow_mut();
        roots.push(Rc::new(Root { repository, revision, commit }));
        Some(roots.len() as u32 - 1)
    }

    pub(crate) fn insert(&self, file: FileId, source: Option<Arc<Source>>) {
        if let Some(source) = &source {
            self.held_bytes.set(self.held_bytes.get() + source.size());
            self.work.set(self.work.get() + source.text.len());
        }
        self.sources.borrow_mut().insert(file, source);
    }

    pub(crate) fn is_loaded(&self, file: &FileId) -> bool {
        self.sources.borrow().contains_key(file)
    }

    /// Returns a file; `None` if its revision lacks it, or if it cannot be read.
    pub(crate) fn source(&self, file: &FileId) -> Option<Arc<Source>> {
        self.load(std::slice::from_ref(file), usize::MAX);
        self.sources.borrow().get(file)?.clone()
    }

    /// Reads and parses files concurrently, stopping before the first file that would exceed `max_bytes` of text.
    /// Returns the number of bytes loaded.
    pub(crate) fn load(&self, files: &[FileId], max_bytes: usize) -> usize {
        let missing: Vec<&FileId> = files.iter().filter(|file| !self.is_loaded(file)).collect();
        if missing.is_empty() {
            return 0;
        }
        let has_room = || {
            let has_room = self.held_bytes.get() < MAX_HELD_BYTES;
            if !has_room {
                self.limit_reached(&format!("{} MiB of files were read", MAX_HELD_BYTES >> 20));
            }
            has_room
        };
        let batches = stream::iter(missing.chunks(batch_size(max_bytes)));
        let batches = batches.then(|batch| async move {
            let mut texts = self.indexed_texts(batch).await;
            let mut with_texts = Vec::new();
            for &file in batch {
                with_texts.push((file, self.key_of(file).and_then(|key| texts.remove(&key))));
            }
            stream::iter(with_texts)
        });
        let fetches = batches.flatten().take_while(|_| ready(has_room()));
        let fetches =
            fetches.map(|(file, text)| async move { (file, self.fetch(file, text).await) });
        let mut bytes = 0;
        let fitting = fetches.buffered(READ_AT_ONCE).take_while(|(_, fetched)| {
            let size = fetched.as_ref().map_or(0, Fetched::text_bytes);
            let fits = size <= max_bytes - bytes;
            bytes += if fits { size } else { 0 };
            ready(fits)
        });
        let parses = fitting.map(|(file, fetched)| async move {
            let focus = self.focus.get().cloned();
            let source = async { fetched?.parse(&self.navigator, focus).await }.await;
            self.insert(file.clone(), self.readable(file, source));
        });
        self.wait(async {
            parses.buffer_unordered(READ_AT_ONCE).count().await;
            Ok(())
        });
        bytes
    }

    /// Returns `None` unless a search has found the file.
    pub(crate) fn key_of(&self, file: &FileId) -> Option<SourceKey> {
        let object = self.found.borrow().get(file)?.0.clone();
        Some((self.root(file.root).repository.id, Arc::clone(&file.path), object))
    }

    pub(crate) fn cached(&self, key: &SourceKey) -> Option<Arc<Source>> {
        self.navigator.cached(key, self.focus.get())
    }

    /// Reads a file from git, unless it is cached or its `text` is known.
    async fn fetch(&self, file: &FileId, text: Option<String>) -> Result<Fetched, Problem> {
        if let Some(key) = self.key_of(file) {
            if let Some(source) = self.cached(&key) {
                return Ok(Fetched::Parsed(source));
            }
            if let Some(text) = text {
                return Ok(Fetched::Text(key, text));
            }
        }
        let repository = self.root(file.root).repository.id;
        let commit = self.commit_of(file);
        let read = self.api.file(&repository.to_string(), file.path.as_bytes(), &commit).await?;
        Fetched::of(&self.navigator, repository, &file.path, read, self.focus.get())
    }

    pub(crate) fn source_at(&self, file: &FileId, commit: &str) -> Option<Arc<Source>> {
        let repository = self.root(file.root).repository.id;
        let read = read(&self.navigator, &self.api, repository, &file.path, commit);
        let read = self.wait(async { Ok(read.await) })?;
        self.readable(file, read.map(|(source, _)| source))
    }

    /// Returns whether a commit is in the history of an indexed revision. If that is unknown, records a gap and returns
    /// false.
    pub(crate) fn has_commit(&self, root: u32, commit: &str) -> bool {
        let root = self.root(root);
        root.repository.revisions.iter().any(|revision| revision.commit == commit)
            || self.wait(self.api.has_commit(&root.repository.id.to_string(), commit)) == Some(true)
    }

    /// Converts a failed read to `None`, and records a gap unless the file does not exist and no search has found it.
    fn readable(&self, file: &FileId, read: Result<Arc<Source>, Problem>) -> Option<Arc<Source>> {
        match read {
            Ok(source) => return Some(source),
            Err(problem)
                if problem.status() == StatusCode::NOT_FOUND
                    && !self.found.borrow().contains_key(file) => {}
            Err(problem) => self.gap("requestFailed", problem.detail(), Some(&self.name_of(file))),
        }
        None
    }
}

/// Reads and parses a file. Also returns the name and the commit of the revision.
pub(crate) async fn read(
    navigator: &Navigator,
    api: &InProcess,
    repository: RepositoryId,
    path: &Arc<str>,
    revision: &str,
) -> Result<(Arc<Source>, (String, String)), Problem> {
    let file = api.file(&repository.to_string(), path.as_bytes(), revision).await?;
    let at = (file.revision.clone(), file.commit.clone());
    Ok((Fetched::of(navigator, repository, path, file, None)?.parse(navigator, None).await?, at))
}
