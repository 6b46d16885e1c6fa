//! Collects symbols by walking through a syntax tree.

use std::collections::{HashMap, HashSet};
use std::ops::{ControlFlow, Range};

use tree_sitter::{Node, Tree};

use super::rules::{Action, Children, NAME, Table};
use super::{Symbol, SymbolKind, SymbolList, positions};

/// Number of nodes between two calls of `checkpoint`.
pub(crate) const NODES_BETWEEN_CHECKS: u32 = 4096;

pub(crate) struct Visitor<'a> {
    content: &'a [u8],
    found: SymbolList,
    max_symbols: usize,
    scopes: Vec<Scope>,
    seen: HashSet<(Option<u32>, &'a [u8])>,
    types: HashMap<&'a [u8], u32>,
}

/// The context of the descendants of the node at `depth`.
#[derive(Clone, Copy, Default)]
struct Scope {
    depth: u32,
    container: Option<u32>,
    local: bool,
}

/// Walks through `tree`, the syntax tree of `content`. `checkpoint` is called regularly and can stop the walk.
pub(crate) fn visit(
    tree: &Tree,
    content: &[u8],
    table: &Table,
    max_symbols: usize,
    mut checkpoint: impl FnMut() -> ControlFlow<()>,
) -> ControlFlow<(), SymbolList> {
    let mut visitor = Visitor {
        content,
        found: SymbolList::default(),
        max_symbols,
        scopes: vec![Scope::default()],
        seen: HashSet::new(),
        types: HashMap::new(),
    };
    let mut cursor = tree.walk();
    let mut depth = 0;
    let mut nodes = 0u32;
    'walk: while !visitor.found.truncated {
        nodes += 1;
        if nodes.is_multiple_of(NODES_BETWEEN_CHECKS) {
            checkpoint()?;
        }
        let next = visitor.node(table, cursor.node());
        if visitor.enter(next, depth) && cursor.goto_first_child() {
            depth += 1;
            continue;
        }
        visitor.leave(depth);
        while !cursor.goto_next_sibling() {
            if !cursor.goto_parent() {
                break 'walk;
            }
            depth -= 1;
            visitor.leave(depth);
        }
    }
    ControlFlow::Continue(visitor.found)
}

impl<'a> Visitor<'a> {
    fn node(&mut self, table: &Table, node: Node<'_>) -> Children {
        match table.action(node) {
            Action::Visit => Children::Visit,
            Action::Local => Children::VisitLocal,
            Action::Skip => Children::Skip,
            Action::DefineGlobal(_) | Action::HandleGlobal(_) if self.is_local() => Children::Visit,
            Action::Define(kind) | Action::DefineGlobal(kind) => {
                self.define(kind, node.child_by_field_name(NAME), node)
            }
            Action::Handle(handler) | Action::HandleGlobal(handler) => handler(self, node),
            Action::HandleAs(handler, kind) => handler(self, node, kind),
        }
    }

    /// Opens the scope for the children of a node at `depth`. Returns false to skip them.
    fn enter(&mut self, next: Children, depth: u32) -> bool {
        let mut scope = self.scope();
        scope.depth = depth;
        match next {
            Children::Skip => return false,
            Children::Visit => return true,
            Children::VisitLocal => scope.local = true,
            Children::VisitIn(symbol) => {
                scope.local = self.found.kind(Some(symbol)).is_some_and(SymbolKind::is_callable);
                scope.container = Some(symbol);
            }
        }
        self.scopes.push(scope);
        true
    }

    fn leave(&mut self, depth: u32) {
        if self.scopes.len() > 1 && self.scope().depth == depth {
            self.scopes.pop();
        }
    }

    fn scope(&self) -> Scope {
        self.scopes.last().copied().unwrap_or_default()
    }

    /// Whether the node is in a function, where variables are local.
    pub(crate) fn is_local(&self) -> bool {
        self.scope().local
    }

    pub(crate) fn container(&self) -> Option<u32> {
        self.scope().container
    }

    pub(crate) fn is_in_type(&self) -> bool {
        self.found.kind(self.container()).is_some_and(SymbolKind::is_type)
    }

    pub(crate) fn enclosing_type(&self) -> Option<u32> {
        let is_type = |index: &u32| self.found.kind(Some(*index)).is_some_and(SymbolKind::is_type);
        let mut containers = self.scopes.iter().rev().filter_map(|scope| scope.container);
        containers.find(is_type)
    }

    /// A missing node has no text.
    pub(crate) fn text<'t>(&self, node: impl Into<Option<Node<'t>>>) -> &'a [u8] {
        node.into().and_then(|node| self.content.get(node.byte_range())).unwrap_or_default()
    }

    pub(crate) fn name(&self, symbol: u32) -> &'a [u8] {
        let symbol = self.found.symbols.get(symbol as usize);
        symbol.and_then(|symbol| self.content.get(bytes(&symbol.name))).unwrap_or_default()
    }

    /// Adds a definition with the name in the node `name`. Definitions inside become its members.
    pub(crate) fn define<'t>(
        &mut self,
        kind: SymbolKind,
        name: impl Into<Option<Node<'t>>>,
        extent: Node<'_>,
    ) -> Children {
        match self.add(kind, name, extent) {
            Some(symbol) => Children::VisitIn(symbol),
            None if kind.is_callable() => Children::VisitLocal,
            None => Children::Visit,
        }
    }

    /// Like [`Self::define`], for a method that is defined outside of the type or object named `owner`.
    pub(crate) fn define_method_of(
        &mut self,
        owner: Node<'_>,
        name: Node<'_>,
        extent: Node<'_>,
    ) -> Children {
        let container = self.type_of(owner);
        let method = self.add_to(container, SymbolKind::Method, name.byte_range(), extent);
        method.map_or(Children::VisitLocal, Children::VisitIn)
    }

    /// Like [`Self::define`], but only once for each name and container.
    pub(crate) fn define_once<'t>(
        &mut self,
        kind: SymbolKind,
        name: impl Into<Option<Node<'t>>> + Copy,
        extent: Node<'_>,
    ) -> Children {
        if self.seen.insert((self.container(), self.text(name))) {
            self.define(kind, name, extent)
        } else {
            Children::Visit
        }
    }

    /// Adds a symbol to the current container. Returns `None` if the symbol limit is reached, or if the name is `_`,
    /// missing or empty. The parser's error recovery can produce such names.
    pub(crate) fn add<'t>(
        &mut self,
        kind: SymbolKind,
        name: impl Into<Option<Node<'t>>>,
        extent: Node<'_>,
    ) -> Option<u32> {
        self.add_to(self.container(), kind, name.into()?.byte_range(), extent)
    }

    pub(crate) fn add_to(
        &mut self,
        container: Option<u32>,
        kind: SymbolKind,
        name: Range<usize>,
        extent: Node<'_>,
    ) -> Option<u32> {
        let text = self.content.get(name.clone())?;
        if text.is_empty() || text == b"_" {
            return None;
        }
        let kind = self.found.member_kind(container, kind);
        let name = positions(&name);
        let extent = positions(&extent.byte_range());
        let index = self.found.push(Symbol { name, kind, container, extent }, self.max_symbols)?;
        if kind.is_type() {
            self.types.insert(text, index);
        }
        Some(index)
    }

    /// Returns the symbol of the type that owns an out-of-line definition, such as `Type` in `Type::name`. If the file
    /// does not define the type, adds a symbol of kind [`SymbolKind::Impl`] for it once.
    pub(crate) fn type_of(&mut self, name: Node<'_>) -> Option<u32> {
        match self.types.get(self.text(name)) {
            Some(&index) => Some(index),
            None => {
                let outer = self.found.kind(self.container());
                let is_namespace =
                    matches!(outer, Some(SymbolKind::Namespace | SymbolKind::Module));
                let container = if is_namespace { self.container() } else { None };
                self.add_to(container, SymbolKind::Impl, name.byte_range(), name)
            }
        }
    }
}

pub(crate) fn bytes(range: &Range<u32>) -> Range<usize> {
    range.start as usize..range.end as usize
}
