//! Messages for and about callers who have not signed in.

/// Code of the alert that a visitor gets with an empty answer.
pub const NOT_SIGNED_IN: &str = "not-signed-in";

/// Follows whatever a visitor does not find. It depends on no repository, and so reveals none.
pub const SIGN_IN_HINT: &str = "private repositories are left out until you sign in";

/// The notice among the events of a local path that was added to a server with visitors.
pub const HIDDEN_FROM_VISITORS: &str =
    "visitors do not find a local path; `aeterna repo set REPOSITORY --public` opens it to them";
