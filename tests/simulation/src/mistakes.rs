//! Deliberate bugs that show what the simulation finds. With the feature `mistakes`, one of them can be chosen at run
//! time.

use aeterna_repo::shards::mistakes::Mistake as OfShards;
use clap::ValueEnum;
use clap::builder::PossibleValue;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// The catalog does not check the epoch of a change.
    NoEpochCheck,
    /// Votes are granted before they are on disk.
    VoteNotSynced,
    /// The node with the first name in its gossip view creates a Raft group without a claim.
    BootstrapFromGossip,
    /// A former owner can still upload after another node has taken the shard over.
    LateUpload,
    /// Nodes that stop together do not wait until others have their votes.
    VotesTakenAlong,
    Shards(OfShards),
}

impl ValueEnum for Mistake {
    fn value_variants<'a>() -> &'a [Self] {
        &[
            Self::NoEpochCheck,
            Self::VoteNotSynced,
            Self::BootstrapFromGossip,
            Self::LateUpload,
            Self::VotesTakenAlong,
            Self::Shards(OfShards::ServedBeforeWhole),
            Self::Shards(OfShards::PromotedAsItIs),
            Self::Shards(OfShards::OldDiskTrusted),
            Self::Shards(OfShards::FailedLookCounts),
            Self::Shards(OfShards::NamesTrusted),
        ]
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(match self {
            Self::NoEpochCheck => "no-epoch-check",
            Self::VoteNotSynced => "vote-not-synced",
            Self::BootstrapFromGossip => "bootstrap-from-gossip",
            Self::LateUpload => "late-upload",
            Self::VotesTakenAlong => "votes-taken-along",
            Self::Shards(OfShards::ServedBeforeWhole) => "served-before-whole",
            Self::Shards(OfShards::PromotedAsItIs) => "promoted-as-it-is",
            Self::Shards(OfShards::OldDiskTrusted) => "old-disk-trusted",
            Self::Shards(OfShards::FailedLookCounts) => "failed-look-counts",
            Self::Shards(OfShards::NamesTrusted) => "names-trusted",
        }))
    }
}

/// Bugs in the use of the nodes' reports about their disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DiskMistake {
    /// A copy counts for green as soon as the shard map names it.
    GreenByNames,
    /// A moved shard is deleted before other nodes have it.
    DeletedAtOnce,
}

/// Chooses the bug for all simulations of this process.
#[cfg(feature = "mistakes")]
pub fn make_with_disks(mistake: Option<DiskMistake>) {
    aeterna_cluster::copies::trust_names(mistake == Some(DiskMistake::GreenByNames));
    aeterna_cluster::supervisor::delete_shards_at_once(mistake == Some(DiskMistake::DeletedAtOnce));
}

#[cfg(feature = "mistakes")]
mod chosen {
    use aeterna_repo::shards::mistakes::make as make_with_shards;
    use parking_lot::Mutex;

    use super::Mistake;

    static MADE: Mutex<Option<Mistake>> = Mutex::new(None);

    fn made() -> Option<Mistake> {
        *MADE.lock()
    }

    pub fn is_made(mistake: Mistake) -> bool {
        made() == Some(mistake)
    }

    /// Chooses the bug for all simulations of this process.
    pub fn make(mistake: Option<Mistake>) {
        *MADE.lock() = mistake;
        let is = |one| mistake == Some(one);
        aeterna_cluster::consensus::forget_to_sync_votes(is(Mistake::VoteNotSynced));
        aeterna_cluster::supervisor::take_votes_along(is(Mistake::VotesTakenAlong));
        aeterna_repo::cold_storage::let_former_owners_upload(is(Mistake::LateUpload));
        make_with_shards(match mistake {
            Some(Mistake::Shards(one)) => Some(one),
            _ => None,
        });
    }
}

#[cfg(feature = "mistakes")]
pub use chosen::{is_made, make};

#[cfg(not(feature = "mistakes"))]
pub fn is_made(_mistake: Mistake) -> bool {
    false
}
