//! The operations with which a language's reader turns a syntax tree into the model.
//!
//! A missing node is not an error: it gives an unknown expression, or defines nothing.

mod definitions;
mod expressions;
mod steps;

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use tree_sitter::Node;

use super::languages::Rules;
use super::model::{
    BindingId, Expr, ExprId, NameId, ParsedFile, ROOT, Scope, ScopeId, ScopeKind, Signature, Space,
    UNKNOWN,
};
use crate::SymbolKind;
use crate::grammars::{children, children_in_field};

/// Deeper nodes are not read, which bounds the stack. Names in them are matched by name only.
const MAX_DEPTH: usize = 150;
/// Limit on the nesting of scopes, and so on the steps of a lookup.
const MAX_SCOPE_DEPTH: usize = 2 * MAX_DEPTH;
/// Longer names and import paths are read as empty.
pub(crate) const MAX_NAME_BYTES: usize = 512;
/// Limit on the parts of a tuple, a union, and a list of arguments or type parameters that are kept.
const MAX_PARTS: usize = 32;

pub(crate) trait MaybeNode<'t>: Into<Option<Node<'t>>> + Copy {
    fn field(self, name: &str) -> Option<Node<'t>> {
        self.into()?.child_by_field_name(name)
    }

    /// Charges one step for each child of the node. Returns `None` if the step limit is exceeded.
    fn searched(self) -> Option<Node<'t>> {
        self.into().filter(|node| steps::take(node.child_count() as usize))
    }

    fn fields(self, name: &'static str) -> impl Iterator<Item = Node<'t>> {
        let nodes = self.searched().into_iter().flat_map(move |node| children_in_field(node, name));
        nodes.filter(Node::is_named)
    }

    /// Returns the named children, without comments.
    fn parts(self) -> impl Iterator<Item = Node<'t>> {
        let nodes = self.searched().into_iter().flat_map(children);
        nodes.filter(|node| node.is_named() && (!node.is_extra() || node.is_error()))
    }

    fn first(self) -> Option<Node<'t>> {
        self.parts().next()
    }

    fn part(self, kind: &str) -> Option<Node<'t>> {
        self.parts().find(|node| node.kind() == kind)
    }

    fn has_token(self, kind: &str) -> bool {
        self.searched().is_some_and(|node| children(node).any(|child| child.kind() == kind))
    }

    fn is(self, kind: &str) -> bool {
        self.into().is_some_and(|node| node.kind() == kind)
    }
}

impl<'t> MaybeNode<'t> for Node<'t> {}
impl<'t> MaybeNode<'t> for Option<Node<'t>> {}

pub(crate) struct Builder<'a> {
    pub(crate) file: ParsedFile,
    pub(crate) scope: ScopeId,
    text: &'a [u8],
    depth: usize,
    /// The latest binding of each name in each scope.
    latest: HashMap<(ScopeId, NameId), BindingId>,
    /// A node's id, and the type that its context expects.
    expected: (usize, ExprId),
    /// The functions that are being read, each with its declared result.
    functions: Vec<(Signature, ExprId)>,
}

impl<'a> Builder<'a> {
    pub(crate) fn new(rules: &'static Rules, text: &'a [u8]) -> Self {
        let file = ParsedFile {
            rules,
            names: Vec::new(),
            name_ids: HashMap::new(),
            scopes: Vec::new(),
            bindings: Vec::new(),
            sorted_bindings: Vec::new(),
            exprs: vec![Expr::Unknown, Expr::External],
            occurrences: Vec::new(),
            includes: Vec::new(),
            package: None,
            global_imports: None,
            module_config: None,
            is_for_other_platform: false,
        };
        let latest = HashMap::new();
        let functions = Vec::new();
        let mut builder =
            Self { file, scope: ROOT, text, depth: 0, latest, expected: (0, UNKNOWN), functions };
        builder.enter(ScopeKind::Module);
        if rules.has_namespaces {
            builder.share("");
        }
        builder
    }

    pub(crate) fn finish(self) -> ParsedFile {
        let mut file = self.file;
        file.occurrences.sort_by_key(|it| it.start);
        let mut sorted: Vec<BindingId> = (0..).take(file.bindings.len()).collect();
        sorted.sort_by_key(|&id| {
            let binding = file.binding(id);
            (binding.name, binding.scope, binding.visible_from)
        });
        file.sorted_bindings = sorted;
        file.scopes.shrink_to_fit();
        file.bindings.shrink_to_fit();
        file.exprs.shrink_to_fit();
        file.occurrences.shrink_to_fit();
        file
    }

    pub(crate) fn text<'t>(&self, node: impl MaybeNode<'t>) -> &'a str {
        node.into().map_or("", |node| self.text_at(node.byte_range()))
    }

    pub(crate) fn text_at(&self, range: Range<usize>) -> &'a str {
        let bytes = self.text.get(range).filter(|bytes| bytes.len() <= MAX_NAME_BYTES);
        bytes.and_then(|bytes| std::str::from_utf8(bytes).ok()).unwrap_or_default()
    }

    /// Whether this character precedes a node, apart from white space.
    pub(crate) fn follows(&self, node: Node<'_>, character: u8) -> bool {
        let before = self.text.get(..node.start_byte()).unwrap_or_default();
        before.trim_ascii_end().last() == Some(&character)
    }

    pub(crate) fn unquoted<'t>(&self, node: impl MaybeNode<'t>) -> &'a str {
        self.text(node).trim_matches(['"', '\'', '`', '<', '>'])
    }

    pub(crate) fn intern(&mut self, name: &str) -> NameId {
        self.file.name_id(name).unwrap_or_else(|| {
            let id = self.file.names.len() as NameId;
            let name = Arc::<str>::from(name);
            self.file.names.push(name.clone());
            self.file.name_ids.insert(name, id);
            id
        })
    }

    /// Runs `read` one level deeper, unless that is too deep. Every recursion of a reader goes through this.
    pub(crate) fn nested<T: Default>(&mut self, read: impl FnOnce(&mut Self) -> T) -> T {
        if self.depth >= MAX_DEPTH || !steps::take(1) {
            return T::default();
        }
        self.depth += 1;
        let result = read(self);
        self.depth -= 1;
        result
    }

    /// Reads a whole tree. Returns false if that takes too much work.
    pub(crate) fn read_tree(&mut self, root: Node<'_>) -> bool {
        steps::limited(self.text.len(), || _ = self.read(root))
    }

    pub(crate) fn read<'t>(&mut self, node: impl MaybeNode<'t>) -> ExprId {
        let read = self.file.rules.read;
        node.into().map_or(UNKNOWN, |node| self.nested(|builder| read(builder, node)))
    }

    pub(crate) fn read_field<'t>(&mut self, node: impl MaybeNode<'t>, field: &str) -> ExprId {
        self.read(node.field(field))
    }

    /// Reads a node whose context expects a type, such as an argument.
    pub(crate) fn read_as<'t>(&mut self, node: impl MaybeNode<'t>, expected: ExprId) -> ExprId {
        self.expected = (node.into().map_or(0, |node| node.id()), expected);
        self.read(node)
    }

    /// Reads a variable's initial value. Returns the `declared` type, or else that of the value.
    pub(crate) fn read_initial(&mut self, node: Option<Node<'_>>, declared: ExprId) -> ExprId {
        let value = self.read_as(node, declared);
        if declared == UNKNOWN { value } else { declared }
    }

    /// Returns the type that the context expects of a node. Must be called before any of its children is read.
    pub(crate) fn expected(&self, node: Node<'_>) -> ExprId {
        if self.expected.0 == node.id() { self.expected.1 } else { UNKNOWN }
    }

    pub(crate) fn read_each<'t>(&mut self, nodes: impl Iterator<Item = Node<'t>>) -> Vec<ExprId> {
        nodes.map(|node| self.read(node)).collect()
    }

    /// Reads all children, and returns the last one's expression.
    pub(crate) fn read_last<'t>(&mut self, node: impl MaybeNode<'t>) -> ExprId {
        node.parts().fold(UNKNOWN, |_, part| self.read(part))
    }

    pub(crate) fn read_parts<'t>(&mut self, node: impl MaybeNode<'t>) -> ExprId {
        self.read_last(node);
        UNKNOWN
    }

    /// Reads the children that are not in `done`.
    pub(crate) fn read_rest(&mut self, node: Node<'_>, done: &[Option<Node<'_>>]) {
        for part in node.parts().filter(|part| !done.contains(&Some(*part))) {
            self.read(part);
        }
    }

    pub(crate) fn read_block(&mut self, node: Node<'_>) -> ExprId {
        self.inside(ScopeKind::Block, |builder| builder.read_last(node))
    }

    pub(crate) fn enter(&mut self, kind: ScopeKind) -> ScopeId {
        let parent = (!self.file.scopes.is_empty()).then_some(self.scope);
        let is_too_deep = |parent| self.file.enclosing(parent).nth(MAX_SCOPE_DEPTH).is_some();
        let parent = parent.map(|parent| if is_too_deep(parent) { ROOT } else { parent });
        self.scope = self.file.scopes.len() as ScopeId;
        self.file.scopes.push(Scope { parent, kind, ..Scope::default() });
        self.scope
    }

    pub(crate) fn inside<T>(&mut self, kind: ScopeKind, read: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.scope;
        self.enter(kind);
        let result = read(self);
        self.scope = outer;
        result
    }

    pub(crate) fn within<T>(&mut self, scope: ScopeId, read: impl FnOnce(&mut Self) -> T) -> T {
        let outer = std::mem::replace(&mut self.scope, scope);
        let result = read(self);
        self.scope = outer;
        result
    }

    pub(crate) fn current(&mut self) -> &mut Scope {
        &mut self.file.scopes[self.scope as usize]
    }

    pub(crate) fn is_local(&self) -> bool {
        self.file.scope(self.scope).kind == ScopeKind::Block
    }

    pub(crate) fn is_in_type(&self) -> bool {
        self.file.scope(self.scope).has_members()
    }

    pub(crate) fn name_scope(&mut self, name: &str) {
        self.current().name = Some(self.intern(name));
    }

    /// Lets other files add to the current scope. Its full name is that of the enclosing shared scope, followed by
    /// `name`.
    pub(crate) fn share(&mut self, name: &str) {
        let outer = self.file.enclosing(self.scope).find_map(|it| self.file.scope(it).shared_as);
        let full = match outer.map(|outer| self.file.name(outer)) {
            None | Some("") => name.to_owned(),
            Some(outer) => format!("{outer}.{name}"),
        };
        if full.len() <= MAX_NAME_BYTES {
            self.current().shared_as = Some(self.intern(&full));
        }
    }

    /// Enters one namespace for each component of a name.
    pub(crate) fn enter_namespace(&mut self, name: &str) {
        for component in name.split(['.', ':', '\\']).filter(|it| !it.is_empty()) {
            self.enter(ScopeKind::Module);
            self.share(component);
        }
    }

    pub(crate) fn enclosing_type(&self) -> Option<ScopeId> {
        self.file.enclosing(self.scope).find(|&scope| self.file.scope(scope).has_members())
    }

    pub(crate) fn this(&mut self) -> ExprId {
        match self.enclosing_type().map(|scope| (scope, self.file.scope(scope).kind)) {
            Some((_, ScopeKind::Extension(target))) => target,
            Some((scope, _)) => self.add(Expr::Object(scope)),
            None => UNKNOWN,
        }
    }

    pub(crate) fn base(&mut self) -> ExprId {
        let bases = self.enclosing_type().map(|scope| &self.file.scope(scope).bases);
        bases.and_then(|bases| bases.first().copied()).unwrap_or(UNKNOWN)
    }

    /// Reads an anonymous type.
    pub(crate) fn object(&mut self, bases: Vec<ExprId>, body: impl FnOnce(&mut Self)) -> ExprId {
        self.inside(ScopeKind::Type, |builder| {
            builder.current().bases = bases;
            let object = builder.add(Expr::Object(builder.scope));
            body(builder);
            object
        })
    }

    /// Defines a type. `head` reads its type parameters and returns its bases.
    pub(crate) fn define_type<'t>(
        &mut self,
        name: impl MaybeNode<'t>,
        kind: SymbolKind,
        space: Space,
        head: impl FnOnce(&mut Self) -> Vec<ExprId>,
        body: impl FnOnce(&mut Self),
    ) -> ExprId {
        self.define_generic(name, kind, space, |builder| {
            let bases = head(builder);
            builder.object(bases, |builder| {
                builder.name_scope(builder.text(name));
                body(builder);
            })
        })
    }

    /// Defines a name whose value is read in a scope of its own, which can have type parameters.
    pub(crate) fn define_generic<'t>(
        &mut self,
        name: impl MaybeNode<'t>,
        kind: SymbolKind,
        space: Space,
        read: impl FnOnce(&mut Self) -> ExprId,
    ) -> ExprId {
        let binding = self.define(name, Some(kind), space, UNKNOWN);
        let (scope, value) = self.inside(ScopeKind::Block, |it| (it.scope, read(it)));
        self.change(binding, |it| (it.value, it.generics) = (value, Some(scope)));
        value
    }
}
