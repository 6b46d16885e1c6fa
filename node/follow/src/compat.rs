//! Former types, as adapters.

#![allow(deprecated)]

use aeterna_access::Caller;

use crate::ChangedBy;

#[deprecated(note = "use `ChangedBy`")]
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    pub caller: &'a Caller,
    pub may_widen: bool,
}

impl<'a> From<Requester<'a>> for ChangedBy<'a> {
    fn from(Requester { caller, may_widen }: Requester<'a>) -> Self {
        Self::new(caller, may_widen)
    }
}
