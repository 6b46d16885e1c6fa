//! Reads the keys of buckets from files, which may be replaced at any time. The next request uses the new key.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use object_store::aws::AwsCredential;
use object_store::azure::{AzureAccessKey, AzureCredential, split_sas};
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::{CredentialProvider, Error, Result, StaticCredentialProvider};
use parking_lot::Mutex;

/// Names a folder with a file for each variable that holds a key, as Kubernetes mounts a Secret.
const FOLDER: &str = "COLD_STORAGE_KEYS_FOLDER";
const AWS_KEY: &str = "AWS_ACCESS_KEY_ID";
const AWS_SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const AWS_TOKEN: &str = "AWS_SESSION_TOKEN";
const AZURE_KEY: &str = "AZURE_STORAGE_ACCOUNT_KEY";
const AZURE_TOKEN: &str = "AZURE_STORAGE_SAS_TOKEN";
const GOOGLE_KEY: &str = "GOOGLE_SERVICE_ACCOUNT_KEY";

type Provider<C> = Arc<dyn CredentialProvider<Credential = C>>;
type Read<C, const N: usize> = Box<dyn Fn(&[String; N]) -> Result<Provider<C>> + Send + Sync>;

/// The files of one key. If there are several, a missing one counts as empty.
#[derive(derive_more::Debug)]
#[debug("KeyFiles({paths:?})")]
struct KeyFiles<C, const N: usize> {
    paths: [PathBuf; N],
    read: Read<C, N>,
    last: Mutex<Option<([String; N], Provider<C>)>>,
}

impl<C: 'static, const N: usize> KeyFiles<C, N> {
    /// Reads the files immediately, and fails unless they contain a valid key.
    fn open(paths: [PathBuf; N], read: Read<C, N>) -> Result<Provider<C>>
    where
        C: Send + Sync,
    {
        let files = Self { paths, read, last: Mutex::default() };
        files.provider()?;
        Ok(Arc::new(files))
    }

    fn texts(&self) -> Result<[String; N]> {
        let mut texts = [const { String::new() }; N];
        for (text, path) in texts.iter_mut().zip(&self.paths) {
            // Google's keys have several lines.
            match aeterna_common::text::read(path) {
                Err(error) if N > 1 && error.kind() == io::ErrorKind::NotFound => {}
                read => read.map_err(|error| unreadable(path, &error))?.trim().clone_into(text),
            }
        }
        Ok(texts)
    }

    fn provider(&self) -> Result<Provider<C>> {
        let texts = self.texts();
        let mut last = self.last.lock();
        if let (Some((known, provider)), Ok(texts)) = (&*last, &texts)
            && known == texts
        {
            return Ok(Arc::clone(provider));
        }
        // The folder may have been swapped between two files, which would pair an old key with a new secret.
        let texts = self.texts()?;
        let provider = (self.read)(&texts)?;
        *last = Some((texts, Arc::clone(&provider)));
        Ok(provider)
    }
}

#[async_trait]
impl<C: Send + Sync + 'static, const N: usize> CredentialProvider for KeyFiles<C, N> {
    type Credential = C;

    async fn get_credential(&self) -> Result<Arc<C>> {
        self.provider()?.get_credential().await
    }
}

fn invalid(reason: String) -> Error {
    Error::Generic { store: "key file", source: reason.into() }
}

fn unreadable(path: &Path, error: &io::Error) -> Error {
    invalid(format!("cannot read {}: {error}", path.display()))
}

fn fixed<C: std::fmt::Debug + Send + Sync + 'static>(key: C) -> Provider<C> {
    Arc::new(StaticCredentialProvider::new(key))
}

/// Returns the paths of these files in the folder of keys; `None` if there is no such folder, or it has none of them.
fn in_folder<const N: usize>(
    variable: impl Fn(&str) -> Option<String>,
    names: [&str; N],
) -> Result<Option<[PathBuf; N]>> {
    let Some(folder) = variable(FOLDER).map(PathBuf::from) else { return Ok(None) };
    std::fs::read_dir(&folder).map_err(|error| {
        invalid(format!("cannot read {} ({FOLDER}): {error}", folder.display()))
    })?;
    let paths = names.map(|name| folder.join(name));
    Ok(paths.iter().any(|path| path.exists()).then_some(paths))
}

/// Returns the path of a service account's key in the folder of keys.
pub(super) fn google_in_folder(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<PathBuf>> {
    Ok(in_folder(variable, [GOOGLE_KEY])?.map(|[path]| path))
}

pub(super) fn google(
    builder: &GoogleCloudStorageBuilder,
) -> Result<Option<Provider<GcpCredential>>> {
    let named = [GoogleConfigKey::ServiceAccount, GoogleConfigKey::ApplicationCredentials];
    let Some(path) = named.iter().find_map(|key| builder.get_config_value(key)) else {
        return Ok(None);
    };
    let builder = builder.clone();
    let read = move |_: &[String; 1]| Ok(Arc::clone(builder.clone().build()?.credentials()));
    KeyFiles::open([PathBuf::from(path)], Box::new(read)).map(Some)
}

/// Returns credentials from the folder of keys.
pub(super) fn azure(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Provider<AzureCredential>>> {
    let Some(paths) = in_folder(variable, [AZURE_KEY, AZURE_TOKEN])? else { return Ok(None) };
    let read = |[key, token]: &[String; 2]| {
        // The errors of `object_store` may quote parts of a key.
        let credential = match (key.is_empty(), token.is_empty()) {
            (false, _) => AzureAccessKey::try_new(key).ok().map(AzureCredential::AccessKey),
            (true, false) => split_sas(token).ok().map(AzureCredential::SASToken),
            (true, true) => None,
        };
        let reason = || invalid(format!("{FOLDER} has no valid {AZURE_KEY} or {AZURE_TOKEN}"));
        credential.map(fixed).ok_or_else(reason)
    };
    KeyFiles::open(paths, Box::new(read)).map(Some)
}

/// Returns credentials from the folder of keys, or else from `AWS_SHARED_CREDENTIALS_FILE` unless `AWS_ACCESS_KEY_ID` is
/// set.
pub(super) fn aws(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Provider<AwsCredential>>> {
    let get = |name: &str| variable(name).filter(|value| !value.is_empty());
    if let Some(paths) = in_folder(get, [AWS_KEY, AWS_SECRET, AWS_TOKEN])? {
        return KeyFiles::open(paths, Box::new(aws_key_in_folder)).map(Some);
    }
    let Some(path) = get("AWS_SHARED_CREDENTIALS_FILE") else { return Ok(None) };
    if get(AWS_KEY).is_some() {
        return Ok(None);
    }
    let profile = get("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
    let read = move |[text]: &[String; 1]| {
        aws_key(text, &profile).map(fixed).ok_or_else(|| {
            invalid(format!(
                "AWS_SHARED_CREDENTIALS_FILE has no aws_access_key_id and aws_secret_access_key in [{profile}]"
            ))
        })
    };
    KeyFiles::open([PathBuf::from(path)], Box::new(read)).map(Some)
}

fn aws_key_in_folder([key, secret, token]: &[String; 3]) -> Result<Provider<AwsCredential>> {
    if key.is_empty() || secret.is_empty() {
        return Err(invalid(format!("{FOLDER} must have both {AWS_KEY} and {AWS_SECRET}")));
    }
    let token = (!token.is_empty()).then(|| token.clone());
    Ok(fixed(AwsCredential { key_id: key.clone(), secret_key: secret.clone(), token }))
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

    #[tokio::test]
    async fn a_folder_has_a_file_for_each_variable() {
        let folder = tempfile::tempdir().unwrap();
        let write =
            |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        let named = folder.path().to_str().unwrap();
        let variable = |name: &str| (name == FOLDER).then(|| named.to_owned());
        write("AWS_REGION", "us-east-1");
        assert!(aws(variable).unwrap().is_none() && azure(variable).unwrap().is_none());
        assert_eq!(google_in_folder(variable).unwrap(), None);
        assert!(azure(|_| Some(format!("{named}/missing"))).is_err());

        write(AWS_KEY, "id\n");
        assert!(aws(variable).unwrap_err().to_string().contains(AWS_SECRET));
        write(AWS_SECRET, "first");
        let provider = aws(variable).unwrap().unwrap();
        assert_eq!(provider.get_credential().await.unwrap().token, None);
        write(AWS_TOKEN, "session");
        let key = provider.get_credential().await.unwrap();
        assert_eq!((key.key_id.as_str(), key.token.as_deref()), ("id", Some("session")));

        write(AZURE_TOKEN, "sig=first");
        let provider = azure(variable).unwrap().unwrap();
        let token = AzureCredential::SASToken(vec![("sig".to_owned(), "first".to_owned())]);
        assert_eq!(*provider.get_credential().await.unwrap(), token);
        write(AZURE_KEY, "a2V5\n");
        let key = AzureCredential::AccessKey(AzureAccessKey::try_new("a2V5").unwrap());
        assert_eq!(*provider.get_credential().await.unwrap(), key);

        write(GOOGLE_KEY, "{}");
        assert_eq!(google_in_folder(variable).unwrap(), Some(folder.path().join(GOOGLE_KEY)));
    }
}
