//! Tests of access control in the catalog, on SQLite and PostgreSQL. Tokens and policies are here;
//! the audit log, requests for repositories and sessions are in submodules.

mod audit;
mod copy;
mod owners;
mod requests;
mod sessions;

use std::collections::{BTreeMap, BTreeSet};

use aeterna_access::Scope;
use aeterna_access::token::TokenRecord;
use aeterna_repo::DatabaseUrl;
use aeterna_repo::catalog::{Catalog, CatalogError, TokenFilter};
use sqlx::{Connection, Executor, SqliteConnection};
use time::{Duration, OffsetDateTime};
use tokio::task::JoinSet;
use uuid::Uuid;

use crate::catalog::{Databases, connect};

async fn change(url: &DatabaseUrl, statement: &'static str) {
    let changed = if url.expose().starts_with("sqlite:") {
        let mut connection = SqliteConnection::connect(url.expose()).await.unwrap();
        connection.execute(statement).await.unwrap().rows_affected()
    } else {
        let mut connection = connect(url).await;
        connection.execute(statement).await.unwrap().rows_affected()
    };
    assert_ne!(changed, 0, "{statement}");
}

/// Opens two catalogs on each database, as two nodes would.
async fn pairs(databases: &Databases) -> Vec<[Catalog; 2]> {
    databases.open().await.into_iter().zip(databases.open().await).map(Into::into).collect()
}

fn at(seconds: i64) -> OffsetDateTime {
    OffsetDateTime::from_unix_timestamp(1_800_000_000 + seconds).unwrap()
}

fn token(tenant: &str, principal: &str) -> TokenRecord {
    TokenRecord {
        id: Uuid::now_v7(),
        tenant: tenant.to_owned(),
        principal: principal.to_owned(),
        description: "for \"tests\"".to_owned(),
        roles: BTreeSet::from(["developer".to_owned(), "lead".to_owned()]),
        groups: BTreeSet::new(),
        scopes: Some(BTreeSet::from([Scope::Search, Scope::Repositories])),
        grant: None,
        hash: std::array::from_fn(|at| u8::try_from(at).unwrap()),
        created_at: at(0),
        created_by: "admin".to_owned(),
        expires_at: Some(at(3600)),
        last_used_at: None,
        revoked_at: None,
    }
}

#[tokio::test]
async fn a_token_is_read_back_as_it_was_inserted() {
    for catalog in Databases::new().await.open().await {
        let restricted = token("a", "ann");
        let unrestricted = TokenRecord { scopes: None, expires_at: None, ..token("a", "ann") };
        let powerless = TokenRecord { scopes: Some(BTreeSet::new()), ..token("a", "ann") };
        for token in [restricted, unrestricted, powerless] {
            catalog.insert_token(&token, None).await.unwrap();
            assert_eq!(catalog.token(token.id).await.unwrap(), Some(token));
        }
        assert_eq!(catalog.token(Uuid::nil()).await.unwrap(), None);
        let refused = TokenRecord { description: "a\0b".to_owned(), ..token("a", "ann") };
        let error = catalog.insert_token(&refused, None).await.unwrap_err();
        assert_eq!(error.code(), "invalid-text", "{error}");
    }
}

#[tokio::test]
async fn tokens_are_listed_by_tenant_and_principal_in_pages() {
    for catalog in Databases::new().await.open().await {
        for (tenant, principal) in
            [("a", "ann"), ("a", "bob"), ("a", "ann"), ("b", "ann"), ("a", "ann")]
        {
            catalog.insert_token(&token(tenant, principal), None).await.unwrap();
        }
        let list = async |principal: Option<&str>, after: Option<Uuid>| {
            let principal = principal.map(str::to_owned);
            let filter = TokenFilter { tenant: "a".to_owned(), principal, after, limit: 2 };
            catalog.tokens(&filter).await.unwrap()
        };
        let first = list(Some("ann"), None).await;
        let second = list(Some("ann"), Some(first[1].id)).await;
        assert_eq!((first.len(), second.len()), (2, 1));
        assert!(first[0].id > first[1].id && first[1].id > second[0].id, "the newest first");
        assert!(first.iter().chain(&second).all(|token| token.principal == "ann"));
        assert_eq!(list(None, Some(first[1].id)).await.len(), 2);
        assert!(list(Some(""), None).await.is_empty(), "nobody is not everybody");
    }
}

#[tokio::test]
async fn a_token_is_revoked_once_and_by_its_tenant() {
    let databases = Databases::new().await;
    for (catalog, url) in databases.open().await.into_iter().zip(&databases.urls) {
        let token = token("a", "ann");
        catalog.insert_token(&token, None).await.unwrap();
        assert_eq!(catalog.revoke_token("b", token.id).await.unwrap(), None);
        assert_eq!(catalog.token(token.id).await.unwrap(), Some(token.clone()));
        let revoked = catalog.revoke_token("a", token.id).await.unwrap().unwrap();
        assert!(revoked.revoked_at.is_some());
        change(url, "UPDATE codesearch_tokens SET revoked_at = 7").await;
        let again = catalog.revoke_token("a", token.id).await.unwrap().unwrap();
        assert_eq!(again.revoked_at.unwrap().unix_timestamp_nanos(), 7_000_000);
        assert_eq!(catalog.token(token.id).await.unwrap(), Some(again));
    }
}

#[tokio::test]
async fn the_use_of_a_token_is_noted_once_a_minute() {
    for catalog in Databases::new().await.open().await {
        let unused = token("a", "ann");
        catalog.insert_token(&unused, None).await.unwrap();
        let last_use = async || catalog.token(unused.id).await.unwrap().unwrap().last_used_at;
        assert!(catalog.note_token_use(&unused, at(61)).await.unwrap());
        assert_eq!(last_use().await, Some(at(60)));
        // One node read the token before this use, and the other node afterwards.
        assert!(!catalog.note_token_use(&unused, at(119)).await.unwrap());
        let used = TokenRecord { last_used_at: Some(at(60)), ..unused.clone() };
        assert!(!catalog.note_token_use(&used, at(119)).await.unwrap());
        assert!(!catalog.note_token_use(&unused, at(59)).await.unwrap(), "a slow clock");
        assert!(catalog.note_token_use(&used, at(120)).await.unwrap());
        assert_eq!(last_use().await, Some(at(120)));
        // The clock was a day ahead.
        let wrong = at(120) + Duration::DAY;
        assert!(catalog.note_token_use(&used, wrong).await.unwrap());
        let used = TokenRecord { last_used_at: Some(wrong), ..used };
        assert!(catalog.note_token_use(&used, at(180)).await.unwrap());
        assert_eq!(last_use().await, Some(at(180)));
    }
}

fn documents(text: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("main".to_owned(), text.to_owned()), ("\"other\"".to_owned(), String::new())])
}

#[tokio::test]
async fn versions_of_policies_stay_and_are_listed_in_pages() {
    for catalog in Databases::new().await.open().await {
        assert_eq!(catalog.newest_policy_version().await.unwrap(), 0);
        assert_eq!(catalog.policies(None).await.unwrap(), None);
        for version in 0..3 {
            let text = format!("permit (principal, action, resource); // \\ {version}");
            let stored = catalog.replace_policies(version, &documents(&text), "ann", &text).await;
            assert_eq!(stored.unwrap(), version + 1);
        }
        assert_eq!(catalog.newest_policy_version().await.unwrap(), 3);
        let newest = catalog.policies(None).await.unwrap().unwrap();
        assert_eq!((newest.version.version, newest.version.created_by.as_str()), (3, "ann"));
        assert_eq!(newest.documents, documents(&newest.version.comment));
        let first = catalog.policies(Some(1)).await.unwrap().unwrap();
        assert!(first.documents["main"].ends_with("\\ 0"), "{first:?}");
        assert_eq!(catalog.policies(Some(4)).await.unwrap(), None);
        let page = catalog.policy_versions(None, 2).await.unwrap();
        assert_eq!(page[0], newest.version);
        assert_eq!(page[1].version, 2);
        let page = catalog.policy_versions(Some(2), 2).await.unwrap();
        assert_eq!(page, [first.version]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn administrators_do_not_overwrite_each_others_policies() {
    let databases = Databases::new().await;
    for nodes in pairs(&databases).await {
        for expected in 0..5 {
            let mut replacing = JoinSet::new();
            for number in 0..6 {
                let node = nodes[number % 2].clone();
                replacing.spawn(async move {
                    let text = number.to_string();
                    let done = node.replace_policies(expected, &documents(&text), &text, "").await;
                    done.map(|version| (version, text))
                });
            }
            let (stored, refused): (Vec<_>, Vec<_>) =
                replacing.join_all().await.into_iter().partition(Result::is_ok);
            let stored: Vec<_> = stored.into_iter().map(Result::unwrap).collect();
            assert_eq!(stored.len(), 1, "{stored:?} {refused:?}");
            let (version, text) = &stored[0];
            assert_eq!(*version, expected + 1);
            for error in refused.into_iter().map(Result::unwrap_err) {
                let conflict = CatalogError::PolicyConflict { expected, newest: *version };
                assert_eq!(error.to_string(), conflict.to_string());
            }
            let newest = nodes[0].policies(None).await.unwrap().unwrap();
            assert_eq!(newest.documents, documents(text));
        }
        let ahead = nodes[0].replace_policies(9, &documents(""), "ann", "").await.unwrap_err();
        assert_eq!(ahead.code(), "policy-conflict");
    }
}
