//! Failpoints, where tests stop or break the work. They compile to nothing unless the crate that uses them has
//! the feature `failpoints`, and with it the dependency `fail`.

/// Defines a failpoint. `fail::cfg` chooses its action: `return` causes an I/O error
/// (`return(full)` a full disk); `pause`, `panic` and `abort` work as usual.
#[macro_export]
macro_rules! failpoint {
    ($name:literal) => {{
        #[cfg(feature = "failpoints")]
        ::fail::fail_point!($name, |argument: Option<String>| {
            let kind = match argument.as_deref() {
                Some("full") => ::std::io::ErrorKind::StorageFull,
                _ => ::std::io::ErrorKind::Other,
            };
            let source = ::std::io::Error::new(kind, concat!("failpoint ", $name));
            let (action, path) = ("cannot pass", $name.into());
            Err($crate::git::GitError::Io { action, path, source }.into())
        });
    }};
}
