//! The rows and columns of the table. `repo/tests/it/ledger_rows.rs` maps the program's own types and states to them.

macro_rules! listed {
    ($name:ident: $($value:ident),*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum $name {
            $($value),*
        }

        impl $name {
            pub(crate) const ALL: &[Self] = &[$(Self::$value),*];
        }
    };
}

listed!(Search: File, Path, Repo, Symbol, Commit, Diff, Dependency, Issue, Pr, Wiki, Any, OpenFiles, OpenChanges,
    Structure, Owner, Author, Past, Predicate);
listed!(Condition: Ready, Queued, Failed, Stale, Disconnected, Archived, Restoring, InParts, WithoutOptions, Withheld);
