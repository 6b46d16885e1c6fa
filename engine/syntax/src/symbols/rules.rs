//! Rules for the nodes of syntax trees, as tables for each language.

use tree_sitter::{Language, Node};

use super::SymbolKind;
use super::visitor::Visitor;

/// What to do with the children of a node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Children {
    Visit,
    /// Visit the children, and treat their variables as local.
    VisitLocal,
    /// Visit the children as members of this symbol.
    VisitIn(u32),
    Skip,
}

/// A function for nodes that the fixed actions cannot handle.
pub(crate) type Handler = for<'t> fn(&mut Visitor<'_>, Node<'t>) -> Children;

#[derive(Clone, Copy)]
pub(crate) enum Action {
    /// No definition. The children are visited.
    Visit,
    /// No definition. The children are visited, and variables there are local.
    Local,
    /// No definition, and none inside.
    Skip,
    /// A definition with its name in the field [`NAME`].
    Define(SymbolKind),
    /// A definition with its name in the field [`NAME`], unless it is local.
    DefineGlobal(SymbolKind),
    Handle(Handler),
    /// Like `Handle`, for a node that defines nothing if it is local.
    HandleGlobal(Handler),
    /// For a function that serves several kinds of symbols.
    HandleAs(fn(&mut Visitor<'_>, Node<'_>, SymbolKind) -> Children, SymbolKind),
}

pub(crate) type Rule = (&'static str, Action);

/// Usual name of the field with a definition's name.
pub(crate) const NAME: &str = "name";

pub(crate) const fn define(kind: SymbolKind) -> Action {
    Action::Define(kind)
}

/// The actions of a language, indexed by the grammar's numbers of node kinds.
pub(crate) struct Table {
    actions: Vec<Action>,
}

impl Table {
    pub(crate) fn new(language: &Language, rules: &[&[Rule]]) -> Self {
        let count = u16::try_from(language.node_kind_count()).unwrap_or(u16::MAX);
        let actions = (0..count)
            .map(|id| {
                let name = language.node_kind_for_id(id);
                let known = |rule: &&Rule| language.node_kind_is_named(id) && name == Some(rule.0);
                rules.iter().copied().flatten().find(known).map_or(Action::Visit, |rule| rule.1)
            })
            .collect();
        Self { actions }
    }

    pub(crate) fn action(&self, node: Node<'_>) -> Action {
        let id = usize::from(node.kind_id());
        self.actions.get(id).copied().unwrap_or(Action::Visit)
    }
}
