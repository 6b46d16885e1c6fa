//! Webhooks in a forge's API. All forges list them below a path, as entries with a URL and an id.

use reqwest::Method;
use serde_json::Value;
use url::Url;

use super::error::ForgeError;
use super::http::Http;

/// Requests the largest page size, with the parameter name of each forge.
const PAGE: [(&str, &str); 3] = [("per_page", "100"), ("limit", "50"), ("pagelen", "100")];

/// Returns the id of the webhook for a URL. The outer `None` means that the list does not exist or the credential may
/// not read it.
async fn find(
    http: &Http,
    place: &[&str],
    url: &Url,
) -> Result<Option<Option<String>>, ForgeError> {
    let all: Vec<Value> = match http.all(place, &PAGE).await {
        Ok(Some(found)) => found,
        Ok(None) | Err(ForgeError::SignIn { .. }) => return Ok(None),
        Err(error) => return Err(error),
    };
    let is_it = |hook: &&Value| {
        let target = hook.get("url").filter(|target| *target == url.as_str());
        target.or_else(|| hook.pointer("/config/url")).and_then(Value::as_str) == Some(url.as_str())
    };
    let id = all.iter().find(is_it).and_then(|hook| hook.get("id").or_else(|| hook.get("uuid")));
    Ok(Some(id.map(|id| id.as_str().map_or_else(|| id.to_string(), str::to_owned))))
}

/// Adds a webhook for a URL unless one exists. Returns whether the webhook exists afterwards.
pub(crate) async fn add(
    http: &Http,
    place: &[&str],
    url: &Url,
    new: &Value,
) -> Result<bool, ForgeError> {
    match find(http, place, url).await? {
        None => Ok(false),
        Some(Some(_)) => Ok(true),
        Some(None) => match http.send(Method::POST, place, Some(new)).await {
            Ok(added) => Ok(added.is_some()),
            Err(ForgeError::SignIn { .. } | ForgeError::Unexpected { .. }) => Ok(false),
            Err(error) => Err(error),
        },
    }
}

pub(crate) async fn remove(http: &Http, place: &[&str], url: &Url) -> Result<(), ForgeError> {
    if let Some(Some(id)) = find(http, place, url).await? {
        http.send(Method::DELETE, &[place, &[&id]].concat(), None).await?;
    }
    Ok(())
}
