//! Recognises the tests of clusters by the filter of their group in nextest's configuration.

use anyhow::{Context, Result};

const CONFIGURATION: &str = include_str!("../../../../.config/nextest.toml");

pub(super) struct ClusterGroup {
    words: Vec<&'static str>,
}

impl ClusterGroup {
    pub(super) fn configured() -> Result<Self> {
        Self::parse(CONFIGURATION).context(
            ".config/nextest.toml: the line before `test-group = \"clusters\"` must be \
             `filter = 'binary(=it) & test(/WORD|WORD/)'`",
        )
    }

    /// Parsers for TOML and regular expressions would lengthen the build before the first test.
    fn parse(configuration: &'static str) -> Option<Self> {
        let (before, _) = configuration.split_once("test-group = \"clusters\"")?;
        let filter = before.lines().next_back()?;
        let pattern = filter.strip_prefix("filter = 'binary(=it) & test(/")?.strip_suffix("/)'")?;
        let is_plain = pattern.chars().all(|one| one.is_alphanumeric() || "_:|".contains(one));
        is_plain.then(|| Self { words: pattern.split('|').collect() })
    }

    pub(super) fn contains(&self, test: &str) -> bool {
        self.words.iter().any(|word| test.contains(word))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configured_group_has_only_tests_of_clusters() {
        let group = ClusterGroup::configured().unwrap();
        assert!(group.contains("web::every_node_shows_every_file"));
        assert!(!group.contains("tokens::owners::chains_of_tokens_are_limited"));
    }

    #[test]
    fn a_filter_with_more_than_words_is_refused() {
        let anchored = "filter = 'binary(=it) & test(/a|^b/)'\ntest-group = \"clusters\"";
        assert!(ClusterGroup::parse(anchored).is_none());
    }
}
