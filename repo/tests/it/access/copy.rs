//! Tests that a node's copy of the tokens and sign-ins says what the database says.

use aeterna_access::session::{Recheck, Refusal, StoredGrant, StoredSession};
use aeterna_access::token::{Origin, Ownership, TokenRecord};
use aeterna_access::{Actor, Memberships, SignInMethod};
use aeterna_repo::DatabaseUrl;
use aeterna_repo::catalog::{Catalog, CredentialKey, CredentialRecords};
use aeterna_testkit::Random;
use time::{Duration, OffsetDateTime};
use tokio::time::{sleep, timeout};

use super::{change, token};
use crate::catalog::postgres;

const PATIENCE: std::time::Duration = std::time::Duration::from_secs(120);
const NAMES: [&str; 4] = ["ann", "Ann", "bob", "änn\"%"];
const ISSUED: Origin = Origin { made_with: None, ownership: Ownership::Issued };

async fn node(url: &DatabaseUrl) -> Catalog {
    let catalog = Catalog::open(url, 4, 5).await.unwrap();
    let keeper = catalog.clone();
    tokio::spawn(async move { keeper.keep_credentials().await });
    caught_up(&catalog).await;
    catalog
}

async fn caught_up(catalog: &Catalog) {
    let newest = catalog.activity().await.unwrap().caller_stamp();
    let waiting = async {
        while catalog.credential_copy_state().is_none_or(|copy| copy.stamp != newest) {
            sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    timeout(PATIENCE, waiting).await.unwrap();
}

fn lasting_token(principal: &str) -> TokenRecord {
    TokenRecord { expires_at: None, ..token("a", principal) }
}

/// Returns everything in the records that decides about a caller, or `None` if they admit nobody.
fn decisive(records: CredentialRecords) -> Option<String> {
    let grant = |grant: StoredGrant| (grant.id, grant.principal, grant.recheck.confirmed_at());
    let owner = records.person.as_ref().and_then(|person| person.last_sign_in.clone());
    let mut text = String::new();
    if let Some(lineage) = records.token {
        let token = lineage.token();
        if !token.is_valid(OffsetDateTime::now_utc()) {
            return None;
        }
        let caller = lineage.actor(owner.as_ref().map(|(caller, _)| caller));
        text += &format!("{caller:?} {:?} {:?}", token.hash, token.expires_at);
    }
    if let Some((session, own)) = records.session {
        text += &format!("{session:?} {:?}", own.map(grant));
    }
    if let Some(mut person) = records.person {
        let newest = person.grant.take().map(grant);
        text += &format!("{person:?} {newest:?}");
    }
    (!text.is_empty()).then_some(text)
}

async fn assert_same(catalog: &Catalog, keys: &[CredentialKey]) {
    for key in keys {
        let stored = decisive(catalog.credential(key).await.unwrap());
        assert_eq!(catalog.copied_credential(key).and_then(decisive), stored, "{key:?}");
    }
}

#[derive(Default)]
struct History {
    tokens: Vec<TokenRecord>,
    grants: Vec<StoredGrant>,
    keys: Vec<CredentialKey>,
}

impl History {
    async fn add_token(&mut self, catalog: &Catalog, name: &str, random: &mut Random) {
        let mut token = lasting_token(name);
        let mut origin = ISSUED;
        if random.percent(70) {
            let granted = Memberships::default();
            origin.ownership =
                Ownership::Own { narrows_roles: true, narrows_groups: false, granted };
        }
        if random.percent(30) {
            origin.made_with = self.tokens.last().map(|parent| parent.id);
            token.expires_at = Some(OffsetDateTime::now_utc() + Duration::DAY);
        }
        catalog.insert_token(&token, Some(&origin)).await.unwrap();
        self.keys.push(CredentialKey::Token(token.id));
        self.tokens.push(token);
    }

    async fn sign_in(&mut self, catalog: &Catalog, name: &str) {
        let now = OffsetDateTime::now_utc();
        let group = format!("group {}", self.grants.len());
        let person =
            Actor::new("a", name, SignInMethod::OpenId).with_groups([group.clone()].into());
        let hash = StoredSession::hash(&group);
        let session = StoredSession::new(person.clone(), None, now);
        let grant = StoredGrant::new(hash, &person, Recheck::confirmed("sealed".into(), None, now));
        catalog.record_sign_in(&person, now).await.unwrap();
        catalog.store_session(hash, &session).await.unwrap();
        catalog.store_grant(&grant, session.expires_at).await.unwrap();
        self.keys.push(CredentialKey::Session(hash));
        self.grants.push(grant);
    }

    async fn step(&mut self, catalog: &Catalog, random: &mut Random) {
        let name = random.pick(&NAMES);
        match random.below(12) {
            0 | 1 if !self.tokens.is_empty() => {
                catalog.revoke_token("a", random.choose(&self.tokens).unwrap().id).await.unwrap();
            }
            2 if !self.grants.is_empty() => {
                catalog.delete_session(random.choose(&self.grants).unwrap().id).await.unwrap();
            }
            3 if !self.grants.is_empty() => {
                catalog
                    .end_grant(random.choose(&self.grants).unwrap(), Refusal::Grant)
                    .await
                    .unwrap();
            }
            4 => {
                catalog.sign_out("a", name, OffsetDateTime::now_utc(), "").await.unwrap();
            }
            5..=7 => self.sign_in(catalog, name).await,
            _ => self.add_token(catalog, name, random).await,
        }
    }
}

#[tokio::test]
async fn the_writer_has_a_change_at_once_and_other_nodes_follow() {
    let url = postgres().await;
    let writer = node(&url).await;
    let follower = node(&url).await;
    let mut random = Random::new(7);
    let mut history = History::default();
    for name in NAMES.into_iter().chain(["ANN", "nobody"]) {
        let principal = name.to_owned();
        history.keys.push(CredentialKey::Person { tenant: "a".to_owned(), principal });
    }
    for _ in 0..4 {
        for _ in 0..12 {
            history.step(&writer, &mut random).await;
            assert_same(&writer, &history.keys).await;
        }
        caught_up(&follower).await;
        assert_same(&follower, &history.keys).await;
    }
    assert_same(&node(&url).await, &history.keys).await;
}

#[tokio::test]
async fn a_node_that_has_missed_more_than_the_log_holds_reads_all_pages() {
    let url = postgres().await;
    let catalog = node(&url).await;
    let revoked = lasting_token("ann");
    catalog.insert_token(&revoked, Some(&ISSUED)).await.unwrap();
    let changes = "UPDATE codesearch_tokens SET revoked_at = 1; \
         INSERT INTO codesearch_tokens (id, tenant, principal, description, roles, groups, hash, created_at, created_by, \
         ownership) SELECT CAST(lpad(to_hex(n), 32, '0') AS UUID), tenant, 'bot' || n, description, roles, groups, hash, \
         created_at, created_by, ownership FROM codesearch_tokens, generate_series(1, 10200) n";
    change(&url, changes).await;
    caught_up(&catalog).await;
    assert!(catalog.copied_credential(&CredentialKey::Token(revoked.id)).is_none());
    for number in 1..=10_200 {
        let key = CredentialKey::Token(uuid::Uuid::from_u128(number));
        let lineage = catalog.copied_credential(&key).unwrap().token.unwrap();
        assert_eq!(lineage.token().principal, format!("bot{number}"));
    }
}

#[tokio::test]
async fn the_use_of_a_token_is_no_change() {
    let catalog = node(&postgres().await).await;
    let token = lasting_token("ann");
    catalog.insert_token(&token, Some(&ISSUED)).await.unwrap();
    let before = catalog.activity().await.unwrap().caller_stamp();
    assert!(catalog.note_token_use(&token, OffsetDateTime::now_utc()).await.unwrap());
    assert_eq!(catalog.activity().await.unwrap().caller_stamp(), before);
}
