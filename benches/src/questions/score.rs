//! NDCG@10 over files, as semble's benchmark computes it for tools that return files.

use std::collections::BTreeSet;

use crate::measure::to_f64;

/// Files below this rank add nothing to the score.
pub(super) const CUT: usize = 10;

/// Returns whether `label` equals `path` or the trailing components of `path`.
pub(super) fn is_labelled(path: &str, label: &str) -> bool {
    path.strip_suffix(label).is_some_and(|rest| rest.is_empty() || rest.ends_with('/'))
}

/// Returns NDCG@10 of ranked paths. Each label has a gain of 1 at the rank of the first path that matches it. The ideal
/// ranking has all labels at the top, including files that the index lacks.
pub(super) fn ndcg(paths: &[String], labels: &[&str]) -> f64 {
    let gain = |index: usize| 1.0 / to_f64(index as u64 + 2).log2();
    let found: BTreeSet<usize> = labels
        .iter()
        .filter_map(|label| paths.iter().take(CUT).position(|path| is_labelled(path, label)))
        .collect();
    if found.is_empty() {
        return 0.0;
    }
    found.into_iter().map(gain).sum::<f64>() / (0..labels.len().min(CUT)).map(gain).sum::<f64>()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn score(paths: &str, labels: &str) -> String {
        let paths: Vec<String> = paths.split_whitespace().map(str::to_owned).collect();
        format!("{:.4}", ndcg(&paths, &labels.split_whitespace().collect::<Vec<_>>()))
    }

    #[test]
    fn gain_falls_with_the_logarithm_of_the_rank() {
        assert_eq!(score("a x y", "a"), "1.0000");
        assert_eq!(score("x a y", "a"), "0.6309");
        assert_eq!(score("x y a", "a"), "0.5000");
        assert_eq!(score("1 2 3 4 5 6 7 8 9 a", "a"), "0.2891");
        assert_eq!(score("1 2 3 4 5 6 7 8 9 10 a", "a"), "0.0000");
    }

    #[test]
    fn the_ideal_ranking_has_every_label() {
        assert_eq!(score("b a", "a b"), "1.0000");
        assert_eq!(score("a x", "a b"), "0.6131");
        assert_eq!(score("a x b", "a b"), "0.9197");
        assert_eq!(score("1 2 3 4 5 6 7 8 9 10", "1 2 3 4 5 6 7 8 9 10 11"), "1.0000");
    }

    #[test]
    fn a_label_and_a_rank_gain_once() {
        assert_eq!(score("src/a lib/a", "a b"), "0.6131");
        assert_eq!(score("a", "a a"), "0.6131");
    }

    #[test]
    fn no_results_or_no_labels_score_zero() {
        assert_eq!(score("", "a"), "0.0000");
        assert_eq!(score("a", ""), "0.0000");
    }

    #[test]
    fn labels_match_whole_components() {
        assert!(is_labelled("src/io/read.rs", "io/read.rs"));
        assert!(!is_labelled("src/io/thread.rs", "read.rs"));
    }
}
