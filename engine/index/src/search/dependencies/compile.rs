//! Turns packages into atoms.

use aeterna_dependencies::{Entry, Question};
use aeterna_query::tree::{Case, Matcher, Pattern, Scope};
use aeterna_query::{ErrorCode, ValueOf};

use crate::search::compile::query::{Atom, Compiled};
use crate::search::results::response::SearchFailure;
use crate::search::verify::structure::Refinement;

/// The package that an atom asks for.
pub(crate) struct Package {
    pub(super) question: Question,
    /// The question for the readers, because an entry of any version may cover a mention.
    pub(super) any_version: Question,
    /// The terms `select:value.…=…`.
    required: Vec<(ValueOf, String)>,
}

impl Package {
    pub(super) fn accepts(&self, entry: &Entry) -> bool {
        self.question.accepts(entry)
            && self.required.iter().all(|(of, value)| {
                [false, true].into_iter().any(|is_named| *value == value_of(entry, of, is_named))
            })
    }
}

/// Returns the package or the version of an entry. If `is_named`, the version follows the package.
pub(super) fn value_of(entry: &Entry, of: &ValueOf, is_named: bool) -> String {
    match of {
        ValueOf::Version if is_named => format!("{}@{}", entry.package, entry.version),
        ValueOf::Version => entry.version.to_string(),
        _ => entry.package.clone(),
    }
}

impl Atom {
    pub(crate) fn package(&self) -> Option<&Package> {
        self.refinement.as_ref()?.package.as_ref()
    }
}

impl Compiled {
    pub(crate) fn package_atom(
        &self,
        pattern: Pattern,
        positive: bool,
    ) -> Result<Atom, SearchFailure> {
        let (Matcher::Literal(text) | Matcher::Regex(text)) = &pattern.matcher;
        let question = Question::parse(text).map_err(|error| SearchFailure::Query {
            code: ErrorCode::InvalidValue.as_str().to_owned(),
            message: error.to_string(),
            position: Some((pattern.position.start, pattern.position.end)),
            rewrite: None,
        })?;
        let name = Matcher::Regex(question.content_pattern());
        let name = Pattern {
            matcher: name,
            case: Case::Insensitive,
            scope: Scope::Content,
            position: pattern.position,
        };
        let mut refinement = Box::<Refinement>::default();
        let any_version = question.for_any_version();
        refinement.package = Some(Package { question, any_version, required: Vec::new() });
        Ok(Atom { refinement: Some(refinement), ..self.atom(name, positive)? })
    }

    /// Keeps only the entries with this package or version.
    pub(crate) fn require_value(&mut self, of: &ValueOf, value: &str) {
        let shown = self.atoms.iter_mut().filter(|atom| atom.positive);
        for package in shown.filter_map(|atom| atom.refinement.as_mut()?.package.as_mut()) {
            package.required.push((of.clone(), value.to_owned()));
        }
    }

    pub(super) fn has_several_packages(&self) -> bool {
        let shown = self.atoms.iter().filter(|atom| atom.positive);
        let mut all = shown.filter_map(|atom| Some(&atom.package()?.question));
        all.next()
            .is_some_and(|first| first.is_partial() || all.any(|one| one.name() != first.name()))
    }
}
