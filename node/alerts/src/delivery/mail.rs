//! Sends messages by SMTP, as plain text.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::credential::ClientGrant;
use aeterna_access::network::is_loopback;
use aeterna_access::token::Secret;
use aeterna_access::trusted;
use aeterna_node_api::summary::{Summary, one_line};
use aeterna_node_config::{Config, SmtpSecurity};
use lettre::Address;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, SinglePart};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::AsyncSmtpConnection;
use lettre::transport::smtp::extension::ClientId;
use tokio::time::timeout;
use url::Url;

use super::smtp::{self, Encryption, Server};
use super::{Message, SEND_TIMEOUT, SendError};

/// Time in which a mail server must accept a message (RFC 5321, section 4.5.3.2.6). A client that gives up earlier
/// sends duplicates.
pub(super) const ACCEPT_TIMEOUT: Duration = Duration::from_secs(600);
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
const EXCHANGE_SCOPE: &str = "https://outlook.office365.com/.default";

enum SignIn {
    Password { user: String, password: Secret },
    OAuth { user: String, endpoint: Url, client: String, secret: Secret },
}

/// Checks at the start that the settings for e-mail are complete.
pub fn check_settings(config: &Config) -> Result<(), String> {
    if config.smtp_host.0.is_none() {
        return Ok(());
    }
    if config.alerts_mail_domains.is_empty() {
        return Err(
            "`smtp.host` needs `alerts.mail_domains`, the domains that may get e-mail".to_owned()
        );
    }
    settings(config).map(drop)
}

fn sender(config: &Config) -> Result<Mailbox, String> {
    let from = config.smtp_from.0.as_deref().and_then(|from| from.parse().ok());
    from.ok_or_else(|| {
        "`smtp.host` needs an address in `smtp.from`, such as `Aeterna <search@example.com>`"
            .to_owned()
    })
}

/// Reads the password and the certificates each time, so that replaced files are used at once.
fn settings(config: &Config) -> Result<(Server, Option<SignIn>), String> {
    let name = client_name(ClientId::default(), sender(config)?.email.domain());
    let tls = || {
        let file = config.smtp_ca_certificate.0.as_deref().map(Path::new);
        let tls = trusted::client_config_with(file).map(Arc::new);
        tls.map_err(|reason| format!("cannot read `smtp.ca_certificate`: {reason}"))
    };
    let (encryption, usual_port) = match config.smtp_security {
        SmtpSecurity::StartTls => (Encryption::StartTls(tls()?), 587),
        SmtpSecurity::Tls => (Encryption::Tls(tls()?), 465),
        SmtpSecurity::None => (Encryption::None, 25),
    };
    let port = u16::try_from(config.smtp_port).ok().filter(|port| *port > 0).unwrap_or(usual_port);
    let host = config.smtp_host.0.clone().unwrap_or_default();
    let sign_in = sign_in(config, &host)?;
    Ok((Server { host, port, encryption, name }, sign_in))
}

/// Returns the name for the greeting. Relays refuse one that is no qualified domain name, as in most containers.
fn client_name(of_machine: ClientId, sender_domain: &str) -> ClientId {
    match &of_machine {
        ClientId::Domain(name) if name.contains('.') && !name.starts_with("localhost") => {
            of_machine
        }
        _ => ClientId::Domain(sender_domain.to_owned()),
    }
}

fn sign_in(config: &Config, host: &str) -> Result<Option<SignIn>, String> {
    let oauth = (&config.smtp_oauth_token_url.0, &config.smtp_oauth_client_id.0);
    let Some(user) = config.smtp_user.0.clone() else {
        return match oauth {
            (None, None) => Ok(None),
            _ => Err("OAuth needs the mailbox's address in `smtp.user`".to_owned()),
        };
    };
    let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    if config.smtp_security == SmtpSecurity::None && !is_local {
        return Err(
            "`smtp.user` needs `smtp.security` starttls or tls, so that the password is encrypted"
                .to_owned(),
        );
    }
    let secret = password(config)?;
    match oauth {
        (None, None) => Ok(Some(SignIn::Password { user, password: secret })),
        (Some(url), Some(client)) => {
            let endpoint = Url::parse(url).ok();
            let endpoint = endpoint.filter(|url| url.scheme() == "https" || is_loopback(url));
            let endpoint = endpoint.ok_or("`smtp.oauth_token_url` must begin with https://")?;
            Ok(Some(SignIn::OAuth { user, endpoint, client: client.clone(), secret }))
        }
        _ => {
            Err("set both `smtp.oauth_token_url` and `smtp.oauth_client_id`, or neither".to_owned())
        }
    }
}

fn password(config: &Config) -> Result<Secret, String> {
    match (&config.smtp_password_file.0, config.smtp_password.reveal()) {
        (Some(path), _) => aeterna_common::text::read_secret(path)
            .map(Secret::new)
            .map_err(|error| format!("cannot read `smtp.password_file`: {error}")),
        (None, Some(password)) => Ok(Secret::new(password)),
        (None, None) => Err("`smtp.user` needs `smtp.password` or `smtp.password_file`".to_owned()),
    }
}

fn compose(from: Mailbox, to: Address, message: &Message) -> Result<lettre::Message, String> {
    let Message { id, alert, event, page } = message;
    let summary = Summary::new(event, usize::MAX);
    let body = format!(
        "{}\nQuery: {}\n\n{}-- \n{} created this alert, and can pause or remove it:\n{page}\n",
        summary.headline,
        one_line(&alert.query),
        summary.text(),
        one_line(&alert.owner),
    );
    // RFC 3834: keeps vacation responders from answering.
    let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
    lettre::Message::builder()
        .message_id(Some(format!("<{id}@{}>", from.email.domain())))
        .from(from)
        .to(Mailbox::new(None, to))
        .subject(format!("[Aeterna] {}", summary.title(&alert.name)))
        .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
        .singlepart(SinglePart::builder().header(ContentType::TEXT_PLAIN).body(body))
        .map_err(|error| format!("cannot compose the e-mail: {error}"))
}

pub(super) async fn send(
    config: &Config,
    grant: &ClientGrant,
    to: Address,
    message: &Message,
) -> Result<(), SendError> {
    let from = sender(config).map_err(SendError::Temporary)?;
    let mail = compose(from, to, message).map_err(SendError::Permanent)?;
    let connected = timeout(SEND_TIMEOUT, connect(config, grant)).await;
    let mut connection = connected.map_err(|_| SendError::silent(SEND_TIMEOUT))??;
    connection.send(mail.envelope(), &mail.formatted()).await.map_err(smtp::refusal)?;
    // The server has accepted the message, so an error no longer matters.
    let _ = timeout(QUIT_TIMEOUT, connection.quit()).await;
    Ok(())
}

async fn connect(config: &Config, grant: &ClientGrant) -> Result<AsyncSmtpConnection, SendError> {
    let owned = config.clone();
    let read = tokio::task::spawn_blocking(move || settings(&owned)).await;
    let read = read.unwrap_or_else(|error| Err(error.to_string()));
    let (server, sign_in) = read.map_err(SendError::Temporary)?;
    let (mechanisms, user, secret) = match sign_in {
        None => return server.connect().await,
        Some(SignIn::Password { user, password }) => (DEFAULT_MECHANISMS, user, password),
        Some(SignIn::OAuth { user, endpoint, client, secret }) => {
            let scope = config.smtp_oauth_scope.0.as_deref().unwrap_or(EXCHANGE_SCOPE);
            let token = grant.token(&endpoint, &client, &secret, scope).await.map_err(|why| {
                SendError::Temporary(format!("`smtp.oauth_token_url` gave no token: {why}"))
            })?;
            (&[Mechanism::Xoauth2][..], user, token)
        }
    };
    let mut connection = server.connect().await?;
    let credentials = Credentials::new(user, secret.expose().to_owned());
    smtp::sign_in(&mut connection, mechanisms, credentials)
        .await
        .inspect_err(|_| grant.forget())?;
    Ok(connection)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_greeting_is_a_qualified_domain_name() {
        let name = |machine: &str| client_name(ClientId::Domain(machine.to_owned()), "example.com");
        assert_eq!(name("search.example.org").to_string(), "search.example.org");
        assert_eq!(name("aeterna-0").to_string(), "example.com");
        assert_eq!(name("localhost.localdomain").to_string(), "example.com");
    }
}
