//! Advice for `file:has.owner(…)` with a name that owns no file.

use aeterna_node_api::search::{SearchNotice, Span};
use aeterna_node_api::similar::nearest;
use aeterna_query::Qualifier;

use super::{Advisor, MAX_CONDITIONS, MAX_NAMES, is_certain};

impl Advisor<'_> {
    /// Returns an alert for each such owner.
    pub(super) fn unknown_owners(&self) -> Vec<SearchNotice> {
        let typed = self.request.query();
        let named = typed.tokens().into_iter().filter_map(|token| {
            let is_of_files = matches!(token.qualifier, Some(Qualifier::File | Qualifier::Path));
            let name = token.value.strip_prefix("has.owner(")?.strip_suffix(')')?.trim();
            let is_wanted = is_of_files && !token.is_negated && !name.is_empty();
            is_wanted.then(|| (name.to_owned(), token.position.clone()))
        });
        let alert = |(name, position): (String, std::ops::Range<usize>)| {
            let alone = typed.for_text(typed.text().get(position.clone())?);
            let (results, outcome) = self.search(self.everywhere(alone), 1, false)?;
            if !results.is_empty() || !is_certain(&outcome) {
                return None;
            }
            let owners = self.owners();
            let near = nearest(&name, &owners);
            let hint = near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default();
            let (before, after) = (&typed.text()[..position.start], &typed.text()[position.end..]);
            Some(SearchNotice {
                code: "matches-nothing".to_owned(),
                message: format!("no file has the owner `{name}`{hint}"),
                rewrite: near.map(|near| format!("{before}file:has.owner({near}){after}")),
                position: Some(Span::from((position.start, position.end))),
            })
        };
        named.take(MAX_CONDITIONS).filter_map(alert).collect()
    }

    /// Returns the owners of the first files that have any.
    fn owners(&self) -> Vec<String> {
        let owned = self.request.query().for_text("file:has.owner() select:value.owner");
        let found = self.search(self.everywhere(owned), MAX_NAMES, false);
        let results = found.map(|(results, _)| results).unwrap_or_default();
        let values = results.into_iter().filter_map(|result| result.values).flatten();
        let mut owners: Vec<String> = values.map(|one| one.value).collect();
        owners.sort_unstable();
        owners.dedup();
        owners
    }
}
