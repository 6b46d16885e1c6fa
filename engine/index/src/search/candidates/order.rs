//! The order in which candidates are verified.
//!
//! A candidate's *prior* is an integer score from the index alone: whether the document defines a name in the query,
//! whether its path contains a term, and whether it is vendored, generated, a test or documentation. A common word has
//! a hundred thousand candidates, of which a page needs a few hundred. So candidates are kept as one set per prior and
//! listed only as far as needed. The highest prior in a segment is known before its trigram lists are read, and many
//! lists are never read.
//!
//! The order of candidates is the same whether the documents of a common word are listed at once or looked up as needed.
//! Nor does it depend on which segments were ruled out or read first.

use std::cmp::Reverse;
use std::collections::VecDeque;

use aeterna_query::About;

use super::file_order::ByFile;
use super::segment::{Lists, SegmentCandidates};
use crate::IndexError;
use crate::bits::Bits;
use crate::rounds;
use crate::search::compile::query::Compiled;
use crate::search::history::ByTime;
use crate::search::paging::position::FilePosition;
use crate::segment::symbols::folded_name;

const MAX_PRIOR: usize = 127;
/// Added to the prior of every document that is not [demoted](SegmentCandidates::demoted).
const PREFERRED: usize = MAX_PRIOR + 1;
/// Prior of an ordinary file without gains.
const ORDINARY: usize = PREFERRED + 12;
/// Gains in prior, in this order: the document defines a term of the query; it defines a name that begins with a term;
/// its path contains a term.
const DEFINING: usize = 24;
const DEFINING_PREFIX: usize = 6;
const PATH: usize = 5;
/// Gain for a text that contains all words of the query next to each other.
const JOINED: usize = 12;
/// With several words, [`JOINED`] is multiplied by this, and the gains for defining one of them are divided by it.
const SEVERAL_WORDS: usize = 2;

/// Number of segments read first. Each later step doubles the total.
const FIRST_SEGMENTS: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub(crate) segment: u32,
    pub(crate) document: u32,
}

/// Candidates of one segment with the same prior.
struct Class {
    segment: u32,
    documents: Bits,
    count: usize,
}

/// A segment whose trigram lists have not been read.
struct UnreadSegment {
    segment: u32,
    /// Upper bound of the priors of its candidates.
    highest: usize,
    /// Documents by prior; a superset of the candidates.
    documents: Vec<(usize, Bits)>,
}

/// Documents of one segment with the same prior that are not in the order yet. If the segment has
/// [deferred](super::deferred) atoms, only some of them are candidates.
struct Unplaced {
    prior: usize,
    /// Highest prior of the segment.
    highest: usize,
    segment: u32,
    documents: Bits,
}

/// The candidates known so far, by descending prior. Ties are ordered by the highest prior of their segment, then by
/// segment and document.
#[derive(Default)]
pub(crate) struct Order {
    classes: Vec<Class>,
    len: usize,
    /// Number of candidates, from the first, whose prior is higher than that of an ordinary file.
    promising: usize,
    /// Documents that follow `classes`, in order.
    next: VecDeque<Unplaced>,
    /// Documents whose place is not known, since an unread segment may have better ones.
    later: Vec<Unplaced>,
    /// Unread segments, by ascending highest prior.
    waiting: Vec<UnreadSegment>,
    taken: usize,
    /// Used instead of the other fields in a history search.
    by_time: Option<ByTime>,
    /// Used instead of the other fields in a search in file order.
    by_file: Option<ByFile>,
}

impl Order {
    /// Returns the candidates of the segments that were read, by segment and document.
    pub(crate) fn plain(segments: &[SegmentCandidates]) -> Self {
        let mut order = Self::default();
        for (segment, number) in segments.iter().zip(0..) {
            let documents = segment.all_candidates().cloned();
            documents.into_iter().for_each(|documents| order.push(Class::new(number, documents)));
        }
        order
    }

    /// Orders the given candidates by segment and document.
    pub(crate) fn by_document(
        segments: &[SegmentCandidates],
        candidates: impl Iterator<Item = Candidate>,
    ) -> Self {
        let mut sets: Vec<Bits> =
            segments.iter().map(|segment| Bits::none(segment.left.len())).collect();
        candidates.for_each(|one| sets[one.segment as usize].insert(one.document));
        let mut order = Self::default();
        (0..).zip(sets).for_each(|(number, documents)| order.push(Class::new(number, documents)));
        order
    }

    /// Orders the candidates after a position by repository and path. The order is empty until [`Order::read_more`].
    pub(crate) fn by_file(segments: &[SegmentCandidates], after: FilePosition) -> Self {
        Self { by_file: Some(ByFile::new(segments, after)), ..Self::default() }
    }

    /// Orders candidates by prior. The order is empty until [`Order::read_more`] reads the first segments.
    pub(crate) fn by_prior(lists: Lists) -> Result<Self, IndexError> {
        let Lists { query, segments, workers } = lists;
        if query.history.is_some() {
            return Ok(Self { by_time: Some(ByTime::new(query, segments)), ..Self::default() });
        }
        let found =
            workers.in_rounds(segments, |segment| priors(query, segment)).into_iter().zip(0..);
        let unread = found.map(|(documents, segment)| {
            let documents = documents?;
            let highest = documents.last().map(|(prior, _)| *prior);
            Ok(highest.map(|highest| UnreadSegment { segment, highest, documents }))
        });
        let waiting = unread.filter_map(Result::transpose);
        let mut waiting = waiting.collect::<Result<Vec<_>, IndexError>>()?;
        waiting.sort_by_key(|waiting| (waiting.highest, Reverse(waiting.segment)));
        Ok(Self { waiting, ..Self::default() })
    }

    /// Extends the order, and reads the lists of the segments with the highest priors if necessary. Returns whether
    /// anything was left, which need not have been a candidate.
    pub(crate) fn read_more(&mut self, lists: Lists) -> Result<bool, IndexError> {
        let Lists { query, segments, workers } = lists;
        if let Some(by_time) = &mut self.by_time {
            let has_more = by_time.list_more(segments);
            self.len = by_time.listed.len();
            return Ok(has_more);
        }
        if let Some(by_file) = &mut self.by_file {
            let has_more = by_file.list_more(lists)?;
            self.len = by_file.listed.len();
            return Ok(has_more);
        }
        if !self.next.is_empty() {
            self.place_next(segments);
            return Ok(true);
        }
        let most = FIRST_SEGMENTS.max(self.taken);
        let next = self.waiting.split_off(self.waiting.len().saturating_sub(most));
        if next.is_empty() {
            return Ok(false);
        }
        self.taken += next.len();
        for classes in workers.in_rounds(next, |unread| unread.classes(query, segments)) {
            self.later.extend(classes?);
        }
        self.later.sort_by_key(|one| (Reverse(one.prior), Reverse(one.highest), one.segment));
        // These candidates come before all those of unread segments.
        let known = match self.waiting.last() {
            Some(next) => self.later.partition_point(|one| one.prior >= next.highest),
            None => self.later.len(),
        };
        self.next.extend(self.later.drain(..known));
        self.place_next(segments);
        Ok(true)
    }

    /// Moves the candidates in `next` to the order, and stops after one step of lookups.
    fn place_next(&mut self, segments: &[SegmentCandidates]) {
        while let Some(mut next) = self.next.pop_front() {
            let segment = &segments[next.segment as usize];
            let class = Class::new(next.segment, segment.take_candidates(&mut next.documents));
            self.promising += if next.prior > ORDINARY { class.count } else { 0 };
            self.push(class);
            if !next.documents.is_empty() {
                self.next.push_front(next);
            }
            if segment.is_deferred() {
                break;
            }
        }
    }

    fn push(&mut self, class: Class) {
        if class.count > 0 {
            self.len += class.count;
            self.classes.push(class);
        }
    }

    /// Returns the known candidates that define a term of the query or have one in their path.
    pub(crate) fn promising(&self) -> impl Iterator<Item = Candidate> + '_ {
        self.from(0).take(self.promising)
    }

    /// Returns whether promising candidates may follow the known ones.
    pub(crate) fn may_promise_more(&self) -> bool {
        self.next.front().is_some_and(|next| next.prior > ORDINARY)
            || self.waiting.last().is_some_and(|next| next.highest > ORDINARY)
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Returns the known candidates, without the first `start`.
    pub(crate) fn from(&self, start: usize) -> impl Iterator<Item = Candidate> + '_ {
        let mut before = start;
        let by_time = self.by_time.iter().flat_map(move |order| order.listed.iter().skip(start));
        let by_file = self.by_file.iter().flat_map(move |order| order.listed.iter().skip(start));
        by_time.chain(by_file).copied().chain(self.classes.iter().flat_map(move |class| {
            let skipped = before.min(class.count);
            before -= skipped;
            let documents = class.documents.iter_from(skipped);
            documents.map(|document| Candidate { segment: class.segment, document })
        }))
    }
}

impl UnreadSegment {
    async fn classes(
        self,
        query: &Compiled,
        segments: &[SegmentCandidates<'_>],
    ) -> Result<Vec<Unplaced>, IndexError> {
        let Self { segment, highest, documents } = self;
        let may = &segments[segment as usize].read_lists(query).await?.may;
        let classes = documents.into_iter().filter_map(|(prior, mut documents)| {
            documents.and(may);
            (!documents.is_empty()).then_some(Unplaced { prior, highest, segment, documents })
        });
        Ok(classes.collect())
    }
}

impl Class {
    fn new(segment: u32, documents: Bits) -> Self {
        let count = documents.count() as usize;
        Self { segment, documents, count }
    }
}

/// Returns the same candidates as [`Order::plain`], for a caller that may need only the first ones.
pub(crate) fn unordered<'a>(
    segments: &'a [SegmentCandidates<'a>],
) -> impl Iterator<Item = Candidate> + 'a {
    segments.iter().zip(0..).flat_map(|(segment, number)| {
        let documents = segment.read().into_iter().flat_map(|read| read.may.iter());
        let candidates = documents.filter(move |document| segment.is_candidate(*document));
        candidates.map(move |document| Candidate { segment: number, document })
    })
}

/// Returns the documents of a segment that may be candidates, by ascending prior.
async fn priors(
    query: &Compiled,
    candidates: &SegmentCandidates<'_>,
) -> Result<Vec<(usize, Bits)>, IndexError> {
    // The highest prior breaks ties between segments, so it must not depend on whether the lists were read.
    let left = &candidates.left;
    if left.is_empty() || candidates.read().is_some_and(|read| read.may.is_empty()) {
        return Ok(Vec::new());
    }
    let gains = gains(query, candidates).await?;
    // Only documents whose prior the query raises are visited one by one. The rest stay in the segment's cached sets.
    let mut gaining = Bits::none(left.len());
    gains.iter().for_each(|(documents, _)| gaining.or(documents));
    gaining.and(left);
    let mut by_prior = Vec::new();
    let bases = match query.about {
        About::Code | About::Any => candidates.view.base_priors(),
        // Recently changed tickets come first.
        About::Tickets(_) => candidates.loaded.segment.tickets(&candidates.view).periods(),
    };
    for (base, documents) in bases {
        let mut class = documents.clone();
        class.and(left);
        let mut special = class.clone();
        special.and(&gaining);
        class.and_not(&gaining);
        if !class.is_empty() {
            with_prior(&mut by_prior, usize::from(*base), left.len()).or(&class);
        }
        for document in special.iter() {
            let of_document = gains.iter().filter(|(documents, _)| documents.contains(document));
            let gain: usize = of_document.map(|(_, gain)| gain).sum();
            let prior = (usize::from(*base) + gain).min(MAX_PRIOR);
            with_prior(&mut by_prior, prior, left.len()).insert(document);
        }
    }
    Ok(raise_preferred(by_prior, candidates.demoted(query)))
}

/// Raises the priors of all documents but the demoted ones. Priors are ascending, before and after.
fn raise_preferred(by_prior: Vec<(usize, Bits)>, demoted: Option<&Bits>) -> Vec<(usize, Bits)> {
    let mut lower = Vec::new();
    let mut raised = Vec::new();
    for (prior, mut documents) in by_prior {
        if let Some(demoted) = demoted {
            let mut staying = documents.clone();
            staying.and(demoted);
            lower.push((prior, staying));
            documents.and_not(demoted);
        }
        raised.push((PREFERRED + prior, documents));
    }
    lower.into_iter().chain(raised).filter(|(_, documents)| !documents.is_empty()).collect()
}

/// Returns the set of a prior among ascending ones, and adds an empty set of `len` documents if there is none.
fn with_prior(sets: &mut Vec<(usize, Bits)>, prior: usize, len: u32) -> &mut Bits {
    let place = sets.partition_point(|(other, _)| *other < prior);
    if sets.get(place).is_none_or(|(other, _)| *other != prior) {
        sets.insert(place, (prior, Bits::none(len)));
    }
    &mut sets[place].1
}

/// Returns sets of documents, each with the gain in prior of its members.
async fn gains(
    query: &Compiled,
    candidates: &SegmentCandidates<'_>,
) -> Result<Vec<(Bits, usize)>, IndexError> {
    let mut terms = Vec::new();
    for (number, atom) in query.atoms.iter().enumerate() {
        if atom.positive && !query.wording.is_keyword(number) {
            terms.push(gains_of_term(query, candidates, number));
        }
    }
    let holding = async {
        match &query.wording.phrase {
            Some(phrase) => candidates.holding(phrase).await.map(Some),
            None => Ok(None),
        }
    };
    let others = rounds::both(rounds::all(terms), holding);
    let (joined, (terms, holding)) = rounds::both(gains_of_joined(query, candidates), others).await;
    let mut gains = joined?;
    let factor = if query.wording.words.is_empty() { 1 } else { SEVERAL_WORDS };
    gains.extend(holding?.map(|documents| (documents, JOINED * factor)));
    for of_term in terms {
        gains.extend(of_term?);
    }
    gains.retain(|(documents, _)| !documents.is_empty());
    Ok(gains)
}

async fn gains_of_joined(
    query: &Compiled,
    candidates: &SegmentCandidates<'_>,
) -> Result<Vec<(Bits, usize)>, IndexError> {
    let mut lookups = Vec::new();
    for joined in &query.wording.joined {
        let [plain, separated] = &joined.names;
        lookups.push(rounds::both(candidates.defining(plain), candidates.defining(separated)));
    }
    let found = rounds::all(lookups).await;
    let (mut gains, mut joining) = (Vec::new(), Bits::none(candidates.view.documents.len()));
    // Longer names come last in the list. A document counts only for its longest one.
    for (joined, (plain, separated)) in query.wording.joined.iter().zip(found).rev() {
        let mut documents = plain?;
        documents.or(&separated?);
        documents.and_not(&joining);
        joining.or(&documents);
        gains.push((documents, DEFINING * joined.atoms.len()));
    }
    Ok(gains)
}

async fn gains_of_term(
    query: &Compiled,
    candidates: &SegmentCandidates<'_>,
    number: usize,
) -> Result<Vec<(Bits, usize)>, IndexError> {
    let (atom, view, mut gains) = (&query.atoms[number], &candidates.view, Vec::new());
    if atom.in_path && !candidates.paths[number].is_empty() {
        gains.push((candidates.paths[number].clone(), PATH));
    }
    let name = atom.folded.as_deref().and_then(|text| folded_name(text.as_bytes()));
    if let (Some(symbols), Some(name)) = (&candidates.loaded.symbols, name) {
        let blobs = symbols.defining_prefix(&name).await?;
        let (exact, longer) =
            (view.documents_of_blobs(&blobs.name), view.documents_of_blobs(&blobs.longer));
        let (exact, longer) = rounds::both(exact, longer).await;
        let divisor = if query.wording.words.contains(&number) { SEVERAL_WORDS } else { 1 };
        gains.extend([(exact, DEFINING / divisor), (longer, DEFINING_PREFIX / divisor)]);
    }
    Ok(gains)
}
