//! Passes callers in the forms that programs of earlier releases use.

#![allow(deprecated)]

use std::borrow::Cow;
use std::cell::{LazyCell, RefCell};
use std::ops::Deref;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use aeterna_access::audit::AuditEvent;
use aeterna_access::{Action, Actor, AsActor, Caller};

macro_rules! assert_accepted {
    ($($caller:expr),+) => {
        $(assert_eq!(AuditEvent::new($caller, Action::ViewAudit, "", true).principal, "local");)+
    };
}

#[test]
fn a_program_of_0_2_passes_pointers_to_a_caller() {
    struct Request(Caller);

    impl Deref for Request {
        type Target = Caller;

        fn deref(&self) -> &Caller {
            &self.0
        }
    }

    let new = Caller::local;
    let (counted, cell, lock) = (Rc::new(new()), RefCell::new(new()), Mutex::new(new()));
    assert_accepted!(&new(), &&new(), &Box::new(new()), &Arc::new(new()), &Request(new()));
    assert_accepted!(&Cow::Borrowed(&*counted), &lock.lock().unwrap());
    assert_accepted!(&counted, &&counted, counted.as_ref(), &Box::new(counted.clone()));
    assert_accepted!(&cell.borrow(), &cell.borrow_mut(), &RefCell::new(counted.clone()).borrow());
    assert_accepted!(&LazyCell::new(new), &Rc::new(Request(new())));
    let exclusive = &mut new();
    assert_accepted!(exclusive);

    let function: fn(&Caller, Action, String, bool) -> AuditEvent = AuditEvent::new;
    assert!(function(&counted, Action::ViewAudit, String::new(), true).allowed);
}

#[test]
fn a_program_of_0_3_passes_its_own_actors_between_threads() {
    struct Robot;

    impl AsActor for Robot {
        fn as_actor(&self) -> Cow<'_, Actor> {
            Cow::Owned(Actor::local())
        }

        fn tenant(&self) -> &str {
            "default"
        }

        fn principal(&self) -> &str {
            "local"
        }
    }

    fn pass(generic: &impl AsActor, object: &dyn AsActor) {
        std::thread::scope(|scope| {
            scope.spawn(|| {
                assert_accepted!(generic, object);
            });
        });
    }

    let boxed: Box<dyn AsActor + Send> = Box::new(Robot);
    assert_accepted!(&Robot, &Actor::local(), &boxed, &*boxed);
    pass(&Robot, &Robot);
}
