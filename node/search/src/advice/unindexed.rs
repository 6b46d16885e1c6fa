//! Tells the user of a local server that `path:` selects files on disk which are not indexed.

use aeterna_node_api::search::SearchNotice;

use crate::Search;

pub(super) const CODE: &str = "path-not-indexed";

pub(super) fn alert(Search { state, request, .. }: Search<'_>) -> Option<SearchNotice> {
    let example = state.manager.unindexed_file(&request.query(), &request.visible)?;
    let message = format!(
        "`path:` selects hidden or ignored files that are not indexed, such as `{example}`; \
         `aeterna grep -uu` searches them"
    );
    Some(SearchNotice::new(CODE, message))
}
