//! The type of parameters that were `&Caller` in 0.2.0 and `&dyn AsActor` in 0.3.0.
//!
//! Deref coercion let `&Caller` accept `&Rc<Caller>`, but [`AsActor`] requires `Sync`, and programs rely on that. One
//! trait cannot be implemented both for every `AsActor` and for `Rc`, because coherence assumes that `Rc` may become
//! `Sync`. So [`ToActor`] has a parameter that separates the two, and that the compiler infers at each call.
//!
//! These items are internal: only the crates of this workspace may name them.

use std::borrow::Cow;
use std::cell::{LazyCell, Ref, RefMut};
use std::marker::PhantomData;
use std::rc::Rc;

use crate::caller::{Actor, AsActor};

/// The type of a parameter that accepts any [`AsActor`], also behind an `Rc` or a `RefCell`'s guard.
///
/// It serves released functions. New functions take `&Actor`.
#[macro_export]
macro_rules! any_actor {
    () => {
        impl $crate::any_actor::ToActor<dyn $crate::any_actor::Inferred<As = impl Sized>> + ?Sized
    };
}

pub trait ToActor<Kind: ?Sized> {
    fn to_actor(&self) -> Cow<'_, Actor>;

    fn tenant_and_principal(&self) -> (&str, &str);
}

/// Keeps the kind of a [`ToActor`] out of a function's named type parameters, which are part of its API: `impl Trait`
/// can be nested only as an associated type.
pub trait Inferred {
    type As;
}

/// The kind of every [`AsActor`].
pub struct Direct;

/// The kind of a pointer that is not `Sync`, whose target has the kind `K`.
pub struct Unsync<K>(PhantomData<K>);

impl<T: AsActor + ?Sized> ToActor<dyn Inferred<As = Direct>> for T {
    fn to_actor(&self) -> Cow<'_, Actor> {
        self.as_actor()
    }

    fn tenant_and_principal(&self) -> (&str, &str) {
        (self.tenant(), self.principal())
    }
}

macro_rules! unsync {
    ($pointer:ty, $kind_of_target:ty, $($parameters:tt)*) => {
        impl<K, T: ToActor<dyn Inferred<As = $kind_of_target>> + $($parameters)*>
            ToActor<dyn Inferred<As = Unsync<K>>> for $pointer
        {
            fn to_actor(&self) -> Cow<'_, Actor> {
                T::to_actor(self)
            }

            fn tenant_and_principal(&self) -> (&str, &str) {
                T::tenant_and_principal(self)
            }
        }
    };
}

unsync!(Rc<T>, K, ?Sized);
unsync!(Ref<'_, T>, K, ?Sized);
unsync!(RefMut<'_, T>, K, ?Sized);
unsync!(LazyCell<T, F>, K, Sized, F: FnOnce() -> T);
// These are `Direct` if their target is.
unsync!(&T, Unsync<K>, ?Sized);
unsync!(&mut T, Unsync<K>, ?Sized);
unsync!(Box<T>, Unsync<K>, ?Sized);
