//! A search of this node's shards, whose events come from the cache or from the index.

use std::collections::{HashMap, VecDeque};
use std::mem;
use std::time::Instant;

use aeterna_index::search::{
    CatalogFacts, Ranked, SearchEvent, SearchFailure, SearchOutcome, SearchRequest, SearchRun,
    SourceEnd,
};
use aeterna_index::{IndexError, RepositoryId};
use aeterna_node_api::lines::write_file;
use aeterna_node_api::result::AS_JSON;
use aeterna_node_cache::Lookup;
use uuid::Uuid;

use super::FirstPages;
use super::key::{States, key_of, with_facts};
use super::page::{Page, StoredResult};
use super::recorder::Recorder;
use crate::request::{Flag, Output, Request};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reader {
    Client,
    /// A client that reads results as they are found. Its searches bypass the cache, because recording a page delays
    /// the results.
    LiveClient,
    /// A node that merges the results with those of other nodes.
    Merger,
}

/// Yields events like [`SearchRun`]. Dropping it records a search in the usage statistics of each repository with results.
pub(crate) struct LocalRun<'a> {
    pages: &'a FirstPages,
    request: &'a Request,
    facts: CatalogFacts,
    reader: Reader,
    /// `None` if all events come from a cached page. After a page that has paused, it is idle until the search resumes.
    search: Option<SearchRun<'a>>,
    /// `None` if the page is not to be cached.
    recorder: Option<Recorder<'a>>,
    /// Results that are held back until the recorder has shared them. Otherwise a deadlock is possible: identical
    /// searches wait for this search, which waits for its reader, which waits for those searches.
    held: Vec<Ranked>,
    ready: VecDeque<SearchEvent>,
    /// Whether `search` repeats a cached page.
    is_repeated: bool,
    /// Number of results from the cache that `search` has not repeated yet.
    to_skip: usize,
    /// Repositories of the cached results, with their tenants.
    found: HashMap<RepositoryId, String>,
    /// Set when no events follow those in `ready`.
    end: Option<End>,
}

struct End {
    response: SearchOutcome,
    can_resume: bool,
}

impl<'a> LocalRun<'a> {
    /// Blocks while an identical search fills the cache.
    pub(crate) fn start(
        pages: &'a FirstPages,
        request: &'a Request,
        facts: CatalogFacts,
        reader: Reader,
    ) -> Self {
        let started = Instant::now();
        let mut this = Self {
            pages,
            request,
            facts,
            reader,
            search: None,
            recorder: None,
            held: Vec::new(),
            ready: VecDeque::new(),
            is_repeated: false,
            to_skip: 0,
            found: HashMap::new(),
            end: None,
        };
        let FirstPages { manager, cache, .. } = pages;
        if cache.is_on()
            && reader != Reader::LiveClient
            && let Some((key, states)) = key_of(&cache.sets, manager, request)
            && let Some(key) = with_facts(&cache.sets, key, &this.facts)
        {
            let is_wanted = || !request.cancel.is_cancelled();
            let found = cache.look_up::<Page>(key, started + request.limits.deadline, &is_wanted);
            match found {
                Lookup::Found(page) => {
                    if this.replay(page, &states, started) {
                        return this;
                    }
                }
                Lookup::Missing(computation) => {
                    this.recorder = Some(Recorder::new(computation, states));
                }
            }
        }
        this.search = Some(this.search_index(request));
        this
    }

    /// Queues the events of a cached page. Returns false and changes nothing if it is invalid, or could not be resumed.
    fn replay(&mut self, page: Page, states: &States, started: Instant) -> bool {
        let Page { begin, in_parts, ranked, found, ending, has_paused } = page;
        let read = |stored: Vec<StoredResult>| -> Option<Vec<Ranked>> {
            stored.into_iter().map(StoredResult::read).collect()
        };
        let (Ok(ending), Some(in_parts), Some(ranked)) =
            (serde_json::from_slice::<SourceEnd>(&ending), read(in_parts), read(ranked))
        else {
            tracing::error!("a cached page cannot be read");
            return false;
        };
        let response = ending.into_response(started.elapsed());
        if has_paused {
            // A search holds its shards, so it can resume after the node has released one of them.
            let again = self.request.clone().after(Some(response.pinned.clone()));
            let rest = self.search_index(&again.pausing_at(Some(2 * ranked.len().max(1))));
            // A shard may have been released during the lookup.
            if states.iter().any(|(shard, _)| self.pages.manager.index().shard(*shard).is_none()) {
                return false;
            }
            (self.search, self.is_repeated) = (Some(rest), true);
        }
        self.to_skip = ranked.len();
        self.ready.push_back(SearchEvent::Pinned { cursor: begin, closed: Vec::new() });
        self.ready.extend((!in_parts.is_empty()).then_some(SearchEvent::InParts(in_parts)));
        self.release(ranked);
        self.found = found
            .into_iter()
            .map(|(tenant, id)| (RepositoryId(Uuid::from_u128(id)), tenant))
            .collect();
        self.end = Some(End { response, can_resume: has_paused });
        true
    }

    fn search_index(&self, request: &Request) -> SearchRun<'a> {
        let count_method = match request.output() {
            Output::Counts(method) => Some(method),
            Output::Json | Output::Lines => None,
        };
        let local = SearchRequest {
            is_merged: self.reader == Reader::Merger,
            after_file: self.request.file_order().cloned(),
            count_method,
            facts: self.facts.clone(),
            ..SearchRequest::clone(request)
        };
        let search = self.pages.manager.index().run(&local, AS_JSON);
        if request.output() == Output::Lines { search.with_lines(&write_file) } else { search }
    }

    /// Returns the response without its results. Valid only after the iterator has ended without an error.
    pub(crate) fn response(&self) -> Result<SearchOutcome, SearchFailure> {
        match &self.end {
            Some(end) if !self.request.cancel.is_cancelled() => Ok(end.response.clone()),
            _ => Err(SearchFailure::Cancelled),
        }
    }

    pub(crate) fn can_resume(&self) -> bool {
        self.end.as_ref().is_some_and(|end| end.can_resume)
    }

    /// Resumes a paused search. If the first page came from the cache, searches the index and skips the results of that
    /// page.
    pub(crate) fn resume(&mut self) {
        if self.end.take_if(|end| end.can_resume).is_none() {
            return;
        }
        if self.to_skip > 0 {
            tracing::debug!(had = self.to_skip, "the request needs more results than are cached");
        }
        if let Some(search) = &mut self.search {
            search.resume();
        }
    }

    /// Handles the next event of the index search, or records that the search has ended.
    fn pull(&mut self) -> Result<(), SearchFailure> {
        let Some(search) = &mut self.search else { return Err(SearchFailure::Cancelled) };
        let Some(event) = search.next().transpose()? else {
            let response = search.response()?;
            let can_resume = search.can_resume();
            if can_resume && self.to_skip > 0 {
                search.resume();
                return Ok(());
            }
            if let Some(recorder) = &mut self.recorder {
                recorder.share(&response, can_resume, &search.repositories());
            }
            self.release(Vec::new());
            self.end = Some(End { response, can_resume });
            return Ok(());
        };
        self.recorder.take_if(|recorder| !recorder.record(&event));
        match event {
            SearchEvent::Results(ranked) if self.recorder.is_some() => self.held.extend(ranked),
            SearchEvent::Results(mut ranked) => {
                let skipped = self.to_skip.min(ranked.len());
                self.to_skip -= skipped;
                ranked.drain(..skipped);
                self.release(ranked);
            }
            SearchEvent::Pinned { .. } | SearchEvent::InParts(_) if self.is_repeated => {}
            event => self.ready.push_back(event),
        }
        Ok(())
    }

    /// Queues the held results, followed by `ranked`.
    fn release(&mut self, ranked: Vec<Ranked>) {
        let mut all = mem::take(&mut self.held);
        all.extend(ranked);
        if !all.is_empty() {
            self.ready.push_back(SearchEvent::Results(all));
        }
    }
}

impl Iterator for LocalRun<'_> {
    type Item = Result<SearchEvent, SearchFailure>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.ready.is_empty() && self.end.is_none() {
            if let Err(error) = self.pull() {
                self.recorder = None;
                return Some(Err(match error {
                    // The expired cursor came from the cache, not from the client, so this is a server error.
                    SearchFailure::ExpiredCursor if self.is_repeated => {
                        IndexError::Cancelled.into()
                    }
                    error => error,
                }));
            }
        }
        self.ready.pop_front().map(Ok)
    }
}

impl Drop for LocalRun<'_> {
    fn drop(&mut self) {
        // The node that answers the client counts questions, because only that node knows which repositories the
        // preceding exact search has already counted.
        if self.request.query().is_question() || self.request.has(Flag::Incidental) {
            return;
        }
        let searched = self.search.iter().flat_map(SearchRun::repositories);
        self.found.extend(searched.map(|info| (info.whole(), info.tenant.clone())));
        for (id, tenant) in &self.found {
            self.pages.manager.count_found(tenant, *id);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use aeterna_index::search::Visible;
    use aeterna_index::{
        ContentId, ContentReader, ContentSource, FileEntry, FileKind, NoProgress, PathAttributes,
        ReadError, RepositoryInfo, RepositoryUpdate, RevisionChange, ShardSet,
    };
    use aeterna_node_cache::Cache;
    use aeterna_node_config::Config;
    use aeterna_repo::{ManagerConfig, RepoManager};

    use super::*;

    const FILES: u8 = 20;

    struct Needles;

    impl ContentSource for Needles {
        fn reader(&self) -> Result<Box<dyn ContentReader + '_>, ReadError> {
            Ok(Box::new(Self))
        }
    }

    impl ContentReader for Needles {
        fn read(&mut self, id: &ContentId, _: u64, into: &mut Vec<u8>) -> Result<(), ReadError> {
            *into = format!("needle {id:?}\n").into_bytes();
            Ok(())
        }
    }

    /// Indexes a repository, and returns the number of its shard.
    fn add_needles(index: &ShardSet) -> u32 {
        let id = index.new_id("default", "acme/tools");
        let repository = RepositoryInfo {
            id,
            tenant: "default".to_owned(),
            name: "acme/tools".to_owned(),
            default_branch: Some("main".to_owned()),
            fork: false,
            archived: false,
            public: true,
            license: None,
            part: None,
        };
        let files = (1..=FILES).map(|number| FileEntry {
            path: format!("{number}.txt").into_bytes(),
            content: ContentId::from_bytes(&[number; 20]).unwrap(),
            kind: FileKind::File,
            attributes: PathAttributes::default(),
        });
        let name = "main".to_owned();
        let commit = "a".repeat(40);
        let revisions = vec![RevisionChange::Replace { name, commit, files: files.collect() }];
        let update = RepositoryUpdate { repository, revisions };
        index.shard_of(id).unwrap().apply(&update, &Needles, &NoProgress).unwrap();
        index.number_of(id)
    }

    fn until_pause(search: &mut LocalRun) -> Vec<Vec<u8>> {
        let mut results = Vec::new();
        for event in search {
            if let SearchEvent::Results(ranked) = event.unwrap() {
                results.extend(ranked.into_iter().flat_map(|one| one.results));
            }
        }
        results
    }

    fn until_end(search: &mut LocalRun) -> Vec<Vec<u8>> {
        let mut results = until_pause(search);
        while search.can_resume() {
            search.resume();
            results.extend(until_pause(search));
        }
        results
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_cached_page_is_resumed_after_its_shard_was_released() {
        let data = tempfile::tempdir().unwrap();
        let manager = RepoManager::open(ManagerConfig::new(data.path())).await.unwrap();
        let cache = Cache::open(&Config::default(), Arc::default());
        let pages = FirstPages::new(Arc::clone(&manager), cache);
        tokio::task::block_in_place(|| {
            let shard = add_needles(manager.index());
            let request = Request::from(SearchRequest::new("needle", Visible::All));
            let request = request.with_shards(Some(vec![shard])).pausing_at(Some(2));
            let start = || {
                let facts = CatalogFacts::default();
                LocalRun::start(&pages, &request, facts, Reader::Merger)
            };
            // The search that fills the cache must not resume, or the cached page would grow.
            assert!(until_pause(&mut start()).len() < usize::from(FILES));
            let expected = until_end(&mut start());
            assert_eq!(expected.len(), usize::from(FILES));

            let mut cached = start();
            assert!(cached.can_resume(), "no paused page is cached");
            manager.index().close_shard(shard);
            assert_eq!(until_end(&mut cached), expected);
            assert!(cached.response().unwrap().complete);
        });
        manager.shutdown().await;
    }
}
