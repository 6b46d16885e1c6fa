//! Advice for `file:has.owner(…)` with a name that owns no file.

use aeterna_node_api::similar::nearest;
use aeterna_query::{Qualifier, all_of};

use super::{Advisor, MAX_NAMES};

impl Advisor<'_> {
    /// Returns the message for a value of `file:` that selects nothing, and a term to try instead. Returns `None` if the
    /// value is a path.
    pub(super) fn unknown_owner(&self, value: &str) -> Option<(String, Option<String>)> {
        let name = Qualifier::owner_in(value)?;
        if name.is_empty() {
            return Some(("no file has an owner in `CODEOWNERS`".to_owned(), None));
        }
        let owners = self.owners();
        let near = nearest(name, &owners);
        let hint = near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default();
        let instead = near.map(Qualifier::owned_by);
        Some((format!("no file has the owner `{name}`{hint}"), instead))
    }

    /// Returns the owners of the first files that have any.
    fn owners(&self) -> Vec<String> {
        let terms = all_of([Qualifier::owned_by(""), Qualifier::listing_values("owner")]);
        let owned = self.typed().for_text(&terms);
        let found = self.run(self.probe(owned, MAX_NAMES).everywhere());
        let results = found.map(|(results, _)| results).unwrap_or_default();
        let values = results.into_iter().filter_map(|result| result.values).flatten();
        let mut owners: Vec<String> = values.map(|one| one.value).collect();
        owners.sort_unstable();
        owners.dedup();
        owners
    }
}
