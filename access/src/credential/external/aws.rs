//! Secrets in AWS Secrets Manager. Region, credentials and endpoint are configured as for the AWS CLI.

use std::time::Duration;

use aws_config::BehaviorVersion;
use aws_config::timeout::TimeoutConfig;
use aws_sdk_secretsmanager::Client;
use aws_sdk_secretsmanager::error::{DisplayErrorContext, ProvideErrorMetadata};
use serde_json::{Map, Value};
use tokio::sync::OnceCell;

use super::Failure;
use crate::token::Secret;

/// Time limit of a request, including all its retries.
const DEADLINE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct SecretsManager(OnceCell<Client>);

impl SecretsManager {
    /// Reads a secret, or one field of it if it is a JSON object.
    pub(super) async fn read(&self, name: &str, field: Option<&str>) -> Result<Secret, Failure> {
        let client = self.0.get_or_init(client).await;
        let answer = client.get_secret_value().secret_id(name).send().await.map_err(|error| {
            let reason = match (error.code(), error.message()) {
                (Some(code), message) => format!("{code}: {}", message.unwrap_or_default()),
                _ => DisplayErrorContext(&error).to_string().chars().take(300).collect(),
            };
            let status = error.raw_response().map(|response| response.status().as_u16());
            let is_throttled = error.code() == Some("ThrottlingException");
            Failure { reason, is_outage: is_throttled || status.is_none_or(super::is_outage) }
        })?;
        let text =
            answer.secret_string().ok_or_else(|| "it is binary; expected text".to_owned())?;
        let object = serde_json::from_str::<Map<String, Value>>(text).ok();
        let secret = match (field, object) {
            (None, None) => Ok(Secret::new(text)),
            (None, Some(_)) => Err("it is a JSON object; name its field with --field".to_owned()),
            (Some(field), Some(object)) => super::field_of(&object, field),
            (Some(field), None) => {
                Err(format!("it is not a JSON object, which the field {field:?} needs"))
            }
        };
        Ok(secret?)
    }
}

async fn client() -> Client {
    let timeouts = TimeoutConfig::builder().operation_timeout(DEADLINE).build();
    let config = aws_config::defaults(BehaviorVersion::latest()).timeout_config(timeouts).load();
    Client::new(&config.await)
}
