//! Builder methods for names, members, calls and other expressions.

use tree_sitter::Node;

use super::{Builder, MAX_PARTS, MaybeNode};
use crate::navigation::model::{Expr, ExprId, Key, Occurrence, Space, UNKNOWN};

impl Builder<'_> {
    pub(crate) fn add(&mut self, expr: Expr) -> ExprId {
        self.file.exprs.push(expr);
        (self.file.exprs.len() - 1) as ExprId
    }

    pub(crate) fn key(&mut self, name: &str, space: Space) -> Key {
        Key {
            name: self.intern(name),
            space,
            arguments: None,
            types: None,
            is_qualifier: false,
            site: self.scope,
        }
    }

    /// Records that the name in a node means `expr`.
    pub(crate) fn occurs<'t>(&mut self, node: impl MaybeNode<'t>, expr: ExprId) -> ExprId {
        if let (Some(node), text) = (node.into(), self.text(node))
            && !text.is_empty()
        {
            let name = self.intern(text);
            self.file.occurrences.push(Occurrence { start: node.start_byte() as u32, name, expr });
        }
        expr
    }

    /// Adds an expression for a name in the current scope, without recording an occurrence.
    pub(crate) fn lookup(&mut self, name: &str, space: Space, at: usize) -> ExprId {
        let key = self.key(name, space);
        self.add(Expr::Name { key, scope: self.scope, at: at as u32 })
    }

    pub(crate) fn name<'t>(&mut self, node: impl MaybeNode<'t>, space: Space) -> ExprId {
        let Some(node) = node.into() else { return UNKNOWN };
        let expr = self.lookup(self.text(node), space, node.start_byte());
        self.occurs(node, expr)
    }

    /// Like [`Builder::name`], for a name that is only a part of a node.
    pub(crate) fn name_at(&mut self, name: &str, start: u32, space: Space) -> ExprId {
        let expr = self.lookup(name, space, start as usize);
        let name = self.intern(name);
        self.file.occurrences.push(Occurrence { start, name, expr });
        expr
    }

    pub(crate) fn primitive(&mut self, name: &str) -> ExprId {
        let name = self.intern(name);
        self.add(Expr::Primitive(name))
    }

    /// Adds an expression for a member of `of`, without recording an occurrence.
    pub(crate) fn select(&mut self, of: ExprId, name: &str, space: Space) -> ExprId {
        let key = self.key(name, space);
        self.add(Expr::Member { of, key })
    }

    pub(crate) fn member<'t>(
        &mut self,
        of: ExprId,
        name: impl MaybeNode<'t>,
        space: Space,
    ) -> ExprId {
        let expr = self.select(of, self.text(name), space);
        self.occurs(name, expr)
    }

    /// Reads `object.member` from two fields of a node.
    pub(crate) fn access(
        &mut self,
        node: Node<'_>,
        object: &str,
        member: &str,
        space: Space,
    ) -> ExprId {
        let of = self.read_field(node, object);
        self.member(of, node.field(member), space)
    }

    pub(crate) fn operator(&mut self, of: ExprId, operator: &str) -> ExprId {
        if of == UNKNOWN { UNKNOWN } else { self.select(of, operator, Space::ANY) }
    }

    pub(crate) fn import(&mut self, path: &str) -> ExprId {
        let path = self.intern(path);
        self.add(Expr::Import(path))
    }

    pub(crate) fn package(&mut self, name: &str) -> ExprId {
        let name = self.intern(name);
        self.add(Expr::Package(name))
    }

    pub(crate) fn or(&mut self, first: ExprId, second: ExprId) -> ExprId {
        match (first, second) {
            (UNKNOWN, only) | (only, UNKNOWN) => only,
            _ => self.add(Expr::Or(first, second)),
        }
    }

    pub(crate) fn union(&mut self, mut parts: Vec<ExprId>) -> ExprId {
        parts.retain(|&part| part != UNKNOWN);
        match parts[..] {
            [] => UNKNOWN,
            [only] => only,
            _ => self.add(Expr::Union(limited(&parts))),
        }
    }

    pub(crate) fn tuple(&mut self, parts: &[ExprId]) -> ExprId {
        self.add(Expr::Tuple(limited(parts)))
    }

    pub(crate) fn item(&mut self, of: ExprId, index: usize) -> ExprId {
        self.add(Expr::Item { of, index: index as u32 })
    }

    pub(crate) fn apply(&mut self, generic: ExprId, arguments: &[ExprId]) -> ExprId {
        self.add(Expr::Apply { generic, arguments: limited(arguments) })
    }

    pub(crate) fn builtin(&mut self, name: &'static str, arguments: &[ExprId]) -> ExprId {
        let generic = self.add(Expr::Builtin(name));
        self.apply(generic, arguments)
    }

    pub(crate) fn parameter_of(&mut self, callee: ExprId, index: usize) -> ExprId {
        if callee == UNKNOWN {
            UNKNOWN
        } else {
            self.add(Expr::Parameter { callee, index: index as u32 })
        }
    }

    pub(crate) fn called(&mut self, callee: ExprId, arguments: &[ExprId]) -> ExprId {
        self.add(Expr::Call { callee, arguments: limited(arguments) })
    }

    /// Reads the arguments of a call, each with the type that the callee expects.
    pub(crate) fn call<'t>(&mut self, callee: ExprId, arguments: impl MaybeNode<'t>) -> ExprId {
        let mut values = Vec::new();
        for (index, argument) in arguments.parts().enumerate() {
            let expected = self.parameter_of(callee, index);
            values.push(self.read_as(argument, expected));
        }
        self.called(callee, &values)
    }

    /// Like [`Builder::call`], but records the number of arguments, which selects among overloads.
    pub(crate) fn counted_call<'t>(
        &mut self,
        callee: ExprId,
        arguments: impl MaybeNode<'t>,
    ) -> ExprId {
        self.count_arguments(callee, arguments.parts().count());
        self.call(callee, arguments)
    }

    pub(crate) fn count_arguments(&mut self, callee: ExprId, count: usize) {
        self.change_key(callee, |key| key.arguments = u8::try_from(count).ok());
    }

    /// Changes the conditions on the name in an expression, which may have type arguments.
    pub(crate) fn change_key(&mut self, expr: ExprId, change: impl FnOnce(&mut Key)) {
        let name = match self.file.expr(expr) {
            Expr::Apply { generic, .. } => *generic,
            _ => expr,
        };
        if let Expr::Name { key, .. } | Expr::Member { key, .. } =
            &mut self.file.exprs[name as usize]
        {
            change(key);
        }
    }

    /// Reads one argument of a call. `name` is that of a named argument, whose value is unknown to the call because its
    /// position says nothing.
    pub(crate) fn argument(
        &mut self,
        callee: ExprId,
        index: usize,
        name: Option<Node<'_>>,
        value: Option<Node<'_>>,
    ) -> ExprId {
        let expected = match name {
            Some(name) => self.member(callee, name, Space::KEYWORD),
            None => self.parameter_of(callee, index),
        };
        let value = self.read_as(value, expected);
        if name.is_some() { UNKNOWN } else { value }
    }

    /// Like [`Builder::call`], for arguments whose field `name` is the name of a parameter.
    pub(crate) fn named_call(&mut self, callee: ExprId, list: Option<Node<'_>>) -> ExprId {
        let mut values = Vec::new();
        for (index, argument) in list.parts().enumerate() {
            let value = argument.parts().last();
            values.push(self.argument(callee, index, argument.field("name"), value));
        }
        self.called(callee, &values)
    }
}

fn limited(parts: &[ExprId]) -> Box<[ExprId]> {
    parts[..parts.len().min(MAX_PARTS)].into()
}
