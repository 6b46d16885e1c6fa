//! The address of the catalog.

use std::io;
use std::path::{Path, PathBuf};

/// Address of the catalog. Its `Debug` output shows only the kind of database.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseUrl {
    address: String,
    password_file: Option<PathBuf>,
    replicas: Vec<DatabaseUrl>,
}

impl DatabaseUrl {
    /// Takes `sqlite:…` or `postgres:…`. The address is not checked before the database is opened.
    pub fn new(url: impl Into<String>) -> Self {
        Self { address: url.into(), password_file: None, replicas: Vec::new() }
    }

    /// Reads the PostgreSQL password from a file, which may be replaced at any time.
    pub fn with_password_file(self, path: PathBuf) -> Self {
        Self { password_file: Some(path), ..self }
    }

    /// Sends list queries to the PostgreSQL streaming replicas at these addresses.
    pub fn with_replicas(self, replicas: Vec<Self>) -> Self {
        Self { replicas, ..self }
    }

    #[doc(hidden)]
    pub fn replicas(&self) -> &[Self] {
        &self.replicas
    }

    #[doc(hidden)]
    pub fn password(&self) -> io::Result<Option<String>> {
        let Some(path) = &self.password_file else { return Ok(None) };
        let text = aeterna_files::text::read_secret(path).map_err(|error| {
            io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
        })?;
        Ok(Some(text))
    }

    pub fn sqlite(path: &Path) -> Self {
        let path = path.to_string_lossy();
        let path = path.replace('%', "%25").replace('?', "%3F").replace('#', "%23");
        Self::new(format!("sqlite://{path}"))
    }

    pub fn sqlite_path(&self) -> Option<PathBuf> {
        let path = self.address.strip_prefix("sqlite://")?.split('?').next()?;
        let path = path.replace("%23", "#").replace("%3F", "?").replace("%25", "%");
        (!path.is_empty() && path != ":memory:").then(|| PathBuf::from(path))
    }

    #[doc(hidden)]
    pub fn sqlite_folder(&self) -> Option<PathBuf> {
        self.sqlite_path()?.parent().map(Path::to_owned)
    }

    /// Returns the address with its password. Only for the database driver.
    pub fn expose(&self) -> &str {
        &self.address
    }

    /// `sqlite`, `postgres` or `unknown`.
    pub fn kind(&self) -> &'static str {
        match self.address.split(':').next() {
            Some("sqlite") => "sqlite",
            Some("postgres" | "postgresql") => "postgres",
            _ => "unknown",
        }
    }
}

impl std::fmt::Debug for DatabaseUrl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "DatabaseUrl({})", self.kind())
    }
}
