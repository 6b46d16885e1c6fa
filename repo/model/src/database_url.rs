//! The address of the catalog.

use std::io;
use std::path::{Path, PathBuf};

/// Address of the catalog. Its `Debug` output shows only the kind of database.
#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
#[debug("DatabaseUrl({})", self.kind())]
pub struct DatabaseUrl {
    address: String,
    url_file: Option<UrlFile>,
    password_file: Option<PathBuf>,
    replicas: Vec<DatabaseUrl>,
}

/// A file with a PostgreSQL URL, by the part of it that is used.
#[derive(Clone, PartialEq, Eq)]
enum UrlFile {
    Whole(PathBuf),
    Login(PathBuf),
}

impl DatabaseUrl {
    /// Takes `sqlite:…` or `postgres:…`. The address is not checked before the database is opened.
    pub fn new(url: impl Into<String>) -> Self {
        Self { address: url.into(), url_file: None, password_file: None, replicas: Vec::new() }
    }

    /// Reads the PostgreSQL password from a file, which may be replaced at any time.
    pub fn with_password_file(self, path: PathBuf) -> Self {
        Self { password_file: Some(path), ..self }
    }

    /// Reads the whole PostgreSQL URL from a file, which may be replaced at any time.
    pub fn with_url_file(self, path: PathBuf) -> Self {
        Self { url_file: Some(UrlFile::Whole(path)), ..self }
    }

    /// Gives a replica's URL without a user the user and password from the URL file of its primary, if there is one.
    pub fn with_login_of(self, primary: &Self) -> Self {
        match &primary.url_file {
            Some(UrlFile::Whole(path)) if login(&self.address).is_empty() => {
                Self { url_file: Some(UrlFile::Login(path.clone())), ..self }
            }
            _ => self,
        }
    }

    /// Sends list queries to the PostgreSQL streaming replicas at these addresses.
    pub fn with_replicas(self, replicas: Vec<Self>) -> Self {
        Self { replicas, ..self }
    }

    pub fn replicas(&self) -> &[Self] {
        &self.replicas
    }

    pub fn password(&self) -> io::Result<Option<String>> {
        self.password_file.as_deref().map(read_secret).transpose()
    }

    /// Returns whether the password comes from a file.
    pub fn has_file(&self) -> bool {
        self.url_file.is_some() || self.password_file.is_some()
    }

    /// Like [`Self::expose`], with the current content of the URL file.
    pub fn read(&self) -> io::Result<String> {
        match &self.url_file {
            None => Ok(self.address.clone()),
            Some(UrlFile::Whole(path)) => read_url(path),
            Some(UrlFile::Login(path)) => {
                Ok(self.address.replacen("://", &format!("://{}", login(&read_url(path)?)), 1))
            }
        }
    }

    pub fn sqlite(path: &Path) -> Self {
        let path = path.to_string_lossy();
        let path = path.replace('%', "%25").replace('?', "%3F").replace('#', "%23");
        Self::new(format!("sqlite://{path}"))
    }

    pub fn sqlite_path(&self) -> Option<PathBuf> {
        if self.url_file.is_some() {
            return None;
        }
        let address = self.address.strip_prefix("sqlite://")?;
        let path = address.split('?').next()?;
        let path = path.replace("%23", "#").replace("%3F", "?").replace("%25", "%");
        (!path.is_empty() && path != ":memory:").then(|| PathBuf::from(path))
    }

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
            _ if self.url_file.is_some() => "postgres",
            Some("sqlite") => "sqlite",
            Some("postgres" | "postgresql") => "postgres",
            _ => "unknown",
        }
    }
}

fn read_secret(path: &Path) -> io::Result<String> {
    aeterna_common::text::read_secret(path).map_err(|error| {
        io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
    })
}

fn read_url(path: &Path) -> io::Result<String> {
    let url = read_secret(path)?;
    if ["postgres://", "postgresql://"].iter().any(|scheme| url.starts_with(scheme)) {
        return Ok(url);
    }
    let message = format!(
        "{} must contain a URL like postgres://USER:PASSWORD@HOST/DATABASE",
        path.display()
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, message))
}

/// Returns the `USER:PASSWORD@` of a URL; empty if it has none.
fn login(url: &str) -> &str {
    let rest = url.split_once("://").map_or("", |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    &authority[..authority.rfind('@').map_or(0, |at| at + 1)]
}
