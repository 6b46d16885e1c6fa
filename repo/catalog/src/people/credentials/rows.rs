//! Reads the rows of the copy from PostgreSQL: all of them in pages, or those that the log names.

use aeterna_access::token::{Origin, TokenRecord};
use uuid::Uuid;

use crate::database::sql::{Decoded, Row, Sql, Transaction, row};
use crate::people::tokens::token_columns;
use crate::{Catalog, CatalogError};

pub(super) const ACTION: &str = "copying tokens and sign-ins";
/// A page is parsed without a pause for other tasks.
const PAGE_ROWS: i64 = 500;

row! {
    /// A row of `codesearch_caller_changes`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) struct Position {
        pub(super) number: i64,
        pub(super) stamp: i64,
    }
}

row! {
    pub(super) struct Change {
        pub(super) number: i64,
        pub(super) stamp: i64,
        pub(super) token_id: Option<Uuid>,
        pub(super) session_hash: Option<String>,
        pub(super) tenant: Option<String>,
        pub(super) principal: Option<String>,
    }
}

pub(super) struct TokenRow {
    pub(super) id: Uuid,
    pub(super) token: Result<(TokenRecord, Option<Origin>), CatalogError>,
}

impl Decoded for TokenRow {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        Ok(Self { id: row.get("id")?, token: Decoded::decode(row) })
    }
}

row! {
    pub(super) struct SessionRow {
        pub(super) hash: String,
        pub(super) session: String,
        pub(super) own_grant: Option<String>,
    }
}

row! {
    pub(super) struct SignInRow {
        pub(super) tenant: String,
        pub(super) principal: String,
        pub(super) caller: String,
        pub(super) signed_in_at: i64,
        pub(super) issued_at: Option<i64>,
        pub(super) newest_grant: Option<String>,
    }
}

row! {
    pub(super) struct SignOutRow {
        pub(super) tenant: String,
        pub(super) principal: String,
        pub(super) signed_out_at: i64,
    }
}

#[derive(Default)]
pub(super) struct Rows {
    pub(super) tokens: Vec<TokenRow>,
    pub(super) sessions: Vec<SessionRow>,
    pub(super) sign_ins: Vec<SignInRow>,
    pub(super) sign_outs: Vec<SignOutRow>,
}

/// Leaves the provider's tokens out of a JSON column. They are most of its size, and the copy asks no provider.
macro_rules! without_tokens {
    ($column:literal) => {
        concat!("regexp_replace(", $column, r#", '"sealedGrant":"[^"\\]*"', '"sealedGrant":""')"#)
    };
}

macro_rules! tokens {
    ($rest:literal) => {
        concat!(
            "SELECT ",
            token_columns!(),
            " FROM codesearch_tokens WHERE revoked_at IS NULL AND (expires_at IS NULL OR expires_at > $now) AND ",
            $rest
        )
    };
}

macro_rules! sessions {
    ($rest:literal) => {
        concat!(
            "SELECT hash, ",
            without_tokens!("session"),
            " AS session, (SELECT ",
            without_tokens!("state"),
            " FROM codesearch_sign_in_grants WHERE id = hash) AS own_grant \
             FROM codesearch_sessions WHERE expires_at > $now AND ",
            $rest
        )
    };
}

macro_rules! sign_ins {
    ($rest:literal) => {
        concat!(
            "SELECT tenant, principal, caller, signed_in_at, issued_at, (SELECT ",
            without_tokens!("state"),
            " FROM codesearch_sign_in_grants g WHERE g.tenant = p.tenant AND g.principal = p.principal \
             ORDER BY created_at DESC, id LIMIT 1) AS newest_grant FROM codesearch_people p WHERE ",
            $rest
        )
    };
}

impl Catalog {
    pub(super) async fn newest_position(&self) -> Result<Position, CatalogError> {
        let sql =
            "SELECT number, stamp FROM codesearch_caller_changes ORDER BY number DESC LIMIT 1";
        self.one(ACTION, sql, &[]).await
    }

    /// Passes all rows to `take`. They are of no single moment, but each has the changes before the call.
    pub(super) async fn read_all_credentials(
        &self,
        take: &mut (dyn FnMut(Rows) + Send),
    ) -> Result<(), CatalogError> {
        let mut after = Some(Uuid::nil());
        while let Some(id) = after {
            let sql = self.timed(tokens!("id > $1 ORDER BY id LIMIT $2"));
            let tokens: Vec<TokenRow> = self.all(ACTION, sql, &[&id, &PAGE_ROWS]).await?;
            after = last_of_full_page(&tokens).map(|row| row.id);
            take(Rows { tokens, ..Rows::default() });
        }
        let mut after = Some(String::new());
        while let Some(hash) = after {
            let sql = self.timed(sessions!("hash > $1 ORDER BY hash LIMIT $2"));
            let sessions: Vec<SessionRow> = self.all(ACTION, sql, &[&hash, &PAGE_ROWS]).await?;
            after = last_of_full_page(&sessions).map(|row| row.hash.clone());
            take(Rows { sessions, ..Rows::default() });
        }
        let mut after = Some((String::new(), String::new()));
        while let Some((tenant, principal)) = after {
            let sql =
                sign_ins!("(tenant, principal) > ($1, $2) ORDER BY tenant, principal LIMIT $3");
            let sign_ins: Vec<SignInRow> =
                self.all(ACTION, sql, &[&tenant, &principal, &PAGE_ROWS]).await?;
            let last = last_of_full_page(&sign_ins);
            after = last.map(|row| (row.tenant.clone(), row.principal.clone()));
            take(Rows { sign_ins, ..Rows::default() });
        }
        let sql = "SELECT tenant, principal, signed_out_at FROM codesearch_sign_outs";
        take(Rows { sign_outs: self.all(ACTION, sql, &[]).await?, ..Rows::default() });
        Ok(())
    }

    /// Returns the changes after a position, with the rows that they have left. Returns `None` if the log no longer has
    /// the position.
    pub(super) async fn changed_credentials(
        &self,
        after: Position,
    ) -> Result<Option<(Vec<Change>, Rows)>, CatalogError> {
        let mut tx = self.begin_snapshot(ACTION).await?;
        let sql = "SELECT number, stamp, token_id, session_hash, tenant, principal \
             FROM codesearch_caller_changes WHERE number >= $1 ORDER BY number";
        let mut changes: Vec<Change> = tx.all(ACTION, sql, &[&after.number]).await?;
        if changes.first().map(Change::position) != Some(after) {
            tx.commit().await?;
            return Ok(None);
        }
        changes.remove(0);
        let rows = self.rows_of(&mut tx, &changes, after.number).await?;
        tx.commit().await?;
        Ok(Some((changes, rows)))
    }

    async fn rows_of(
        &self,
        tx: &mut Transaction<'_>,
        changes: &[Change],
        after: i64,
    ) -> Result<Rows, CatalogError> {
        let mut rows = Rows::default();
        if changes.iter().any(|change| change.token_id.is_some()) {
            let sql = self.timed(tokens!(
                "id = ANY(ARRAY(SELECT token_id FROM codesearch_caller_changes WHERE number > $1))"
            ));
            rows.tokens = tx.all(ACTION, sql, &[&after]).await?;
        }
        if changes.iter().any(|change| change.session_hash.is_some()) {
            let sql = self.timed(sessions!(
                "hash = ANY(ARRAY(SELECT session_hash FROM codesearch_caller_changes WHERE number > $1))"
            ));
            rows.sessions = tx.all(ACTION, sql, &[&after]).await?;
        }
        if changes.iter().any(|change| change.principal.is_some()) {
            let sql = sign_ins!(
                "(tenant, principal) IN (SELECT tenant, principal FROM codesearch_caller_changes WHERE number > $1)"
            );
            rows.sign_ins = tx.all(ACTION, sql, &[&after]).await?;
            let sql = "SELECT tenant, principal, signed_out_at FROM codesearch_sign_outs \
                 WHERE (tenant, principal) IN (SELECT tenant, principal FROM codesearch_caller_changes WHERE number > $1)";
            rows.sign_outs = tx.all(ACTION, sql, &[&after]).await?;
        }
        Ok(rows)
    }
}

impl Change {
    pub(super) fn position(&self) -> Position {
        Position { number: self.number, stamp: self.stamp }
    }
}

fn last_of_full_page<T>(page: &[T]) -> Option<&T> {
    page.get(PAGE_ROWS as usize - 1)
}
