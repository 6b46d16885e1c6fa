//! The fields that describe a person, in the forms that issue a token and try policies.

use std::collections::BTreeSet;

use aeterna_access::Action;
use aeterna_access::caller::{ADMINISTRATOR, DEVELOPER, LEAD, OPERATOR};
use aeterna_access::names::listed_in;

use crate::frame::{Fields, entries_of};
use crate::visitor::Visitor;

const BUILT_IN_ROLES: [&str; 4] = [DEVELOPER, LEAD, ADMINISTRATOR, OPERATOR];
/// Maximum number of roles that a form offers, and of roles and groups in a trial.
pub(super) const MAX_NAMES: usize = 1_000;

#[derive(Default)]
pub(super) struct PersonForm {
    pub principal: String,
    pub roles: BTreeSet<String>,
    /// One on each line, because a group from a directory has commas in its name.
    pub groups: String,
    /// The roles that the form offers besides the built-in ones.
    pub other_roles: BTreeSet<String>,
}

/// Splits lines such as `contractors, interns`, but not a group whose own name has a comma.
fn one_on_each_line(visitor: &Visitor, text: &str) -> String {
    let mut groups = Vec::new();
    for line in text.lines().map(str::trim) {
        if visitor.state.access.check_group(line).is_ok() {
            groups.push(line);
        } else {
            groups.extend(listed_in(line));
        }
    }
    groups.join("\n")
}

impl PersonForm {
    pub(super) fn new(visitor: &Visitor) -> Self {
        let other_roles = match visitor.state.access.policies_in_force() {
            Some(policies) if visitor.may(Action::ViewPolicies) => {
                policies.roles().into_iter().map(str::to_owned).collect()
            }
            _ => BTreeSet::new(),
        };
        Self { other_roles, ..Self::default() }
    }

    pub(super) fn read(visitor: &Visitor, fields: &Fields) -> Self {
        Self {
            principal: fields.text("principal").to_owned(),
            roles: fields.all("role").into_iter().map(str::to_owned).collect(),
            groups: one_on_each_line(visitor, fields.text("groups")),
            ..Self::new(visitor)
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.principal.is_empty() && self.roles.is_empty() && self.groups.is_empty()
    }

    pub(crate) fn group_names(&self) -> BTreeSet<String> {
        entries_of(&self.groups, &['\n'])
    }

    /// Returns each role that is offered, and whether it is chosen.
    pub(crate) fn choices(&self) -> Vec<(&str, bool)> {
        let mut all: Vec<&str> = BUILT_IN_ROLES.to_vec();
        let others = self.other_roles.union(&self.roles).map(String::as_str);
        all.extend(others.filter(|role| !BUILT_IN_ROLES.contains(role)).take(MAX_NAMES));
        all.into_iter().map(|role| (role, self.roles.contains(role))).collect()
    }
}
