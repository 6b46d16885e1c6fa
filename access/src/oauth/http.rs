//! Requests to a forge, and the refusals that any of them can get.

use reqwest::StatusCode;
use url::Url;

use super::{Grant, OAuthClient, OAuthError};
use crate::oidc::http::HttpResponse;

impl OAuthClient {
    pub(super) async fn get(&self, grant: &Grant, url: &Url) -> Result<HttpResponse, OAuthError> {
        let answer = checked(self.http.get_as(url, &grant.0.access_token.0).await?)?;
        match answer.status {
            StatusCode::UNAUTHORIZED => Err(OAuthError::Revoked),
            _ => Ok(answer),
        }
    }

    /// Posts a form to an OAuth endpoint, with the client's id.
    pub(super) async fn post(
        &self,
        url: &Url,
        form: &[(&str, &str)],
    ) -> Result<HttpResponse, OAuthError> {
        let mut form = form.to_vec();
        form.push(("client_id", self.client_id.as_str()));
        Ok(checked(self.http.post(url, None, &form).await?)?.unless_refused()?)
    }
}

fn checked(answer: HttpResponse) -> Result<HttpResponse, OAuthError> {
    let is_forbidden = answer.status == StatusCode::FORBIDDEN;
    // GitHub also uses status 403 for its rate limits, and names a secondary limit only in the message.
    if answer.status == StatusCode::TOO_MANY_REQUESTS
        || is_forbidden
            && (answer.header("x-ratelimit-remaining") == Some("0")
                || answer.header("retry-after").is_some()
                || answer.message().contains("rate limit"))
    {
        return Err(OAuthError::RateLimited { url: answer.url });
    }
    if is_forbidden && answer.message().contains("account was suspended") {
        return Err(OAuthError::AccountRefused(answer.message()));
    }
    Ok(answer)
}
