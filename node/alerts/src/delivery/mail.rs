//! Sends messages by SMTP, as plain text.

use std::net::IpAddr;

use aeterna_node_api::summary::{Summary, one_line};
use aeterna_node_service::config::{Config, SmtpSecurity};
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, SinglePart};
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
use lettre::{Address, AsyncSmtpTransport, AsyncTransport, Tokio1Executor};

use super::{Message, SendError};

type Transport = AsyncSmtpTransport<Tokio1Executor>;

/// SMTP reply codes for missing or refused authentication, which an operator can fix.
const SIGN_IN_CODES: [u16; 3] = [530, 534, 535];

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
    sender(config)?;
    transport(config).map(drop)
}

fn sender(config: &Config) -> Result<Mailbox, String> {
    let from = config.smtp_from.0.as_deref().and_then(|from| from.parse().ok());
    from.ok_or_else(|| {
        "`smtp.host` needs an address in `smtp.from`, such as `Aeterna <search@example.com>`"
            .to_owned()
    })
}

/// Reads the password and the certificates each time, so that replaced files are used at once.
fn transport(config: &Config) -> Result<Transport, String> {
    let host = config.smtp_host.0.as_deref().unwrap_or_default();
    let tls = match config.smtp_security {
        SmtpSecurity::StartTls => Tls::Required(tls_parameters(config, host)?),
        SmtpSecurity::Tls => Tls::Wrapper(tls_parameters(config, host)?),
        SmtpSecurity::None => Tls::None,
    };
    let usual_port = match config.smtp_security {
        SmtpSecurity::StartTls => 587,
        SmtpSecurity::Tls => 465,
        SmtpSecurity::None => 25,
    };
    let port = u16::try_from(config.smtp_port).ok().filter(|port| *port > 0);
    let mut builder = Transport::builder_dangerous(host).port(port.unwrap_or(usual_port)).tls(tls);
    if let Some(user) = &config.smtp_user.0 {
        let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        if config.smtp_security == SmtpSecurity::None && !is_local {
            return Err("`smtp.user` needs `smtp.security` starttls or tls, so that the password is encrypted".to_owned());
        }
        builder = builder.credentials(Credentials::new(user.clone(), password(config)?));
    }
    Ok(builder.build())
}

fn password(config: &Config) -> Result<String, String> {
    match (&config.smtp_password_file.0, config.smtp_password.reveal()) {
        (Some(path), _) => std::fs::read_to_string(path)
            .map(|text| text.trim().to_owned())
            .map_err(|error| format!("cannot read `smtp.password_file`: {error}")),
        (None, Some(password)) => Ok(password.to_owned()),
        (None, None) => Err("`smtp.user` needs `smtp.password` or `smtp.password_file`".to_owned()),
    }
}

fn tls_parameters(config: &Config, host: &str) -> Result<TlsParameters, String> {
    let mut builder = TlsParameters::builder(host.to_owned());
    if let Some(path) = &config.smtp_ca_certificate.0 {
        let failed = |reason: String| format!("cannot read `smtp.ca_certificate`: {reason}");
        let pem = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
        let certificate = Certificate::from_pem(&pem).map_err(|error| failed(error.to_string()))?;
        builder = builder.add_root_certificate(certificate);
    }
    builder.build_rustls().map_err(|error| format!("cannot set up TLS for `smtp.host`: {error}"))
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

pub(super) async fn send(config: &Config, to: Address, message: &Message) -> Result<(), SendError> {
    let from = sender(config).map_err(SendError::Temporary)?;
    let mail = compose(from, to, message).map_err(SendError::Permanent)?;
    let config = config.clone();
    let transport = tokio::task::spawn_blocking(move || transport(&config)).await;
    let transport = transport.unwrap_or_else(|error| Err(error.to_string()));
    let sent = transport.map_err(SendError::Temporary)?.send(mail).await;
    sent.map(drop).map_err(|error| {
        let text = one_line(&format!("the mail server did not accept the message: {error}"));
        let is_of_sign_in = error.status().is_some_and(|code| SIGN_IN_CODES.contains(&code.into()));
        match error.is_permanent() && !is_of_sign_in {
            true => SendError::Permanent(text),
            false => SendError::Temporary(text),
        }
    })
}
