//! Orders overloads by the types of a call's arguments. Conversions are not modelled, so no overload is ruled out.

use super::extensions::Fit;
use super::lookup::MAX_BASES;
use super::{FileNo, Meaning, Place, Query, Resolver, Value};
use crate::navigation::languages::Reach;
use crate::navigation::model::{Expr, ExprId, Role, Signature, Space, UNKNOWN};

/// The costs of passing an argument that does not have the parameter's type or a subtype of it.
const GENERIC: usize = 20;
const UNDECIDED: usize = 30;
const CONVERTED: usize = 100;
const UNFITTING: usize = 1000;
/// The types that accept any value.
const TOP_TYPES: [&str; 3] = ["Object", "object", "Any"];
/// The names of the types that are passed for each other without a cast, by kind.
const PRIMITIVES: [&str; 4] = [
    "int long short byte unsigned uint ulong size_t int64_t uint64_t Integer Int Long",
    "double float decimal Double Float",
    "bool boolean Boolean",
    "char string String CharSequence Char",
];

/// The arguments of a call, and their file.
type Arguments<'a> = (FileNo, &'a [ExprId]);

/// A type as it is written, which also tells apart the types outside the indexed code.
#[derive(Clone, Default, PartialEq)]
enum Written {
    #[default]
    Unknown,
    Named(String, Vec<Written>),
    TypeParameter,
    /// A function with this many parameters.
    Function(usize),
}

impl Written {
    fn distance(&self, other: &Self) -> usize {
        match (self, other) {
            (Self::Named(a, x), Self::Named(b, y)) if a == b && x.len() == y.len() => {
                x.iter().zip(y).map(|(x, y)| x.distance(y)).sum()
            }
            // Type arguments are inferred or left out.
            (Self::Named(a, x), Self::Named(b, y)) if a == b && (x.is_empty() || y.is_empty()) => 1,
            (Self::Named(..), Self::Named(..)) => CONVERTED,
            _ => usize::from(self != other),
        }
    }
}

impl Resolver<'_> {
    /// Adds the overloads that a type has besides the methods `own` in its body: those that it inherits, or in C++
    /// those that it declares and that are defined elsewhere.
    pub(super) fn with_other_overloads(
        &mut self,
        this: &Value,
        query: Query<'_>,
        own: Meaning,
    ) -> Meaning {
        let &Value::Scope(file, scope, ref arguments) = this else { return own };
        let parsed = self.parsed(file);
        if matches!(parsed.rules.extensions_reach, Reach::Repository) {
            let mut bindings = own.hits().iter().filter_map(|hit| self.binding(hit.place));
            if !parsed.scope(scope).has_members() || bindings.all(|it| it.role != Role::Declaration)
            {
                return own;
            }
            return own.merge(self.extended(this, query)).doubted();
        }
        if query.arguments.is_none_or(|count| count == 0) || self.is_prelude(file) {
            return own;
        }
        let mut hits = Vec::new();
        for &base in parsed.scope(scope).bases.iter().take(MAX_BASES) {
            let base = self.value(file, base).substitute(arguments);
            if !self.is_indexed(&base) {
                continue;
            }
            for hit in self.member(&base, query).hits() {
                if self.accepts(hit.place, query)
                    && !own.hits().iter().any(|it| self.overrides(it.place, hit.place))
                {
                    hits.push(hit.clone());
                }
            }
        }
        if hits.is_empty() { own } else { own.merge(Meaning::Found { hits, is_sure: false }) }
    }

    /// Whether the parameters of two methods can have the same types.
    pub(super) fn overrides(&mut self, own: Place, inherited: Place) -> bool {
        let [own, inherited] = [own, inherited].map(|place| {
            let function = self.binding(place).map_or(UNKNOWN, |it| it.value);
            let parameters = self.signature(place.file, function).parameters;
            parameters.iter().map(|&it| self.written(place.file, it)).collect::<Vec<_>>()
        });
        own.len() == inherited.len()
            && own.iter().zip(&inherited).all(|(a, b)| a.distance(b) < CONVERTED)
    }

    /// Sorts the definitions of a name that is called or declared, with the best fit first.
    pub(super) fn sort_overloads(&mut self, file: FileNo, name: ExprId, places: &mut [Place]) {
        let parsed = self.parsed(file);
        if places.len() < 2 || !parsed.rules.has_overloads {
            return;
        }
        if let Expr::Defined(id) = parsed.expr(name) {
            if let Expr::Function(declared) = parsed.expr(parsed.binding(*id).value) {
                let is_const = parsed.scope(declared.scope).is_const;
                self.sort_by_cost((file, &declared.parameters), is_const, places);
            }
            return;
        }
        let is_callee = |expr| {
            expr == name
                || matches!(parsed.expr(expr), Expr::Apply { generic, .. } if *generic == name)
        };
        let arguments = parsed.exprs.iter().skip(name as usize).find_map(|it| match it {
            Expr::Call { callee, arguments } if is_callee(*callee) => Some(arguments),
            _ => None,
        });
        if let Some(arguments) = arguments {
            let is_const = self.has_const_receiver(file, name);
            self.sort_by_cost((file, arguments), is_const, places);
        }
    }

    fn sort_by_cost(&mut self, arguments: Arguments<'_>, is_const: bool, places: &mut [Place]) {
        places.sort_by_cached_key(|&place| {
            let binding = self.binding(place).map(|it| (it.role, it.value));
            let (role, value) = binding.unwrap_or((Role::Declaration, UNKNOWN));
            let value = self.value(place.file, value);
            let cost = match self.constructor(&value) {
                Value::Function(owner, function, _) => {
                    let signature = self.signature(owner, function);
                    let differs = self.parsed(owner).scope(signature.scope).is_const != is_const;
                    self.cost_of_call(arguments, owner, &signature) + usize::from(differs)
                }
                _ => UNDECIDED * arguments.1.len(),
            };
            (role == Role::Declaration, cost)
        });
    }

    fn cost_of_call(
        &mut self,
        (file, arguments): Arguments<'_>,
        owner: FileNo,
        signature: &Signature,
    ) -> usize {
        let last = signature.parameters.len().saturating_sub(1);
        let mut cost = usize::from(signature.is_variadic);
        for (index, &argument) in arguments.iter().enumerate() {
            let mut cost_at = |index: usize| match signature.parameters.get(index) {
                Some(&parameter) => self.cost((owner, parameter), (file, argument)),
                None => UNDECIDED,
            };
            cost += match cost_at(index) {
                cost if signature.is_variadic && index >= last => cost.min(UNDECIDED),
                // A trailing lambda skips optional parameters.
                UNFITTING if index + 1 == arguments.len() && index < last => {
                    cost_at(last).max(UNDECIDED)
                }
                cost => cost,
            };
        }
        cost
    }

    fn has_const_receiver(&mut self, file: FileNo, callee: ExprId) -> bool {
        let parsed = self.parsed(file);
        match parsed.expr(callee) {
            Expr::Name { scope, .. } => {
                parsed.enclosing(*scope).any(|it| parsed.scope(it).is_const)
            }
            Expr::Member { of, .. } => self.is_const(file, *of),
            _ => false,
        }
    }

    fn is_const(&mut self, file: FileNo, expr: ExprId) -> bool {
        matches!(self.parsed(file).expr(expr), Expr::Const(_))
            || self.step(|it| {
                it.declaration(file, expr).is_some_and(|(file, expr)| it.is_const(file, expr))
            })
    }

    /// Returns the expression that gives a variable or the result of a call its type.
    fn declaration(&mut self, file: FileNo, expr: ExprId) -> Option<(FileNo, ExprId)> {
        let parsed = self.parsed(file);
        let (name, arguments) = match parsed.expr(expr) {
            // A cast.
            Expr::Call { callee, .. }
                if matches!(parsed.expr(*callee), Expr::Const(_) | Expr::Primitive(_)) =>
            {
                return Some((file, *callee));
            }
            Expr::Call { callee, arguments } => (*callee, Some(arguments)),
            Expr::Name { .. } | Expr::Member { .. } => (expr, None),
            _ => return None,
        };
        let meaning = self.meaning(file, name, None);
        let mut places: Vec<_> = meaning.hits().iter().map(|hit| hit.place).collect();
        if let Some(arguments) = arguments
            && places.len() > 1
        {
            let is_const = self.has_const_receiver(file, name);
            self.sort_by_cost((file, arguments), is_const, &mut places);
        }
        let place = *places.first()?;
        let binding = self.binding(place)?;
        match (binding.space.meets(Space::TYPE), arguments) {
            (false, None) => Some((place.file, binding.value)),
            (false, Some(_)) => {
                Some((place.file, self.signature(place.file, binding.value).result))
            }
            (true, Some(_)) => Some((file, name)),
            (true, None) => None,
        }
    }

    fn cost(&mut self, parameter: (FileNo, ExprId), argument: (FileNo, ExprId)) -> usize {
        let wanted = self.written(parameter.0, parameter.1);
        let given = self.written(argument.0, argument.1);
        let kind = |name: &str| PRIMITIVES.iter().position(|it| it.split(' ').any(|it| it == name));
        match (&wanted, &given) {
            (Written::Named(a, _), Written::Named(b, _)) if a == b => {
                return wanted.distance(&given);
            }
            (Written::Named(name, _), _) if TOP_TYPES.contains(&&**name) => return UNDECIDED + 1,
            (Written::Named(a, _), Written::Named(b, _)) if kind(a).and(kind(b)).is_some() => {
                return if kind(a) == kind(b) { GENERIC / 2 } else { CONVERTED };
            }
            (Written::Named(a, _), Written::Named(b, _)) if kind(a).or(kind(b)).is_some() => {
                return 2 * CONVERTED;
            }
            (Written::Function(a), Written::Function(b)) => {
                return if a == b { 0 } else { GENERIC };
            }
            // The delegates of .NET.
            (Written::Named(name, types), Written::Function(count))
                if name == "Action" || name == "Func" =>
            {
                let fits = types.len() == count + usize::from(name == "Func");
                return if fits { 0 } else { UNFITTING };
            }
            (Written::Named(name, _), Written::Function(_))
            | (Written::Function(_), Written::Named(name, _))
                if kind(name).is_some() =>
            {
                return UNFITTING;
            }
            _ => {}
        }
        let expected = self.value(parameter.0, parameter.1);
        let actual = self.value(argument.0, argument.1);
        if let Value::Function(..) = actual {
            let is_callable = matches!(self.constructor(&expected), Value::Function(..));
            return if is_callable { GENERIC } else { UNDECIDED };
        }
        match self.fit(&expected, &actual) {
            Some(Fit::Base(steps)) => steps,
            Some(Fit::Any) => GENERIC,
            Some(Fit::Possible) => UNDECIDED,
            None => UNFITTING,
        }
    }

    /// Returns the type that an expression names, or with which its value was declared.
    fn written(&mut self, file: FileNo, expr: ExprId) -> Written {
        let parsed = self.parsed(file);
        let named = |name: &str| Written::Named(name.to_owned(), Vec::new());
        self.step(|it| match parsed.expr(expr) {
            Expr::Const(inner) => it.written(file, *inner),
            Expr::Primitive(name) => named(parsed.name(*name)),
            // Arrays.
            Expr::Builtin(_) => named("[]"),
            Expr::Function(signature) => Written::Function(signature.parameters.len()),
            Expr::Apply { generic, arguments } => match it.written(file, *generic) {
                Written::Named(name, _) => {
                    Written::Named(name, arguments.iter().map(|&of| it.written(file, of)).collect())
                }
                other => other,
            },
            Expr::Or(first, second) => match it.written(file, *first) {
                Written::Unknown => it.written(file, *second),
                known => known,
            },
            other => match (it.declaration(file, expr), other) {
                (Some((owner, declared)), _) => it.written(owner, declared),
                (None, Expr::Name { key, .. } | Expr::Member { key, .. }) => {
                    let meaning = it.meaning(file, expr, None);
                    match meaning.hits().first().and_then(|hit| it.binding(hit.place)) {
                        Some(found) if found.role == Role::TypeParameter => Written::TypeParameter,
                        None if key.space != Space::TYPE => Written::Unknown,
                        _ => named(parsed.name(key.name)),
                    }
                }
                _ => Written::Unknown,
            },
        })
    }
}
