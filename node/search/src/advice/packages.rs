//! Reports the blind spots of `type:dependency`: the packages that an unknown name may mean, and
//! [indirect dependencies](super::indirect).
//!
//! Whether a name is unknown depends on all shards, so the node that was asked decides it, by searches of the same caller.

use std::collections::BTreeSet;
use std::time::Instant;

use aeterna_dependencies::{Ecosystem, Question};
use aeterna_index::search::{Gap, GapReason, Ranked, SearchFailure};
use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::{SearchAnswer, SearchNotice, Skipped};
use aeterna_node_api::similar::nearest;
use aeterna_node_http::problem::Problem;
use aeterna_query::tree::{Node, Scope};
use aeterna_query::{Qualifier, Query, Token, TokenKind, all_of, any_of, quoted};

use super::unknown::{MAX_LOOKUPS, values};
use super::{Advisor, is_empty, other_query};
use crate::Search;
use crate::named::{Place, names};
use crate::request::Request;
use crate::sink::{Inspected, Sink};

/// Maximum number of files from which other names are taken.
const MAX_FILES: usize = 100;
/// Maximum number of names that are offered.
const MAX_OFFERED: usize = 5;
/// Longer names get no other spellings, as each letter adds two words to a query.
const MAX_RESPELLED_CHARS: usize = 24;
/// Limit of the bytes that are read for other spellings. Most files that may have one only contain the typed name.
const MAX_RESPELLED_BYTES: u64 = 4 << 20;
/// Marks an entry of Maven in the JSON of a result.
const MAVEN_ENTRY: &str = r#""ecosystem":"maven""#;
const AMBIGUOUS: &str = "no package has exactly this name, but it may mean one with a matching version; ask for that, \
    or name the ecosystem, as in `pkg:npm/NAME`";
const UNCHECKED: &str =
    "the time ran out while the names of these packages were checked; raise `timeout:`";

/// Runs the search for a first page, and checks its names.
pub(crate) fn checked(search: Search<'_>, sink: &mut dyn Sink) -> Result<SearchAnswer, Problem> {
    let is_of_maven =
        |json: &Vec<u8>| str::from_utf8(json).is_ok_and(|text| text.contains(MAVEN_ENTRY));
    let mut has_maven = false;
    let mut inspect = |ranked: &mut Vec<Ranked>| {
        has_maven = has_maven || ranked.iter().flat_map(|one| &one.results).any(is_of_maven);
    };
    let mut answer = search.described(&mut Inspected(&mut *sink, &mut inspect))?;
    check(search, has_maven, &mut answer)?;
    Ok(answer)
}

/// An empty answer is incomplete if a name that no file lists may mean a package with a matching version.
fn check(
    search: Search<'_>,
    mut has_maven: bool,
    answer: &mut SearchAnswer,
) -> Result<(), Problem> {
    let typed = search.request.query();
    let mut advisor = Advisor::after(search);
    let is_empty = is_empty(answer);
    if is_empty {
        advisor.until = Instant::now() + search.time_left();
    }
    let [mut ambiguous, mut unchecked] =
        [AMBIGUOUS, UNCHECKED].map(|text| Gap::new(GapReason::ManifestUnread, text));
    let tokens = typed.tokens();
    let mut lookups = 0..if is_empty { usize::MAX } else { MAX_LOOKUPS };
    // Beside results, only Maven's blind spot is worth further searches, as it has no lock files at all.
    let mut ecosystems = BTreeSet::new();
    for (node, place) in names(&typed) {
        let Node::Pattern(pattern) = node else { continue };
        if pattern.scope != Scope::Dependency {
            continue;
        }
        let token = tokens.iter().find(|token| token.position.contains(&pattern.position.start));
        let Some(token) = token else { continue };
        let Ok(question) = Question::parse(&token.value) else { continue };
        let is_asked = place != Place::Negated;
        if is_empty && is_asked {
            let possible = Ecosystem::ALL.into_iter().filter(|one| question.may_be_of(Some(*one)));
            ecosystems.extend(possible.filter(|one| *one != Ecosystem::Maven));
        }
        has_maven |= is_asked && question.is_of_maven() == Some(true);
        if !is_empty && place == Place::Required || lookups.next().is_none() {
            continue;
        }
        match advisor.look_up(&question, token, is_empty && is_asked, answer) {
            Some(found) => {
                has_maven |= is_empty && is_asked && found.may_be_of_maven;
                found.meant.into_iter().for_each(|name| ambiguous.add_name(name));
            }
            None if is_empty && is_asked && answer.complete => unchecked.add_name(question.name()),
            None => {}
        }
    }
    let gaps =
        Vec::from_iter([ambiguous, unchecked].into_iter().filter(|gap| !gap.items.is_empty()));
    if !gaps.is_empty() {
        if search.request.require_complete {
            return Err(SearchFailure::Incomplete(gaps).into());
        }
        answer.complete = false;
        answer.skipped.extend(gaps.into_iter().map(Skipped::from));
        answer.completeness = answer.completeness.max(Completeness::Uncertain);
    }
    if is_empty {
        answer.alerts.extend(advisor.offer_alternatives(&tokens));
    }
    if has_maven {
        ecosystems.insert(Ecosystem::Maven);
    }
    answer.alerts.extend(ecosystems.into_iter().filter_map(|one| advisor.without_lock_files(one)));
    Ok(())
}

struct Lookup {
    may_be_of_maven: bool,
    /// The packages with a matching version that an unknown name may mean.
    meant: Vec<String>,
}

impl Advisor<'_> {
    /// Adds an alert if no file lists the package. Returns `None` if a search fails or ends early.
    fn look_up(
        &self,
        question: &Question,
        token: &Token<'_>,
        needs_meant: bool,
        answer: &mut SearchAnswer,
    ) -> Option<Lookup> {
        let name = question.name();
        let any_version = question.for_any_version();
        let start = if question.is_partial() { "*/" } else { "" };
        let own = any_version.with_name(&format!("{start}{name}"));
        let (listed, is_certain) =
            self.packages(&[own], |query| self.probe_everywhere(query, 1))?;
        if let Some(package) = listed.first() {
            return Some(Lookup { may_be_of_maven: package.contains(':'), meant: Vec::new() });
        }
        let everywhere = |query: Query| self.probe_everywhere(query, MAX_FILES);
        let (mut offered, _) = self.packages(&valid(any_version.relatives()), everywhere)?;
        let mut meant = Vec::new();
        if needs_meant && !offered.is_empty() && !question.is_unambiguous() {
            let scope = self.package_scope();
            let in_scope = |query: Query| {
                self.probe(
                    self.typed().for_text(&all_of([query.text(), scope.as_str()])),
                    MAX_FILES,
                )
            };
            meant = self.packages(&question.relatives(), in_scope)?.0;
        }
        if meant.is_empty() && is_certain {
            let others = respelled(name).into_iter().map(|other| any_version.with_name(&other));
            let limited = |query: Query| everywhere(query).with_bytes(MAX_RESPELLED_BYTES);
            let (others, _) = self.packages(&valid(others.collect()), limited).unwrap_or_default();
            offered.extend(others);
            offered.sort_unstable();
            offered.dedup();
        }
        if !meant.is_empty() {
            offered.clone_from(&meant);
        } else if let Some(near) = nearest(name, &offered) {
            offered = vec![near.to_owned()];
        }
        offered.truncate(MAX_OFFERED);
        if is_certain || !meant.is_empty() {
            self.offer_packages(question, token, &offered, answer);
        }
        Some(Lookup { may_be_of_maven: question.is_of_maven() != Some(false), meant })
    }

    /// Returns the packages in the first files that answer any of the questions, and whether every repository was
    /// searched. `probe` makes the request for their query.
    fn packages(
        &self,
        questions: &[String],
        probe: impl FnOnce(Query) -> Request,
    ) -> Option<(Vec<String>, bool)> {
        if questions.is_empty() {
            return Some((Vec::new(), true));
        }
        let words = any_of(questions.iter().map(|text| quoted(text)));
        let terms = all_of([words, Qualifier::listing_values("package")]);
        let query = self.typed().for_text(&terms).with_type("dependency");
        let (results, outcome) = self.run(probe(query))?;
        let has = |reason: GapReason| outcome.skipped.iter().any(|gap| gap.reason == reason);
        if results.is_empty() && has(GapReason::ShardTimeout) {
            return None;
        }
        let is_certain =
            outcome.skipped.iter().all(|gap| gap.reason.broad() == GapReason::FileNotIndexed);
        let names = BTreeSet::from_iter(results.into_iter().flat_map(values));
        Some((Vec::from_iter(names), is_certain))
    }

    /// Prints the filters of the typed query that select repositories, revisions and files.
    pub(super) fn package_scope(&self) -> String {
        let typed = self.typed();
        let sets = if typed.has(Qualifier::Set) { typed.repository_scope() } else { String::new() };
        all_of([sets, typed.required_file_filters()])
    }

    fn offer_packages(
        &self,
        question: &Question,
        token: &Token<'_>,
        offered: &[String],
        answer: &mut SearchAnswer,
    ) {
        let mut message = format!("no manifest or lock file lists `{}`", question.name());
        let is_quoted = token.text != token.value;
        let terms = offered.iter().map(|name| question.with_name(name));
        let terms = Vec::from_iter(terms.map(|term| if is_quoted { quoted(&term) } else { term }));
        let term = (!terms.is_empty()).then(|| {
            message = format!("{message}; did you mean `{}`?", offered.join("` or `"));
            if terms.len() == 1 { terms.concat() } else { any_of(&terms) }
        });
        self.report_name(token, message, term, answer);
    }

    /// Offers `OR` for a pasted list such as `a@1 b@2`, which finds only the files that have all of its packages.
    fn offer_alternatives(&self, tokens: &[Token<'_>]) -> Option<SearchNotice> {
        let is_other = |token: &Token<'_>| token.kind != TokenKind::Word || token.is_negated;
        let words = tokens.split(is_other).find(|words| words.len() > 1)?;
        let place = words.first()?.position.start..words.last()?.position.end;
        let any = any_of(words.iter().map(|word| word.text.trim_end_matches(',')));
        let rewrite = self.if_found(Some(self.typed().with_term(place, &any)))?;
        let message = "no file has all of these packages, but some have one; join them with `OR`";
        Some(other_query(message, rewrite))
    }
}

fn valid(mut questions: Vec<String>) -> Vec<String> {
    questions.retain(|text| Question::parse(text).is_ok());
    questions
}

/// Returns the names with one letter less, or with two neighbours swapped. Packages can only be looked up by name.
fn respelled(name: &str) -> Vec<String> {
    let letters = Vec::from_iter(name.chars());
    let mut all = Vec::new();
    if (3..=MAX_RESPELLED_CHARS).contains(&letters.len()) {
        for (at, _) in letters.iter().enumerate().filter(|(_, letter)| letter.is_alphanumeric()) {
            let mut shorter = letters.clone();
            let mut swapped = letters.clone();
            shorter.remove(at);
            if letters.get(at + 1).is_some_and(|next| next.is_alphanumeric()) {
                swapped.swap(at, at + 1);
            }
            let others = [shorter, swapped].into_iter().filter(|other| *other != letters);
            all.extend(others.map(String::from_iter));
        }
    }
    all
}
