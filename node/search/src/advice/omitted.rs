//! Offers the query for which no change of the history is omitted.

use std::collections::BTreeSet;

use aeterna_index::search::{Gap, OmittedKind};
use aeterna_node_api::indexing::grouped;
use aeterna_node_api::search::SearchNotice;
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, Query};

use crate::related::alert;

/// Excludes vendored and generated files, and the other files if the answer names all of them.
pub(crate) fn offer(typed: &Query, gaps: &[Gap]) -> Option<SearchNotice> {
    let (mut query, mut kinds, mut total) = (typed.clone(), Vec::new(), 0);
    for (kind, word) in [(OmittedKind::Vendored, "vendored"), (OmittedKind::Generated, "generated")]
    {
        let Some(gap) = kind.gap_in(gaps) else { continue };
        // The query asks for these very files.
        if typed.without(Qualifier::Is, word).is_some() {
            return None;
        }
        query = query.excluding(&Qualifier::Is.with(word));
        kinds.push(format!("{} in {word} files", grouped(gap.total())));
        total += gap.total();
    }
    if kinds.is_empty() {
        return None;
    }
    let mut left = 0;
    if let Some(others) = OmittedKind::Other.gap_in(gaps) {
        total += others.total();
        match paths_of(others) {
            Some(paths) => query = query.excluding(&Qualifier::Path.matching(&paths)),
            None => left = others.total(),
        }
    }
    let outcome = match left {
        0 => "this query selects none of them".to_owned(),
        _ => format!("this query selects only the other {}", grouped(left)),
    };
    let changes = if total == 1 { "change is" } else { "changes are" };
    let message =
        format!("{} {changes} not indexed, {}; {outcome}", grouped(total), kinds.join(" and "));
    Some(SearchNotice { rewrite: Some(query.to_string()), ..alert("changes-omitted", message) })
}

/// Returns a regular expression for the paths in `repository@commit:path`, unless some are unknown.
fn paths_of(gap: &Gap) -> Option<String> {
    let path = |name: &str| {
        let (_, path) = name.split_once(':')?;
        let is_exact =
            !path.is_empty() && !path.contains(|c: char| c.is_control() || c == '\u{fffd}');
        is_exact.then(|| escaped(path))
    };
    let paths: BTreeSet<String> = gap.names().map(path).collect::<Option<_>>()?;
    (!gap.is_cut()).then(|| format!("^({})$", Vec::from_iter(paths).join("|")))
}
