//! Secrets in AWS Secrets Manager. Region, credentials and endpoint are configured as for the AWS CLI.

use std::time::Duration;

use aws_config::BehaviorVersion;
use aws_config::timeout::TimeoutConfig;
use aws_sdk_secretsmanager::Client;
use aws_sdk_secretsmanager::error::{DisplayErrorContext, ProvideErrorMetadata};
use serde_json::{Map, Value};
use tokio::sync::OnceCell;

use crate::token::Secret;

/// Time limit of a request, including all its retries.
const DEADLINE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct SecretsManager(OnceCell<Client>);

impl SecretsManager {
    /// Reads a secret, or one field of it if it is a JSON object.
    pub(super) async fn read(&self, name: &str, field: Option<&str>) -> Result<Secret, String> {
        let client = self.0.get_or_init(client).await;
        let answer =
            client.get_secret_value().secret_id(name).send().await.map_err(|error| {
                match (error.code(), error.message()) {
                    (Some(code), message) => format!("{code}: {}", message.unwrap_or_default()),
                    _ => DisplayErrorContext(&error).to_string().chars().take(300).collect(),
                }
            })?;
        let text = answer.secret_string().ok_or("it is binary; expected text")?;
        let object = serde_json::from_str::<Map<String, Value>>(text).ok();
        match (field, object) {
            (None, None) => Ok(Secret::new(text)),
            (None, Some(_)) => Err("it is a JSON object; name its field with --field".to_owned()),
            (Some(field), Some(object)) => super::field_of(&object, field),
            (Some(field), None) => {
                Err(format!("it is not a JSON object, which the field {field:?} needs"))
            }
        }
    }
}

async fn client() -> Client {
    let timeouts = TimeoutConfig::builder().operation_timeout(DEADLINE).build();
    let config = aws_config::defaults(BehaviorVersion::latest()).timeout_config(timeouts).load();
    Client::new(&config.await)
}
