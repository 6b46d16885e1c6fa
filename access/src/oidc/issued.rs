//! The time at which the provider issued a token, which orders a person's sign-ins.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use time::{Duration, OffsetDateTime};

/// A time further in the future is ignored, as it would outrank all sign-ins until then.
const MAX_AHEAD: Duration = Duration::HOUR;

/// Returns a token's `iat`, or the current second if it has none that is plausible. This does not verify the token.
pub fn issued_at(token: &str) -> OffsetDateTime {
    let now = OffsetDateTime::now_utc().truncate_to_second();
    claimed(token).filter(|at| *at <= now + MAX_AHEAD).unwrap_or(now)
}

fn claimed(token: &str) -> Option<OffsetDateTime> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    OffsetDateTime::from_unix_timestamp(claims.get("iat")?.as_f64()? as i64).ok()
}
