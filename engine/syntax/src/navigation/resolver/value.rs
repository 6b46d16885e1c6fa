//! The types that expressions evaluate to, and the substitution of type parameters in them.

use std::rc::Rc;

use crate::navigation::model::{BindingId, ExprId, ROOT, ScopeId};

/// A value with more parts is taken as unknown, which bounds every recursion over values.
const MAX_WEIGHT: usize = 128;

/// Index of a file that a resolver has loaded.
pub(crate) type FileNo = usize;

/// A binding, or a whole file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) file: FileNo,
    pub(crate) binding: Option<BindingId>,
}

impl Place {
    pub(crate) fn of(file: FileNo, binding: BindingId) -> Self {
        Self { file, binding: Some(binding) }
    }
}

/// The values of type parameters.
pub(crate) type Arguments = Rc<[(Place, Value)]>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Value {
    #[default]
    Unknown,
    /// Defined outside the indexed code.
    External,
    /// A type or a module.
    Scope(FileNo, ScopeId, Arguments),
    Function(FileNo, ExprId, Arguments),
    /// A package, with the file that names it.
    Package(FileNo, Rc<str>),
    TypeParameter(Place),
    Tuple(Rc<[Value]>),
    Union(Rc<[Value]>),
}

impl Value {
    pub(crate) fn module(file: FileNo) -> Self {
        Self::Scope(file, ROOT, Rc::default())
    }

    pub(super) fn union(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut distinct = Vec::new();
        for part in parts {
            let inner =
                if let Self::Union(inner) = &part { inner } else { std::slice::from_ref(&part) };
            for value in inner {
                if *value != Self::Unknown && !distinct.contains(value) {
                    distinct.push(value.clone());
                }
            }
        }
        if distinct.len() > 1 {
            Self::Union(distinct.into()).bounded()
        } else {
            distinct.pop().unwrap_or_default()
        }
    }

    pub(super) fn bounded(self) -> Self {
        if self.weight() > MAX_WEIGHT { Self::Unknown } else { self }
    }

    fn weight(&self) -> usize {
        1 + self.parts().map(Self::weight).sum::<usize>()
    }

    fn parts(&self) -> impl Iterator<Item = &Self> {
        let (arguments, parts): (&[(Place, Self)], &[Self]) = match self {
            Self::Scope(.., arguments) | Self::Function(.., arguments) => (arguments, &[]),
            Self::Tuple(parts) | Self::Union(parts) => (&[], parts),
            _ => (&[], &[]),
        };
        arguments.iter().map(|(_, value)| value).chain(parts)
    }

    pub(super) fn is_generic(&self) -> bool {
        matches!(self, Self::TypeParameter(_)) || self.parts().any(Self::is_generic)
    }

    pub(super) fn substitute(&self, arguments: &[(Place, Self)]) -> Self {
        if arguments.is_empty() {
            return self.clone();
        }
        let all =
            |parts: &[Self]| parts.iter().map(|it| it.substitute(arguments)).collect::<Vec<_>>();
        let substituted = match self {
            Self::TypeParameter(place) => arguments
                .iter()
                .find(|(it, _)| it == place)
                .map_or(self, |(_, value)| value)
                .clone(),
            Self::Scope(file, scope, own) => {
                Self::Scope(*file, *scope, compose(own, arguments).into())
            }
            Self::Function(file, expr, own) => {
                let mut composed = compose(own, arguments);
                let is_new = |new: &&(Place, Self)| own.iter().all(|(it, _)| *it != new.0);
                composed.extend(arguments.iter().filter(is_new).cloned());
                Self::Function(*file, *expr, composed.into())
            }
            Self::Tuple(parts) => Self::Tuple(all(parts).into()),
            Self::Union(parts) => Self::union(all(parts)),
            Self::Unknown | Self::External | Self::Package(..) => return self.clone(),
        };
        substituted.bounded()
    }
}

pub(super) fn compose(inner: &[(Place, Value)], outer: &[(Place, Value)]) -> Vec<(Place, Value)> {
    inner.iter().map(|(place, value)| (*place, value.substitute(outer))).collect()
}
