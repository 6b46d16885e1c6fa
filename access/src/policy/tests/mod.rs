//! Tests of policies, and the callers and documents that they share.

mod comparison;
mod decisions;
mod defaults;
mod documents;
mod matrix;
mod names;
mod spellings;
mod tokens;
mod visible;

use std::collections::BTreeMap;

use uuid::Uuid;

use super::{PolicyError, PolicyEvaluator, RepositoryAttributes};
use crate::caller::{Actor, SignInMethod};

/// Creates an evaluator from a single document, `test.cedar`.
fn evaluator(policies: &str) -> Result<PolicyEvaluator, PolicyError> {
    PolicyEvaluator::new(&documents(&[("test.cedar", policies)]))
}

fn documents(texts: &[(&str, &str)]) -> BTreeMap<String, String> {
    texts.iter().map(|(id, text)| ((*id).to_owned(), (*text).to_owned())).collect()
}

fn ada(roles: &[&str]) -> Actor {
    Actor {
        principal: "ada".to_owned(),
        tenant: "acme".to_owned(),
        roles: roles.iter().map(|role| (*role).to_owned()).collect(),
        groups: ["payments".to_owned()].into(),
        sign_in: SignInMethod::OpenId,
        scopes: None,
        request_id: String::new(),
        restrictions: None,
        address: None,
        has_issued_name: false,
        grant: None,
    }
}

fn repository(tenant: &'static str) -> RepositoryAttributes<'static> {
    RepositoryAttributes {
        id: Uuid::from_u128(1),
        tenant,
        name: "payments/api",
        former_names: &[],
        public: false,
        fork: false,
        archived: false,
        topics: &[],
        description: "",
        default_branch: "main",
    }
}
