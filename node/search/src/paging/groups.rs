//! Groups the results of a page that have the same file name and matching lines, and chooses the original of each group.

use std::collections::{BTreeSet, HashSet};
use std::ops::ControlFlow;

use aeterna_index::languages::is_vendored;
use aeterna_index::search::Ranked;
use aeterna_node_api::copies::{CopiedFile, Copies, LISTED_COPIES, file_name};
use aeterna_node_api::json;
use aeterna_node_api::origin::{FoundResult, Origin};
use aeterna_node_api::search::{Count, Relation, ResultType, SearchResult};
use aeterna_node_request::search::position::{Fingerprint, fingerprint};
use xxhash_rust::xxh3::Xxh3;

use crate::sink::Sink;

/// A caller who asks for more lines of context reads them, so they are compared too.
const IGNORED_CONTEXT: usize = 1;

/// A result that can have copies.
struct Candidate {
    /// Hash of the file name and the lines.
    key: u128,
    found: FoundResult,
}

impl Candidate {
    fn read(ranked: &Ranked, context: usize) -> Option<Self> {
        let [written] = ranked.results.as_slice() else { return None };
        // A result that cannot be read is passed on, and its reader reports it.
        let found = FoundResult::from_json(written).ok()?;
        let is_plain = found.kind == ResultType::Content
            && found.origin == Origin::default()
            && found.path_base64.is_none()
            && !found.chunks.is_empty();
        is_plain.then(|| Self { key: key_of(&found, context), found })
    }

    fn file(&self) -> CopiedFile {
        let found = &self.found;
        let first = found.chunks.iter().flat_map(|chunk| &chunk.ranges).next();
        CopiedFile {
            repository: found.repository.clone(),
            repository_id: found.repository_id.clone(),
            path: found.path.clone(),
            revision: found.revision().to_owned(),
            line: first.map_or(1, |range| range.start.line),
        }
    }

    fn is_vendored(&self) -> bool {
        is_vendored(self.found.path.as_bytes())
    }
}

fn key_of(result: &SearchResult, context: usize) -> u128 {
    let mut hash = Xxh3::new();
    let mut add = |text: &str| {
        hash.update(&text.len().to_le_bytes());
        hash.update(text.as_bytes());
    };
    add(file_name(&result.path));
    // Lines that the result lacks, or has not exactly, are known to be equal only in equal files.
    if result.ranges_cut
        || result.chunks.iter().any(|chunk| chunk.cut || chunk.content_base64.is_some())
    {
        add(result.object.as_deref().unwrap_or(&result.repository_id));
    }
    for chunk in &result.chunks {
        let mut ranges = chunk.ranges.iter().peekable();
        for (text, line) in chunk.content.lines().zip(chunk.start.line..) {
            while ranges.next_if(|range| range.end.line < line).is_some() {}
            if context > IGNORED_CONTEXT
                || ranges.peek().is_some_and(|range| range.start.line <= line)
            {
                add(text);
            }
        }
    }
    hash.digest128()
}

struct Group {
    /// Position of the result on the page.
    place: usize,
    original: Candidate,
    /// Index of the original in `files`.
    original_at: usize,
    files: Vec<(Fingerprint, CopiedFile)>,
    may_have_forks: bool,
    /// Set once the copies outside the page were looked up: whether that has found all.
    relation: Option<Relation>,
}

impl Group {
    /// Versions of one file on several branches are no copies.
    fn admits(&self, other: &Candidate) -> bool {
        let is_version = |file: &CopiedFile| {
            file.path == other.found.path && file.repository_id == other.found.repository_id
        };
        self.original.key == other.key && !self.files.iter().any(|(_, file)| is_version(file))
    }

    fn add(&mut self, id: Fingerprint, copy: Candidate) {
        let (first, other) = (&self.original.found, &copy.found);
        let are_alike = first.object == other.object
            || file_name(&first.repository) == file_name(&other.repository);
        self.may_have_forks |= first.path == other.path && are_alike && !copy.is_vendored();
        self.files.push((id, copy.file()));
        if self.original.is_vendored() && !copy.is_vendored() {
            self.show(self.files.len() - 1, copy);
        }
    }

    fn show(&mut self, at: usize, mut original: Candidate) {
        if at != self.original_at {
            // The filter of a lookup changes both fields.
            original.found.score = self.original.found.score;
            original.found.path_ranges.clear();
            (self.original, self.original_at) = (original, at);
        }
    }

    fn name(&self) -> String {
        file_name(&self.original.found.path).to_owned()
    }
}

/// The results of one page. As a sink, it gives each result a place or adds it to a group.
pub(super) struct Groups {
    context: usize,
    places: Vec<Ranked>,
    groups: Vec<Group>,
    /// All results and copies.
    pub ids: HashSet<Fingerprint>,
}

impl Groups {
    pub fn new(context: usize) -> Self {
        Self { context, places: Vec::new(), groups: Vec::new(), ids: HashSet::new() }
    }

    pub fn places(&self) -> usize {
        self.places.len()
    }

    /// Returns the file names of the groups whose copies were not looked up yet.
    pub fn open_names(&self) -> BTreeSet<String> {
        self.groups.iter().filter(|group| group.relation.is_none()).map(Group::name).collect()
    }

    /// Records that the copies of all groups were looked up.
    pub fn close(&mut self, relation: Relation) {
        self.groups.iter_mut().for_each(|group| _ = group.relation.get_or_insert(relation));
    }

    /// Adds a result of a lookup to its group. Returns whether it is a new copy.
    pub fn add_copy(&mut self, ranked: &Ranked) -> bool {
        let id = fingerprint(ranked);
        if !self.ids.contains(&id)
            && let Some(copy) = Candidate::read(ranked, self.context)
            && let Some(group) = self.groups.iter_mut().find(|group| group.admits(&copy))
        {
            group.add(id, copy);
            return self.ids.insert(id);
        }
        false
    }

    pub fn names_with_forks(&self) -> BTreeSet<String> {
        self.groups.iter().filter(|group| group.may_have_forks).map(Group::name).collect()
    }

    /// Takes results from repositories that are no forks, best first. The first of each group becomes its original.
    pub fn prefer(&mut self, ranked: &Ranked) {
        let id = fingerprint(ranked);
        for group in self.groups.iter_mut().filter(|group| group.may_have_forks) {
            if let Some(at) = group.files.iter().position(|(other, _)| *other == id)
                && let Some(original) = Candidate::read(ranked, self.context)
                && !original.is_vendored()
            {
                group.may_have_forks = false;
                group.show(at, original);
            }
        }
    }

    /// Returns the page. `has_all` says that no match is left outside of it.
    pub fn finish(mut self, has_all: bool) -> Vec<Ranked> {
        for mut group in self.groups.into_iter().filter(|group| group.files.len() > 1) {
            group.files.remove(group.original_at);
            let relation = if has_all { Some(Relation::Eq) } else { group.relation };
            let relation = relation.unwrap_or(Relation::Gte);
            let count = Count { value: group.files.len() as u64, relation };
            let files = group.files.into_iter().take(LISTED_COPIES).map(|(_, file)| file).collect();
            let mut found = group.original.found;
            found.origin.copies = Some(Copies { count, files });
            self.places[group.place].results = vec![json(&found)];
        }
        self.places
    }
}

impl Sink for Groups {
    fn send(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        for one in ranked {
            let id = fingerprint(&one);
            self.ids.insert(id);
            if let Some(candidate) = Candidate::read(&one, self.context) {
                if let Some(group) = self.groups.iter_mut().find(|group| group.admits(&candidate)) {
                    group.add(id, candidate);
                    continue;
                }
                self.groups.push(Group {
                    place: self.places.len(),
                    files: vec![(id, candidate.file())],
                    original: candidate,
                    original_at: 0,
                    may_have_forks: false,
                    relation: None,
                });
            }
            self.places.push(one);
        }
        ControlFlow::Continue(())
    }
}
