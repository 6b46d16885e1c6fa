//! Rules out references in a C file using only that file's declarations. This avoids searching for and reading the
//! header with the struct of `x` for each `x->name`. It is unsound for C++, which has inheritance and implicit
//! receivers.

use super::{FileNo, Place, Resolver};
use crate::SymbolKind;
use crate::navigation::files::extension;
use crate::navigation::model::{Expr, ExprId, ParsedFile, ScopeKind, Space};

impl Resolver<'_> {
    /// Whether the expression certainly refers to none of the definitions in `meant`.
    pub(super) fn rules_out(&self, file: FileNo, expr: ExprId, meant: &[Place]) -> bool {
        let user = &self.loaded[file];
        if extension(&user.id.path) != "c" || meant.is_empty() {
            return false;
        }
        meant.iter().all(|&place| {
            let Some(binding) = self.binding(place) else { return false };
            let owner = &self.loaded[place.file].parsed;
            let scope = owner.scope(binding.scope);
            match user.parsed.expr(expr) {
                Expr::Name { key, .. } => {
                    binding.kind == Some(SymbolKind::Field) || !key.space.meets(binding.space)
                }
                Expr::Member { .. } if !scope.has_members() => true,
                Expr::Member { of, .. } => {
                    // The members of an anonymous struct can belong to any enclosing struct.
                    let own = scope.name.map(|it| owner.name(it)).filter(|it| !it.is_empty());
                    own.zip(declared_tag(&user.parsed, *of)).is_some_and(|(own, tag)| own != tag)
                }
                _ => false,
            }
        })
    }
}

/// Returns `tag` for `struct tag`, and for a local variable or parameter of that type.
fn declared_tag(parsed: &ParsedFile, expr: ExprId) -> Option<&str> {
    let without_const = |expr| match parsed.expr(expr) {
        Expr::Const(inner) => parsed.expr(*inner),
        other => other,
    };
    let tag = |expr| match without_const(expr) {
        Expr::Name { key, .. } if key.space == Space::TAG => Some(parsed.name(key.name)),
        _ => None,
    };
    let Expr::Name { key, scope, at } = parsed.expr(expr) else { return None };
    tag(expr).or_else(|| {
        let blocks =
            parsed.enclosing(*scope).take_while(|it| parsed.scope(*it).kind == ScopeKind::Block);
        let mut latest = blocks.filter_map(|block| {
            let all = parsed.named_in(block, parsed.name(key.name));
            all[..all.partition_point(|&id| parsed.binding(id).visible_from <= *at)].last()
        });
        tag(parsed.binding(*latest.next()?).value)
    })
}
