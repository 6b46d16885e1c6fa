//! Evaluates a query naively: every pattern on every document, with the `regex` crate.

use std::cell::RefCell;

use aeterna_query::tree::{
    Case, Filter, Inclusion, Matcher, Node, Pattern, QueryOptions, ResultType, Scope, Select,
    Visibility,
};
use aeterna_query::{LanguageNames, NameMatcher, ParseOptions, QueryError, parse, simplify};
use aeterna_syntax::languages::Language;
use regex::bytes::{Regex, RegexBuilder};

use crate::world::Doc;

pub(crate) struct Linguist;

impl LanguageNames for Linguist {
    fn canonical(&self, name: &str) -> Option<&'static str> {
        Language::from_name(name).map(Language::name)
    }
    fn nearest(&self, name: &str) -> Vec<&'static str> {
        Language::nearest(name)
    }
}

/// A compiled pattern, and whether its matches are shown.
struct Atom {
    pattern: Pattern,
    regex: Regex,
    positive: bool,
}

pub(crate) struct Naive {
    root: Node,
    /// Patterns of the original tree, which decide whether a document matches.
    deciding: Vec<Atom>,
    /// Patterns of the simplified tree, whose matches are shown and counted.
    shown: Vec<Atom>,
    /// The filters on names that have been compiled so far.
    names: RefCell<Vec<(Filter, NameMatcher)>>,
    pub options: QueryOptions,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Expected {
    /// Matches in the content, without overlaps.
    pub hits: Vec<(usize, usize)>,
    /// Number of lines in which a match starts.
    pub lines: u64,
    pub path: Vec<(u32, u32)>,
}

fn compile(pattern: &Pattern) -> Regex {
    // Outside of classes, a line feed matches any line end.
    let either = r"(?:\r?\n)";
    let source = match &pattern.matcher {
        Matcher::Literal(text) => regex::escape(text).replace('\n', either),
        Matcher::Regex(source) => {
            let source = source.replace('\n', either).replace(r"\n", either);
            source.replace(&format!("[^{either}]"), r"[^\n]")
        }
    };
    RegexBuilder::new(&source)
        .multi_line(true)
        .crlf(true)
        .case_insensitive(pattern.case == Case::Insensitive)
        .build()
        .unwrap()
}

/// Lists the patterns of a tree. Those in `known` are not compiled again.
fn collect(node: &Node, positive: bool, known: &[Atom], atoms: &mut Vec<Atom>) {
    match node {
        Node::And(children) | Node::Or(children) => {
            children.iter().for_each(|child| collect(child, positive, known, atoms));
        }
        Node::Not(child) => collect(child, !positive, known, atoms),
        Node::Pattern(pattern) => {
            let same = known.iter().find(|atom| atom.pattern == *pattern);
            let regex = same.map_or_else(|| compile(pattern), |atom| atom.regex.clone());
            atoms.push(Atom { pattern: pattern.clone(), regex, positive });
        }
        Node::All | Node::Nothing | Node::Filter(_) => {}
    }
}

impl Naive {
    pub(crate) fn new(query: &str) -> Result<Self, QueryError> {
        let query = parse(query, &ParseOptions::new(&Linguist))?;
        let mut deciding = Vec::new();
        let mut shown = Vec::new();
        collect(&query.root, true, &[], &mut deciding);
        collect(&simplify(query.root.clone()), true, &deciding, &mut shown);
        let names = RefCell::default();
        Ok(Self { root: query.root, deciding, shown, names, options: query.options })
    }

    fn in_content(&self, pattern: &Pattern) -> bool {
        matches!(pattern.scope, Scope::Either | Scope::Content)
            && self.options.result_type != ResultType::Path
    }

    fn in_path(&self, pattern: &Pattern) -> bool {
        match pattern.scope {
            Scope::Path => true,
            Scope::Either => self.options.select != Some(Select::Content),
            _ => false,
        }
    }

    /// Returns the expected matches if the document satisfies the query.
    pub(crate) fn expect(&self, doc: &Doc) -> Option<Expected> {
        self.holds(&self.root, doc, true).then(|| {
            let mut hits = Vec::new();
            let mut path = Vec::new();
            for atom in self.shown.iter().filter(|atom| atom.positive) {
                let ranges =
                    |text| atom.regex.find_iter(text).map(|found| (found.start(), found.end()));
                if let Some(text) = &doc.text
                    && self.in_content(&atom.pattern)
                {
                    hits.extend(ranges(text));
                }
                if self.in_path(&atom.pattern) {
                    path.extend(ranges(&doc.path).filter(|(start, end)| end > start));
                }
            }
            let hits = apart(hits);
            let lines = lines_of(doc.text.as_deref().unwrap_or_default(), &hits);
            let path = apart(path).into_iter().map(|(a, b)| (a as u32, b as u32)).collect();
            Expected { hits, lines, path }
        })
    }

    fn holds(&self, node: &Node, doc: &Doc, positive: bool) -> bool {
        match node {
            Node::All => true,
            Node::Nothing => false,
            Node::And(children) => children.iter().all(|child| self.holds(child, doc, positive)),
            Node::Or(children) => children.iter().any(|child| self.holds(child, doc, positive)),
            Node::Not(child) => !self.holds(child, doc, !positive),
            Node::Filter(Filter::Language(name)) if positive => {
                doc.language.iter().chain(&doc.further_languages).any(|one| one.name() == *name)
            }
            Node::Pattern(pattern) => self.matches(pattern, doc),
            Node::Filter(filter) => passes(self, filter, doc),
        }
    }

    /// Tests a name against a filter on repositories or revisions, which is compiled once for all documents.
    fn accepts(&self, filter: &Filter, name: &str) -> bool {
        let mut names = self.names.borrow_mut();
        if let Some((_, matcher)) = names.iter().find(|(known, _)| known == filter) {
            return matcher.is_match(name);
        }
        let matcher = match filter {
            Filter::Repository(wanted) => wanted.for_repositories().unwrap(),
            _ => filter.revision().unwrap().for_revisions().unwrap(),
        };
        let is_match = matcher.is_match(name);
        names.push((filter.clone(), matcher));
        is_match
    }

    fn matches(&self, pattern: &Pattern, doc: &Doc) -> bool {
        // The empty text matches everywhere, even without any content.
        if matches!(&pattern.matcher, Matcher::Literal(text) if text.is_empty()) {
            return true;
        }
        let atom = self.deciding.iter().find(|atom| atom.pattern == *pattern).unwrap();
        self.in_path(pattern) && atom.regex.is_match(&doc.path)
            || self.in_content(pattern)
                && doc.text.as_ref().is_some_and(|text| atom.regex.is_match(text))
    }
}

/// Sorts ranges and removes those that overlap an earlier one.
fn apart(mut ranges: Vec<(usize, usize)>) -> Vec<(usize, usize)> {
    ranges.sort_by_key(|(start, end)| (*start, std::cmp::Reverse(*end)));
    ranges.dedup();
    let mut end = 0;
    ranges.retain(|range| {
        let keep = range.0 >= end;
        if keep {
            end = range.1;
        }
        keep
    });
    ranges
}

fn lines_of(text: &[u8], hits: &[(usize, usize)]) -> u64 {
    let mut lines = 0;
    let mut at = None;
    for (start, _) in hits {
        let is_new = at.is_none_or(|at| memchr::memchr(b'\n', &text[at..*start]).is_some());
        lines += u64::from(is_new);
        at = Some(*start);
    }
    lines
}

fn passes(naive: &Naive, filter: &Filter, doc: &Doc) -> bool {
    let including = |inclusion: &Inclusion, has: bool| match inclusion {
        Inclusion::Yes => true,
        Inclusion::No => !has,
        Inclusion::Only => has,
    };
    match filter {
        Filter::Repository(_) => naive.accepts(filter, &doc.info.name),
        Filter::Repositories(names) => {
            names.iter().any(|one| one.eq_ignore_ascii_case(&doc.info.name))
        }
        Filter::Organisation(name) => {
            doc.info.name.split('/').next().unwrap().eq_ignore_ascii_case(name)
        }
        Filter::Revision(_) | Filter::PastRevision(_) => doc.branches.iter().any(|branch| {
            let is_default = doc.info.default_branch.as_ref() == Some(branch);
            naive.accepts(filter, branch) || is_default && naive.accepts(filter, "HEAD")
        }),
        Filter::Language(name) => doc
            .language
            .is_some_and(|language| Language::from_name(name).unwrap().includes(language)),
        Filter::Test => aeterna_syntax::languages::is_test(&doc.path),
        Filter::Archived(inclusion) => including(inclusion, doc.info.archived),
        Filter::Fork(inclusion) => including(inclusion, doc.info.fork),
        Filter::Vendored => doc.vendored,
        Filter::Generated => doc.generated,
        Filter::Visibility(visibility) => doc.info.public == (*visibility == Visibility::Public),
        Filter::License(name) => {
            doc.info.license.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(name))
        }
        Filter::Topic(name) => doc.texts.topics.contains(name),
        _ => panic!("not generated: {filter:?}"),
    }
}
