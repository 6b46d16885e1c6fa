//! Narrows the matches of an atom by the structure of the file, and finds the values that they capture.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use aeterna_query::regex::{compile_with_groups, syntax};
use aeterna_query::{Query, RegionSet, ValueOf, ValueTerm};
use aeterna_syntax::languages::Language;
use aeterna_syntax::structure::{Regions, Shape, Unparsed};
use parking_lot::Mutex;
use regex_automata::meta::Regex;
use regex_automata::{Anchored, Input, PatternID};
use xxhash_rust::xxh3::xxh3_128;

use super::matches::Matches;
use super::scan::Scan;
use super::verifier::{AtomMatches, Interrupted, Verified, Verifier};
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::compile::query::{Atom, Compiled, CompiledFilter, Expr, compile};
use crate::search::dependencies::Package;
use crate::search::gaps::cause::GapCause;
use crate::search::gaps::examples::first_files;
use crate::search::gaps::gap::Gap;
use crate::search::gaps::item::GapItem;
use crate::search::results::finding::Finding;
use crate::search::results::response::{FacetValue, SearchFailure};
use crate::search::running::shared::Running;
use crate::shard::owners::Owners;

/// Longer values are cut, so that they fit into a query.
const MAX_VALUE_BYTES: usize = 200;
/// Steps, as counted by `Pace`, for each byte of a match whose groups are searched.
const CAPTURE_STEPS: usize = 64;
/// A file with more matches of a refined atom ends the search, as all are held in memory.
const MAX_MATCHES: usize = 1 << 22;
/// Limit on the texts and matches that a search remembers for a structural pattern.
const MAX_REMEMBERED: usize = 1 << 17;

/// What an atom needs beyond a search in the text.
#[derive(Default)]
pub(crate) struct Refinement {
    pub(crate) regions: Option<RegionSet>,
    /// Replaces the search in the text.
    pub(crate) shape: Option<Shape>,
    /// Replaces the matches in the text with the entries of a manifest or lock file.
    pub(crate) package: Option<Package>,
    groups: Option<Regex>,
    /// The groups or variables to look at, each with the value that it must have. One without a value is counted.
    values: Vec<(ValueOf, Option<String>)>,
    parsed: Mutex<Parsed>,
}

/// The matches of a structural pattern in a text, and whether a syntax error may hide more.
type ShapeResult = (Vec<Captured>, bool);

/// The results for the texts that a search has parsed. Copies of a file need them again, and so does counting by a variable.
#[derive(Default)]
struct Parsed {
    by_hash: HashMap<(u128, Option<Language>), ShapeResult>,
    size: usize,
}

impl Refinement {
    fn find_shape(
        &self,
        shape: &Shape,
        language: Option<Language>,
        text: &[u8],
        stop: &dyn Fn() -> bool,
    ) -> Result<ShapeResult, Unparsed> {
        let key = (xxh3_128(text), language);
        if let Some(known) = self.parsed.lock().by_hash.get(&key) {
            return Ok(known.clone());
        }
        let names = self.values.iter().map(|(of, _)| match of {
            ValueOf::Name(name) => name.as_str(),
            _ => "",
        });
        let found = shape.find(language, text, &Vec::from_iter(names), stop)?;
        let all = Vec::from_iter(found.matches.into_iter().map(|one| (one.range, one.variables)));
        if all.len() < MAX_REMEMBERED {
            let mut parsed = self.parsed.lock();
            if parsed.size + all.len() >= MAX_REMEMBERED {
                *parsed = Parsed::default();
            }
            parsed.size += 1 + all.len();
            parsed.by_hash.insert(key, (all.clone(), found.has_gaps));
        }
        Ok((all, found.has_gaps))
    }

    pub(crate) fn narrows(&self) -> bool {
        self.regions.is_some()
            || self.shape.is_some()
            || self.package.is_some()
            || self.values.iter().any(|one| one.1.is_some())
    }
}

impl Compiled {
    /// Attaches each group or variable to the first pattern that has it in each alternative.
    pub(crate) fn select_values(&mut self, terms: &[ValueTerm]) -> Result<(), SearchFailure> {
        for ValueTerm { of, equal, position, .. } in terms {
            let refused = |message: String| SearchFailure::Query {
                code: "no-such-value".to_owned(),
                message,
                position: Some((position.start, position.end)),
                rewrite: None,
            };
            if equal.is_none() && self.counted.replace(of.clone()).is_some() {
                return Err(refused("matches are counted by one value at a time".to_owned()));
            }
            let what = match of {
                ValueOf::Group(number) => {
                    format!("group {number}; put parentheses in a /regular expression/")
                }
                ValueOf::Name(name) => format!("variable or named group `{name}`"),
                ValueOf::Package | ValueOf::Version => {
                    equal.iter().for_each(|value| self.require_value(of, value));
                    continue;
                }
                // Owners and revisions belong to the file, not to a pattern.
                _ => continue,
            };
            if !attach_below(&self.expr, &mut self.atoms, of, equal.as_ref())? {
                return Err(refused(format!("the query has no {what}")));
            }
        }
        Ok(())
    }

    pub(crate) fn asks_for_owners(&self) -> bool {
        self.counted == Some(ValueOf::Owner) || self.atoms.iter().any(|atom| atom.owner.is_some())
    }
}

/// Returns the groups or variables by which the matches of a query can be counted, such as `1` and `$NAME`.
pub fn captures(query: &Query) -> Vec<String> {
    let atoms = compile(query).map(|compiled| compiled.atoms).unwrap_or_default();
    let counted =
        atoms.iter().filter(|atom| atom.positive && atom.in_content && atom.package().is_none());
    counted.map(captures_of_atom).find(|all| !all.is_empty()).unwrap_or_default()
}

/// Returns the variables or groups of an atom, as `select:value.` names them.
fn captures_of_atom(atom: &Atom) -> Vec<String> {
    match atom.refinement.as_ref().and_then(|refinement| refinement.shape.as_ref()) {
        Some(shape) => shape.variables().map(|name| format!("${name}")).collect(),
        None => {
            let groups = syntax(&atom.pattern).map(|it| it.properties().explicit_captures_len());
            (1..=groups.unwrap_or(0)).map(|number| number.to_string()).collect()
        }
    }
}

/// Returns whether some pattern of the expression has the value.
fn attach_below(
    expr: &Expr,
    atoms: &mut [Atom],
    of: &ValueOf,
    equal: Option<&String>,
) -> Result<bool, SearchFailure> {
    let mut below = |child: &Expr| attach_below(child, atoms, of, equal);
    match expr {
        Expr::And(children) => {
            children.iter().try_fold(false, |is_done, child| Ok(is_done || below(child)?))
        }
        Expr::Or(children) => {
            children.iter().try_fold(false, |is_done, child| Ok(below(child)? || is_done))
        }
        Expr::Not(child) => below(child),
        Expr::Atom(number) => {
            let atom = &mut atoms[*number];
            Ok(atom.positive && atom.in_content && attach(atom, of, equal)?)
        }
        Expr::All | Expr::Nothing | Expr::Filter(_) => Ok(false),
    }
}

/// Returns whether the atom has the value.
fn attach(atom: &mut Atom, of: &ValueOf, equal: Option<&String>) -> Result<bool, SearchFailure> {
    let shape = atom.refinement.as_ref().and_then(|refinement| refinement.shape.as_ref());
    let mut of = of.clone();
    let mut groups = None;
    let has_value = match (shape, &of) {
        (_, ValueOf::Group(0)) => true,
        (Some(shape), ValueOf::Name(name)) => shape.variables().any(|other| other == name),
        (Some(_), _) => false,
        (None, _) => {
            let regex =
                compile_with_groups(&syntax(&atom.pattern)?, atom.pattern.position.clone())?;
            let info = groups.insert(regex).group_info();
            if let ValueOf::Name(name) = &of {
                of = ValueOf::Group(info.to_index(PatternID::ZERO, name).unwrap_or(usize::MAX));
            }
            matches!(of, ValueOf::Group(number) if number < info.group_len(PatternID::ZERO))
        }
    };
    if has_value {
        let refinement = atom.refinement.get_or_insert_default();
        refinement.groups = groups.or(refinement.groups.take());
        refinement.values.push((of, equal.cloned()));
    }
    Ok(has_value)
}

/// The range of a match, and those of [`Refinement::values`].
type Captured = (Range<usize>, Vec<Range<usize>>);

impl Verifier<'_> {
    /// Returns all matches of an atom whose refinement narrows them.
    pub(crate) fn narrowed(
        &mut self,
        number: usize,
        segment: u32,
        document: u32,
    ) -> Result<AtomMatches, Interrupted> {
        let atom = &self.query.atoms[number];
        let ranges = if atom.package().is_some() {
            self.package_ranges(number, segment, document)?
        } else {
            let all = self.captured(number, segment, document)?;
            side_by_side(all.into_iter().map(|(range, _)| range).collect())
        };
        let mut found = AtomMatches::default();
        let scan = Scan { atom, number, offset: 0, line: 0, last: true };
        scan.record(&self.whole, ranges, &mut found, usize::MAX, &self.pace)?;
        Ok(found)
    }

    /// Returns the matches that the atom's refinement accepts. The text up to their lines is then in `whole`.
    fn captured(
        &mut self,
        number: usize,
        segment: u32,
        document: u32,
    ) -> Result<Vec<Captured>, Interrupted> {
        let atom = &self.query.atoms[number];
        let candidates = &self.segments[segment as usize];
        let record = candidates.view.documents.get(document);
        let is_omitted = candidates.view.blobs.get(record.blob).omitted != 0;
        if is_omitted {
            return Ok(Vec::new());
        }
        let plain = Refinement::default();
        let refinement = atom.refinement.as_deref().unwrap_or(&plain);
        let language = candidates.language_of(document);
        let is_of_lines = refinement.shape.is_none() && !atom.plan.crosses_lines;
        let end = self.load_start(
            number,
            segment,
            record.blob,
            is_of_lines && Regions::are_sequential(language),
        )?;
        let text = self.whole.as_slice();
        let stop = || !self.pace.go_on();
        let unparsed = |why: Unparsed| match why {
            Unparsed::Stopped => Err(Interrupted::Budget),
            _ => {
                candidates.unparsed.lock().insert((why, document));
                Ok(Vec::new())
            }
        };
        let mut all: Vec<Captured> = Vec::new();
        if let Some(shape) = &refinement.shape {
            let (found, has_gaps) = match refinement.find_shape(shape, language, text, &stop) {
                Ok(found) => found,
                Err(why) => return unparsed(why),
            };
            if has_gaps {
                unparsed(Unparsed::SyntaxError)?;
            }
            all = found;
        } else {
            let matches = Matches::new(atom, text, &self.pace).take(MAX_MATCHES);
            let matches = matches.take_while(|(start, _)| *start < end);
            all.extend(matches.map(|(start, end)| (start..end, Vec::new())));
        }
        if let (Some(wanted), Some((last, _))) = (refinement.regions, all.last())
            && all.len() < MAX_MATCHES
        {
            match Regions::of(language, text, last.end, &stop) {
                Ok(regions) => self.keep_in_regions(atom, &regions, wanted, end, &mut all)?,
                Err(why) => return unparsed(why),
            }
        }
        if all.len() >= MAX_MATCHES {
            return unparsed(Unparsed::TooComplex);
        }
        let mut groups = refinement.groups.as_ref().map(|regex| (regex, regex.create_captures()));
        for (range, values) in &mut all {
            if let Some((regex, captures)) = &mut groups {
                self.pace.take(range.len().saturating_mul(CAPTURE_STEPS))?;
                let input = Input::new(text).range(range.clone()).anchored(Anchored::Yes);
                regex.search_captures(&input, captures);
            }
            values.resize(refinement.values.len(), 0..0);
            for ((of, _), value) in refinement.values.iter().zip(values) {
                match (of, &groups) {
                    (ValueOf::Group(0), _) => *value = range.clone(),
                    (ValueOf::Group(number), Some((_, captures))) => {
                        *value = captures.get_group(*number).map_or(0..0, |span| span.range());
                    }
                    _ => {}
                }
            }
        }
        all.retain(|(_, values)| {
            refinement.values.iter().zip(values).all(|((_, equal), value)| {
                equal.as_ref().is_none_or(|equal| *equal == value_of(&text[value.clone()]))
            })
        });
        if self.pace.has_run_out() { Err(Interrupted::Budget) } else { Ok(all) }
    }

    /// Keeps the matches in `whole` that start in a wanted region, and adds those that the others overlap. No match starts
    /// from `end` on.
    fn keep_in_regions(
        &self,
        atom: &Atom,
        regions: &Regions,
        wanted: RegionSet,
        end: usize,
        all: &mut Vec<Captured>,
    ) -> Result<(), Interrupted> {
        let first_wanted = |range| regions.first_in(range, |region| wanted.contains(region));
        let reaches_into_wanted = |(range, _): &Captured| {
            first_wanted(range.clone()).is_some_and(|first| first > range.start)
        };
        if !all.iter().any(reaches_into_wanted) {
            all.retain(|(range, _)| wanted.contains(regions.at(range.start)));
            return Ok(());
        }
        all.clear();
        let mut matches = Matches::new(atom, self.whole.as_slice(), &self.pace);
        while let Some((start, stop)) = matches.next().filter(|(start, _)| *start < end) {
            self.pace.take(stop - start)?;
            match first_wanted(start..stop) {
                _ if all.len() == MAX_MATCHES => break,
                Some(first) if first == start => all.push((start..stop, Vec::new())),
                Some(first) => matches.resume_at(first),
                None => {}
            }
        }
        Ok(())
    }

    /// Loads a content into `whole`, and returns the offset from which the atom has no matches. If `may_stop`, the
    /// text ends one piece after that offset, so that no match touches its end.
    fn load_start(
        &mut self,
        number: usize,
        segment: u32,
        blob: u32,
        may_stop: bool,
    ) -> Result<usize, Interrupted> {
        let candidates = &self.segments[segment as usize];
        let record = candidates.view.blobs.get(blob);
        let pieces = &candidates.view.pieces;
        let all = record.piece_range();
        let may_hold = |piece: &u32| candidates.may_hold(number, pieces.get(*piece).unit);
        let needed = all.clone().rfind(may_hold).map_or(all.start, |last| last + 1);
        if !may_stop || record.cut_line || needed + 1 >= all.end {
            return self.load_whole(segment, blob).map(|()| usize::MAX);
        }
        self.load_pieces(segment, all.start..needed + 1)?;
        Ok(self.whole.len() - pieces.get(needed).length as usize)
    }

    /// Counts the matches in a document by the group or variable that the query selects.
    fn count_captured(
        &mut self,
        segment: u32,
        document: u32,
    ) -> Result<BTreeMap<String, u64>, Interrupted> {
        let mut all = Vec::new();
        for (number, atom) in self.query.atoms.iter().enumerate() {
            let mut values = atom.refinement.iter().flat_map(|refinement| &refinement.values);
            let counted = values.position(|(_, equal)| equal.is_none());
            if !atom.positive || !atom.in_content {
                continue;
            }
            for (range, values) in self.captured(number, segment, document)? {
                let value = counted.map(|at| value_of(&self.whole[values[at].clone()]));
                all.push((range.start, Reverse(range.end), value.is_none(), number, value));
            }
        }
        // As in a search, a match that overlaps one of another pattern counts once, also if that has no value.
        all.sort_unstable();
        let mut counts = BTreeMap::new();
        let mut last = None;
        for (start, Reverse(end), _, number, value) in all {
            let overlaps = |(from, to, other): (usize, usize, usize)| {
                other != number && (start < to || (start, end) == (from, to))
            };
            if !last.is_some_and(overlaps) {
                last = Some((start, end, number));
                if let Some(value) = value {
                    *counts.entry(value).or_default() += 1;
                }
            }
        }
        Ok(counts)
    }
}

impl Running<'_> {
    /// Adds the values that `select:value.…` asks for to a result.
    pub(crate) fn describe_values(
        &self,
        verifier: &mut Verifier,
        verified: &Verified,
        result: &mut Finding,
    ) -> Result<(), Interrupted> {
        let segment = &self.segments[verified.segment as usize];
        // A file that its path or the qualifiers select counts once.
        let whole = |value: &str| (value.to_owned(), verified.count.max(1));
        let counts: BTreeMap<String, u64> = match &self.query.counted {
            None | Some(ValueOf::Package | ValueOf::Version) => return Ok(()),
            Some(ValueOf::Owner) => {
                let mut counts = BTreeMap::new();
                if let Owners::Read(owners) =
                    segment.snapshot.owners(self.repository_of(verified))?
                {
                    counts.extend(owners.of(&result.path).into_iter().map(whole));
                }
                if counts.is_empty() { BTreeMap::from([whole("")]) } else { counts }
            }
            Some(ValueOf::Revision) => {
                let filters = self.query.filters.iter().zip(&segment.filters);
                let names = filters.filter_map(|(filter, passing)| match filter {
                    CompiledFilter::Revision(_, name) if passing.contains(verified.document) => {
                        Some(whole(name))
                    }
                    _ => None,
                });
                names.collect()
            }
            Some(_) => verifier.count_captured(verified.segment, verified.document)?,
        };
        let values = counts.into_iter().map(|(value, count)| FacetValue { value, count });
        result.values = Some(values.collect());
        Ok(())
    }
}

/// Returns a captured text on one line, so that values differ by more than their formatting.
fn value_of(bytes: &[u8]) -> String {
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(16 * MAX_VALUE_BYTES)]);
    let mut value = Vec::from_iter(start.split_whitespace()).join(" ");
    if value.len() > MAX_VALUE_BYTES {
        value.truncate(value.floor_char_boundary(MAX_VALUE_BYTES));
        value.push('…');
    }
    value
}

/// Removes the overlaps of nested matches, which come after the match around them. The outermost match is cut into one
/// piece for each match in it.
fn side_by_side(ranges: Vec<Range<usize>>) -> Vec<(usize, usize)> {
    let mut pieces = Vec::new();
    let mut ranges = ranges.into_iter().peekable();
    while let Some(outer) = ranges.next() {
        if ranges.peek().is_none_or(|next| next.start >= outer.end) {
            pieces.push((outer.start, outer.end));
            continue;
        }
        let mut cuts = std::collections::BTreeSet::from([outer.start, outer.end]);
        while let Some(inner) = ranges.next_if(|inner| inner.start < outer.end) {
            if !cuts.insert(inner.start) {
                cuts.insert(inner.end);
            }
        }
        pieces.extend(cuts.iter().copied().zip(cuts.iter().copied().skip(1)));
    }
    pieces
}

/// Counts the files that could not be parsed, by reason.
pub(crate) fn reason(segments: &[SegmentCandidates]) -> Option<Gap> {
    let mut counts = BTreeMap::<Unparsed, u64>::new();
    for segment in segments {
        segment.unparsed.lock().iter().for_each(|(why, _)| *counts.entry(*why).or_default() += 1);
    }
    let item = |(why, count): (&Unparsed, &u64)| GapItem::Unparsed {
        count: *count,
        cause: why.explain().to_owned(),
    };
    let files = first_files(segments, |segment| {
        segment.unparsed.lock().iter().map(|(_, document)| *document).collect()
    });
    let gap = GapCause::FilesUnparsed.gap().with_files(files);
    (!counts.is_empty()).then(|| gap.with_items(counts.iter().map(item)))
}

#[cfg(test)]
mod tests {
    use super::side_by_side;

    #[test]
    fn nested_matches_keep_their_number() {
        let pieces = side_by_side(vec![0..22, 0..10, 12..15, 22..30, 31..31]);
        assert_eq!(pieces, [(0, 10), (10, 12), (12, 22), (22, 30), (31, 31)]);
    }
}
