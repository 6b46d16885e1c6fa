//! The output of a format's reader, and the rule by which a lock file decides a manifest.

use std::collections::BTreeSet;

use crate::reader::Pace;
use crate::version::{MAX_VERSION_BYTES, VersionSet};
use crate::{Ecosystem, Question, Version};

/// The limit on a file's entries for one question, or on all its entries without a question.
const MAX_ITEMS: usize = 20_000;
/// No registry accepts a longer name.
pub(crate) const MAX_PACKAGE_BYTES: usize = 1024;
/// The limit on the memory for these entries. Each may repeat a long name.
const MAX_BYTES: usize = 16 << 20;
/// The work of parsing a version, in the steps of [`Pace`].
const VERSION_STEPS: usize = 32;

/// Collects the contents of one file, as far as they concern the question.
pub(crate) struct Listing<'q> {
    question: Option<&'q Question>,
    ecosystem: Ecosystem,
    pub pace: &'q Pace<'q>,
    pub file: Listed,
}

#[derive(Default)]
pub(crate) struct Listed {
    pub items: Vec<Item>,
    /// In a lock file, the resolutions of single requirements.
    pub pins: Vec<Pin>,
    /// In a lock file, the relative folders of the projects that share all its versions.
    pub members: Vec<String>,
    /// In a manifest, the name of its own crate.
    pub crate_name: Option<String>,
    /// Whether a manifest is the root of a workspace, so that no lock file above it applies.
    pub is_root: bool,
    /// Whether a lock file has a resolution in place of the requirements that it replaces.
    pub has_resolutions: bool,
    /// The estimated memory for the items and pins.
    pub bytes: usize,
}

pub(crate) struct Item {
    pub ecosystem: Ecosystem,
    pub package: String,
    /// An offset in the entry's line, at or before the name.
    pub at: usize,
    pub version: Version,
    pub role: Role,
    /// The requirement as npm's lock files repeat it.
    pub requirement: Option<String>,
    /// The requirement that Yarn's `resolutions` put in its place, and the path of their lock file.
    pub resolution: Option<(String, String)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// A requirement of the manifest's own project.
    Required,
    /// A version for a whole workspace, such as an override or a catalog's entry.
    Shared,
    /// An entry that no other lock file changes.
    Final { direct: Option<bool> },
}

/// The version that a lock file has chosen for a requirement.
pub(crate) struct Pin {
    pub owner: Owner,
    pub requirement: Option<String>,
    pub version: Version,
}

pub(crate) enum Owner {
    /// The project in this folder, relative to the lock file.
    Folder(String),
    Crate(String),
    /// Every project of the workspace that has exactly this requirement.
    Workspace,
}

impl<'q> Listing<'q> {
    pub(crate) fn new(
        question: Option<&'q Question>,
        ecosystem: Ecosystem,
        pace: &'q Pace<'q>,
    ) -> Self {
        Self { question, ecosystem, pace, file: Listed::default() }
    }

    pub(crate) fn overflowed(&self) -> bool {
        self.file.items.len().max(self.file.pins.len()) > MAX_ITEMS || self.file.bytes > MAX_BYTES
    }

    /// No package is wanted once the reader has been stopped, so that its loops end quickly.
    pub(crate) fn wants(&self, package: &str) -> bool {
        self.wants_of(self.ecosystem, package)
    }

    fn wants_of(&self, ecosystem: Ecosystem, package: &str) -> bool {
        (1..=MAX_PACKAGE_BYTES).contains(&package.len())
            && !self.overflowed()
            && self.pace.take(1).is_ok()
            && self.question.is_none_or(|question| question.is_about(ecosystem, package))
    }

    /// Whether a line that cannot be read may hide a wanted entry.
    pub(crate) fn concerns(&self, line: &str) -> bool {
        self.question.is_none_or(|question| question.is_named_in(line.as_bytes()))
    }

    /// Adds a manifest's entry, if it is wanted. Without a requirement, its version is unknown.
    pub(crate) fn require(
        &mut self,
        package: &str,
        at: usize,
        requirement: Option<&str>,
        role: Role,
    ) -> Option<&mut Item> {
        if !self.wants(package) {
            return None;
        }
        let version = Version::required(self.ecosystem, requirement);
        self.push(self.ecosystem, package, at, version, role);
        self.file.items.last_mut()
    }

    /// Adds a lock file's entry, if it is wanted.
    pub(crate) fn lock(
        &mut self,
        package: &str,
        at: usize,
        version: Option<&str>,
        direct: Option<bool>,
    ) {
        if self.wants(package) {
            let version = Version::locked(self.ecosystem, version);
            self.push(self.ecosystem, package, at, version, Role::Final { direct });
        }
    }

    /// Adds an action or image, if it is wanted.
    pub(crate) fn refer(
        &mut self,
        ecosystem: Ecosystem,
        package: &str,
        at: usize,
        reference: &str,
    ) {
        if self.wants_of(ecosystem, package) {
            let version = Version::of_reference(ecosystem, reference);
            self.push(ecosystem, package, at, version, Role::Final { direct: Some(true) });
        }
    }

    fn push(
        &mut self,
        ecosystem: Ecosystem,
        package: &str,
        at: usize,
        version: Version,
        role: Role,
    ) {
        self.count(size_of::<Item>() + package.len());
        let package = package.to_owned();
        self.file.items.push(Item {
            ecosystem,
            package,
            at,
            version,
            role,
            requirement: None,
            resolution: None,
        });
    }

    /// Counts the work and the memory for an item or a pin.
    pub(crate) fn count(&mut self, bytes: usize) {
        self.file.bytes += bytes + MAX_VERSION_BYTES;
        // The next call of `wants` sees a failure.
        _ = self.pace.take(VERSION_STEPS);
    }

    /// Records the resolution of a requirement for a wanted package.
    pub(crate) fn pin(&mut self, owner: Owner, requirement: Option<&str>, version: Option<&str>) {
        let name = match &owner {
            Owner::Folder(name) | Owner::Crate(name) => name.as_str(),
            Owner::Workspace => "",
        };
        self.count(size_of::<Pin>() + name.len() + requirement.map_or(0, str::len));
        let version = Version::locked(self.ecosystem, version);
        self.file.pins.push(Pin { owner, requirement: requirement.map(str::to_owned), version });
    }
}

impl Listed {
    /// The versions that this lock file gives to an item of the manifest in the relative `folder`.
    /// There are none if the lock file does not cover the manifest, or is out of date.
    pub(crate) fn resolve(&self, manifest: &Self, folder: &str, item: &Item) -> BTreeSet<&Version> {
        let range = VersionSet::of(item.ecosystem, &item.version);
        let allows = |version: &Version| match &range {
            Some(range) => {
                VersionSet::of(item.ecosystem, version).is_some_and(|set| range.allows_any(&set))
            }
            None => item.ecosystem != Ecosystem::Npm,
        };
        let shares_all = item.role == Role::Shared && folder.is_empty()
            || self.members.iter().any(|member| member == folder);
        let same =
            |locked: &&Item| item.ecosystem != Ecosystem::Maven || locked.package == item.package;
        let locked = self.items.iter().take_while(|_| shares_all).filter(same);
        let mut versions: BTreeSet<_> =
            locked.map(|locked| &locked.version).filter(|version| allows(version)).collect();
        if versions.is_empty() {
            let applies = |pin: &&Pin| {
                // An override may lock a version outside the range.
                let repeats = pin.requirement.is_some() && pin.requirement == item.requirement;
                match &pin.owner {
                    Owner::Folder(owner) => owner == folder && (repeats || allows(&pin.version)),
                    Owner::Crate(name) => {
                        manifest.crate_name.as_ref() == Some(name) && allows(&pin.version)
                    }
                    Owner::Workspace => repeats,
                }
            };
            versions.extend(self.pins.iter().filter(applies).map(|pin| &pin.version));
        }
        versions
    }

    /// The versions that this lock file gives to the requirement of a resolution.
    pub(crate) fn resolve_resolution(&self, requirement: &str) -> BTreeSet<&Version> {
        let pins = self.pins.iter().filter(|pin| pin.requirement.as_deref() == Some(requirement));
        pins.map(|pin| &pin.version).collect()
    }
}
