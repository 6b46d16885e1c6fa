//! Reads the keys of buckets from files, which may be replaced at any time. The next request uses the new key.

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use object_store::aws::AwsCredential;
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::{CredentialProvider, Error, Result, StaticCredentialProvider};
use parking_lot::Mutex;

type Provider<C> = Arc<dyn CredentialProvider<Credential = C>>;
type Read<C> = Box<dyn Fn(&str) -> Result<Provider<C>> + Send + Sync>;

pub(super) struct KeyFile<C> {
    path: PathBuf,
    read: Read<C>,
    last: Mutex<Option<(String, Provider<C>)>>,
}

impl<C> std::fmt::Debug for KeyFile<C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "KeyFile({})", self.path.display())
    }
}

impl<C: 'static> KeyFile<C> {
    /// Reads the file immediately, and fails unless it contains a valid key.
    fn open(path: PathBuf, read: Read<C>) -> Result<Provider<C>>
    where
        C: Send + Sync,
    {
        let file = Self { path, read, last: Mutex::default() };
        file.provider()?;
        Ok(Arc::new(file))
    }

    fn provider(&self) -> Result<Provider<C>> {
        let failed = |error: std::io::Error| Error::Generic {
            store: "key file",
            source: format!("cannot read {}: {error}", self.path.display()).into(),
        };
        let text = aeterna_files::text::read(&self.path).map_err(failed)?;
        let mut last = self.last.lock();
        if let Some((known, provider)) = &*last
            && *known == text
        {
            return Ok(Arc::clone(provider));
        }
        let provider = (self.read)(&text)?;
        *last = Some((text, Arc::clone(&provider)));
        Ok(provider)
    }
}

#[async_trait]
impl<C: Send + Sync + 'static> CredentialProvider for KeyFile<C> {
    type Credential = C;

    async fn get_credential(&self) -> Result<Arc<C>> {
        self.provider()?.get_credential().await
    }
}

pub(super) fn google(
    builder: &GoogleCloudStorageBuilder,
) -> Result<Option<Provider<GcpCredential>>> {
    let named = [GoogleConfigKey::ServiceAccount, GoogleConfigKey::ApplicationCredentials];
    let Some(path) = named.iter().find_map(|key| builder.get_config_value(key)) else {
        return Ok(None);
    };
    let builder = builder.clone();
    let read = move |_: &str| Ok(Arc::clone(builder.clone().build()?.credentials()));
    KeyFile::open(path.into(), Box::new(read)).map(Some)
}

/// Returns credentials from `AWS_SHARED_CREDENTIALS_FILE`, unless `AWS_ACCESS_KEY_ID` is set.
pub(super) fn aws(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Provider<AwsCredential>>> {
    let get = |name: &str| variable(name).filter(|value| !value.is_empty());
    let path = get("AWS_SHARED_CREDENTIALS_FILE");
    let Some(path) = path.filter(|_| get("AWS_ACCESS_KEY_ID").is_none()) else { return Ok(None) };
    let profile = get("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
    let read = move |text: &str| {
        let key = aws_key(text, &profile).ok_or_else(|| Error::Generic {
            store: "key file",
            source: format!(
                "AWS_SHARED_CREDENTIALS_FILE has no aws_access_key_id and aws_secret_access_key in [{profile}]"
            )
            .into(),
        })?;
        Ok(Arc::new(StaticCredentialProvider::new(key)) as Provider<AwsCredential>)
    };
    KeyFile::open(path.into(), Box::new(read)).map(Some)
}

fn aws_key(text: &str, profile: &str) -> Option<AwsCredential> {
    let heading = format!("[{profile}]");
    let lines = text.lines().map(str::trim).skip_while(|line| *line != heading).skip(1);
    let lines: Vec<&str> = lines.take_while(|line| !line.starts_with('[')).collect();
    let get = |name: &str| {
        let pairs = lines.iter().filter_map(|line| line.split_once('='));
        let mut values = pairs.filter(|(key, _)| key.trim() == name).map(|(_, value)| value.trim());
        values.next().filter(|value| !value.is_empty()).map(str::to_owned)
    };
    Some(AwsCredential {
        key_id: get("aws_access_key_id")?,
        secret_key: get("aws_secret_access_key")?,
        token: get("aws_session_token"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_replaced_key_is_used_at_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("credentials");
        let write = |secret: &str| {
            let text = format!(
                "[other]\naws_access_key_id = x\n\n[default]\naws_access_key_id = id\naws_secret_access_key={secret}\n"
            );
            std::fs::write(&path, text).unwrap();
        };
        write("first");
        let named = path.to_str().unwrap().to_owned();
        let variable = |name: &str| (name == "AWS_SHARED_CREDENTIALS_FILE").then(|| named.clone());
        let provider = aws(variable).unwrap().unwrap();
        for secret in ["first", "second"] {
            write(secret);
            let key = provider.get_credential().await.unwrap();
            assert_eq!((key.key_id.as_str(), key.secret_key.as_str()), ("id", secret));
        }
        std::fs::write(&path, "").unwrap();
        assert!(provider.get_credential().await.is_err());
        assert!(aws(variable).is_err(), "a file without a key is told at the start");
        assert!(aws(|_| None).unwrap().is_none());
    }
}
