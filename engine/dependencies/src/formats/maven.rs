//! Maven's POM, with the versions that its parents, heirs and BOMs in the same repository decide.

mod lineage;
mod pom;
mod reactor;

use std::collections::BTreeSet;
use std::rc::Rc;

use self::lineage::Lineage;
use self::pom::Pom;
use self::reactor::{Reactor, Versions};
use crate::Unread;
use crate::listing::{Listing, Role};
use crate::reader::{Pace, Related};

pub(super) fn name(text: &str, pace: &Pace<'_>) -> Option<String> {
    let lineage = Lineage(vec![(String::new(), Rc::new(Pom::parse(text, pace).ok()?))]);
    Some(lineage.expand("${project.groupId}:${project.artifactId}", None, pace))
        .filter(|name| !name.contains('$'))
}

pub(super) fn manifest(
    path: &str,
    text: &str,
    related: &mut Related<'_>,
    out: &mut Listing<'_>,
) -> Result<(), Unread> {
    let pace = related.pace;
    let pom = Rc::new(Pom::parse(text, pace)?);
    let lineage = Lineage::load(path, Rc::clone(&pom), related);
    let managed = lineage.managed(&|package| out.wants(package), pace);
    let has_imports = lineage.references().any(|reference| reference.is_import);
    for reference in &pom.references {
        let default_package = lineage.expand(&reference.package, None, pace);
        let is_wanted = out.wants(&default_package);
        if !is_wanted && !reference.package.contains('$') {
            continue;
        }
        let managed =
            if reference.version.is_none() { managed.get(&default_package) } else { None };
        let version = reference.version.as_deref().or(managed.and_then(|managed| managed.default));
        let mut found = BTreeSet::new();
        // Any profile may be active, and change the version or even the package.
        let managing = managed
            .iter()
            .flat_map(|managed| &managed.in_profiles)
            .map(|version| (Some(*version), None));
        let setting = lineage.profiles().map(|profile| (version, Some(profile)));
        for (version, profile) in [(version, None)].into_iter().chain(managing).chain(setting) {
            pace.take(1)?;
            let package = lineage.expand(&reference.package, profile, pace);
            if out.wants(&package) {
                found.insert((package, version.map(|text| lineage.expand(text, profile, pace))));
            }
        }
        let mut others = Versions::new();
        if is_wanted && version.is_none() && has_imports {
            found.remove(&(default_package.clone(), None));
            others = Reactor::around(path, related).imported(&lineage, &default_package, pace);
        }
        // A module may change the version without naming the package, so its version shows here.
        let own = reference.version.as_deref();
        if is_wanted && pom.may_be_parent && own.is_none_or(|text| text.contains('$')) {
            let reactor = Reactor::around(path, related);
            others.extend(reactor.inherited(path, &default_package, own, pace));
        }
        found.extend(others.into_iter().map(|version| (default_package.clone(), version)));
        let role = Role::Final { direct: (!reference.is_managed).then_some(true) };
        for (package, version) in found {
            out.require(&package, reference.at, version.as_deref(), role);
        }
    }
    Ok(())
}
