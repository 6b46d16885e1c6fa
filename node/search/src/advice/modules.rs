//! Advice for `type:dependency` with a name from an advisory for Go. Those name packages, but `go.mod` lists modules.

use aeterna_node_api::search::{SearchAnswer, SearchNotice};
use aeterna_query::{TokenKind, quoted};

use super::Advisor;
use crate::related::alert;

/// Maximum number of words that are checked, and of the shorter paths that are tried for each.
const MAX_WORDS: usize = 8;
const MAX_PARENTS: usize = 6;
/// The names under which advisories list Go itself.
const GO_ITSELF: [&str; 2] = ["stdlib", "toolchain"];

impl Advisor<'_> {
    pub(super) fn offer_modules(&self, answer: &mut SearchAnswer) {
        let typed = self.typed();
        let words = typed.tokens().into_iter().filter(|token| {
            matches!(token.kind, TokenKind::Word | TokenKind::Quoted)
                && token.qualifier.is_none()
                && !token.is_negated
        });
        for word in words.take(MAX_WORDS) {
            let name = word.value.split('@').next().unwrap_or_default();
            if GO_ITSELF.contains(&name) {
                let message =
                    "Go's own version is no dependency; `path:go.mod /^(go|toolchain) /` finds it";
                answer.alerts.push(alert("other-query", message.to_owned()));
            } else if let Some(module) = self.module_of(name) {
                let term = word.text.replacen(name, module, 1);
                let rewrite = Some(typed.with_term(word.position.clone(), &term).to_string());
                let message = format!(
                    "no `go.mod` lists `{name}`; it may be a package of the module `{module}`"
                );
                answer.alerts.push(SearchNotice { rewrite, ..alert("other-query", message) });
            }
        }
    }

    /// Returns the longest shorter path that is listed, unless the name itself is.
    fn module_of<'n>(&self, name: &'n str) -> Option<&'n str> {
        let is_listed = |path: &str| {
            let query = self.typed().for_text(&quoted(path)).with_type("dependency");
            Some(!self.run(self.probe(query, 1))?.0.is_empty())
        };
        let first = parent(name).filter(|_| is_listed(name) == Some(false));
        let parents = std::iter::successors(first, |path| parent(path));
        parents.take(MAX_PARENTS).find(|path| is_listed(path) == Some(true))
    }
}

/// Returns an import path without its last part. A host alone is rarely a module.
fn parent(path: &str) -> Option<&str> {
    let (parent, _) = path.rsplit_once('/')?;
    parent.split_once('/')?.0.contains('.').then_some(parent)
}
