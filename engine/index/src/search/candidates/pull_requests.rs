//! Answers `pr:`, and `author:` together with it.
//!
//! Pull requests that have the same file share its document, but each of them gets its own result. So these filters only
//! select candidates, and verification evaluates the query once for each pull request.

use super::finder::Finder;
use super::segment::SegmentCandidates;
use crate::PullRequest;
use crate::bits::Bits;
use crate::search::results::finding::Finding;
use crate::search::running::shared::Running;
use crate::search::verify::verifier::Verified;
use crate::sort::SharedSort;
use crate::trigram::fold;

pub(crate) struct PullRequestFilter {
    pub(crate) number: Option<u64>,
    /// The folded login of the author.
    pub(crate) author: Option<String>,
    /// False under a NOT.
    pub(crate) positive: bool,
}

impl PullRequestFilter {
    pub(crate) fn passes(&self, pull_request: &PullRequest) -> bool {
        self.number.is_none_or(|number| number == pull_request.number)
            && self.author.as_ref().is_none_or(|login| *login == fold(&pull_request.author))
    }
}

impl Finder<'_, '_> {
    /// Returns the documents of the pull requests that pass. Under a NOT, it returns those that no other pull request has.
    pub(super) fn of_pull_requests(&self, filter: &PullRequestFilter) -> Bits {
        let mut set = Bits::none(self.documents());
        for (id, revision, documents) in self.loaded.live.iter() {
            let state = self.snapshot.manifest.repositories.get(&id);
            let found = state.and_then(|state| state.pull_request_in(revision));
            if found.is_some_and(|found| filter.passes(found) == filter.positive) {
                set.insert_all(documents);
            }
        }
        if filter.positive { set } else { set.complement() }
    }
}

impl<'a> SegmentCandidates<'a> {
    /// Returns the pull requests that have a document, sorted by number.
    pub(crate) fn pull_requests_with(&self, document: u32) -> Vec<&'a PullRequest> {
        let id = self.repository_of(document);
        let Some(state) = self.snapshot.manifest.repositories.get(&id) else { return Vec::new() };
        let revisions = self.loaded.live.of(id).into_iter().flatten();
        let holding = revisions.filter(|(_, documents)| documents.contains(document));
        let mut found = Vec::from_iter(holding.filter_map(|(name, _)| state.pull_request_in(name)));
        found.order_by_key(|one| one.number);
        found
    }
}

impl<'a> Running<'a> {
    /// Returns the pull requests in which a document matches.
    pub(crate) fn pull_requests_of(&self, verified: &Verified) -> Vec<&'a PullRequest> {
        let mut found =
            self.segments[verified.segment as usize].pull_requests_with(verified.document);
        found.retain(|one| verified.pull_requests.contains(&one.number));
        found
    }

    /// Repeats the results of a document for each of its pull requests, if the query has `pr:`. The indexed branch and
    /// commit exist only on this server, so no result shows them.
    pub(crate) fn for_each_pull_request(
        &self,
        verified: &Verified,
        results: Vec<Finding>,
    ) -> Vec<Finding> {
        if !self.query.pull_requests {
            return results;
        }
        let mut all = Vec::new();
        for pull_request in self.pull_requests_of(verified) {
            for mut result in results.iter().cloned() {
                result.commit.clone_from(&pull_request.head);
                result.branches.clear();
                if let Some(change) = &mut result.change {
                    change.author.clone_from(&pull_request.author);
                    change.committer.clone_from(&pull_request.author);
                    change.subject.clone_from(&pull_request.title);
                    change.message = None;
                }
                result.pull_request = Some(Box::new(pull_request.clone()));
                all.push(result);
            }
        }
        all
    }
}
