//! Measures policy decisions, and the time to find a caller's visible repositories among 100,000 in 100 tenants. Prints
//! a JSON object for the default policies and one for 50 policies, which `cargo xtask bench access` reads.

use std::collections::BTreeMap;
use std::error::Error;
use std::hint::black_box;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::policy::{
    DEFAULT_DOCUMENT, DEFAULT_POLICIES, PerActor, PolicyEvaluator, RepositoryAttributes, Resource,
};
use aeterna_access::{Action, Actor, SignInMethod};
use serde_json::json;
use uuid::Uuid;

const TENANTS: usize = 100;
const REPOSITORIES: usize = 100_000;
const OWNERS: usize = 20;
const POLICIES: usize = 50;
const TIME: Duration = Duration::from_secs(1);

fn main() -> Result<(), Box<dyn Error>> {
    let caller = Actor::new("tenant-7", "ada", SignInMethod::OpenId)
        .with_roles(["developer".to_owned()].into())
        .with_groups(["owner-3".to_owned(), "owner-4".to_owned()].into());
    let names: Vec<_> = (0..REPOSITORIES)
        .map(|number| {
            let owner = number / TENANTS % OWNERS;
            (format!("tenant-{}", number % TENANTS), format!("owner-{owner}/repository-{number}"))
        })
        .collect();
    let repositories: Vec<_> = names
        .iter()
        .enumerate()
        .map(|(number, (tenant, name))| RepositoryAttributes {
            id: Uuid::from_u128(number as u128),
            tenant,
            name,
            public: number % 7 == 0,
            fork: number % 11 == 0,
            archived: number % 13 == 0,
            topics: &[],
            description: "",
            default_branch: "main",
        })
        .collect();

    let defaults = DEFAULT_POLICIES.matches("@id(").count();
    measure(&PolicyEvaluator::builtin()?, defaults, &caller, &repositories);
    measure(&fifty_policies()?, POLICIES, &caller, &repositories);
    Ok(())
}

fn measure(
    policies: &PolicyEvaluator,
    number: usize,
    caller: &Actor,
    repositories: &[RepositoryAttributes<'_>],
) {
    let (start, mut decisions) = (Instant::now(), 0_u32);
    for repository in repositories.iter().cycle() {
        let resource = Resource::Repository(*repository);
        black_box(policies.decide(caller, Action::ReadRepository, &resource));
        decisions += 1;
        if start.elapsed() >= TIME {
            break;
        }
    }
    let rate = f64::from(decisions) / start.elapsed().as_secs_f64();

    let sets = PerActor::default();
    let find = || {
        let start = Instant::now();
        let visible: Arc<Vec<_>> = sets.get(caller, policies.fingerprint(), |caller, _| {
            let all = repositories.iter().copied();
            Arc::new(policies.visible(caller, Action::SearchRepository, all).ids)
        });
        (start.elapsed().as_secs_f64() * 1e3, visible.len())
    };
    let ((cold, visible), (cached, _)) = (find(), find());
    let figures = json!({
        "policies": number,
        "decisionsPerSecond": rate.round(),
        "visible": visible,
        "coldMs": cold,
        "cachedMs": cached,
    });
    println!("{figures}");
}

/// Returns the default policies plus typical additions of an installation: policies for groups, owners and single
/// repositories.
fn fifty_policies() -> Result<PolicyEvaluator, Box<dyn Error>> {
    let defaults = DEFAULT_POLICIES.matches("@id(").count();
    let more = (defaults..POLICIES).map(|number| match number % 6 {
        0 => format!(
            "forbid (principal, action, resource is CodeSearch::Repository)\n\
             when {{ resource.owner == \"owner-{number}\" && resource.archived }};\n"
        ),
        1 => format!(
            "forbid (principal, action, resource is CodeSearch::Repository)\n\
             when {{ resource.name == \"owner-1/repository-{number}\" }}\n\
             unless {{ principal in Aeterna::Role::\"lead\" }};\n"
        ),
        _ => format!(
            "permit (principal in Aeterna::Group::\"owner-{number}\", action, resource)\n\
             when {{ resource is CodeSearch::Repository }}\n\
             when {{ resource.owner == \"owner-{number}\" }};\n"
        ),
    });
    let documents = BTreeMap::from([
        (DEFAULT_DOCUMENT.to_owned(), DEFAULT_POLICIES.to_owned()),
        ("more.cedar".to_owned(), more.collect()),
    ]);
    Ok(PolicyEvaluator::new(&documents)?)
}
