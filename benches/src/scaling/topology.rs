//! The deployments that are measured, and the order in which they grow from each other.

use clap::ValueEnum;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Topology {
    /// One repository on one server
    Server,
    /// One node, from which all other clusters grow
    One,
    /// Three nodes
    Three,
    /// Six nodes
    Six,
    /// Six nodes, after a push to each repository
    Pushed,
    /// Three nodes with three copies
    ThreeCopies,
    /// Six nodes with two copies
    TwoCopies,
}

impl Topology {
    pub(super) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Server => "one server",
            Self::One => "one node",
            Self::Three => "three nodes",
            Self::Six => "six nodes",
            Self::Pushed => "six nodes, after a push to each repository",
            Self::ThreeCopies => "three nodes with three copies",
            Self::TwoCopies => "six nodes with two copies",
        }
    }

    pub(super) fn nodes(self) -> usize {
        match self {
            Self::Server | Self::One => 1,
            Self::Three | Self::ThreeCopies => 3,
            Self::Six | Self::Pushed | Self::TwoCopies => 6,
        }
    }

    pub(super) fn copies(self) -> usize {
        match self {
            Self::Server | Self::One | Self::Three | Self::Six | Self::Pushed => 1,
            Self::TwoCopies => 2,
            Self::ThreeCopies => 3,
        }
    }

    pub(super) fn parent(self) -> Option<Self> {
        match self {
            Self::Server | Self::One => None,
            Self::Three => Some(Self::One),
            Self::Six | Self::ThreeCopies => Some(Self::Three),
            Self::Pushed | Self::TwoCopies => Some(Self::Six),
        }
    }

    pub(super) fn children(self) -> impl Iterator<Item = Self> {
        Self::value_variants().iter().copied().filter(move |other| other.parent() == Some(self))
    }
}
