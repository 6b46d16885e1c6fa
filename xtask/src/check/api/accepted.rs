//! Changes of released signatures that are intended. `docs/upgrades.md` names the programs that they can break.

/// The expansion of `&any_actor!()`.
const ANY_ACTOR: &str = "&impl ?Sized + ToActor<dyn Inferred<As = impl Sized>>";

/// Each entry has a part of the reported subject, the released type and the current type.
const WIDENED: &[(&str, &str, &str)] = &[
    // `access/tests/it/released_callers.rs` passes the arguments of both releases.
    (": parameter", "&Caller", ANY_ACTOR),
    (": parameter", "&Arc<Caller>", ANY_ACTOR),
    (": parameter", "&dyn AsActor", ANY_ACTOR),
    (": parameter", "&impl AsActor", ANY_ACTOR),
    // The released type implements the trait.
    ("InProcess::new: parameter", "Arc<Caller>", "impl AsActor"),
    ("::if_readable: parameter", "&Arc<ServerState>", "&Arc<impl 'static + Server>"),
    // The released type converts to its successor.
    (": parameter", "ParsedQuery", "impl Into<Query>"),
    (": parameter", "Requester", "impl Into<ChangedBy>"),
];

pub(super) fn is_accepted(subject: &str, change: &str) -> bool {
    WIDENED.iter().any(|(part, before, now)| {
        subject.contains(part) && change == format!("was `{before}`, and is `{now}`")
    })
}
