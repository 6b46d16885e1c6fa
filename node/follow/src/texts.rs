//! Normalises topics and descriptions of repositories before they are stored.

use std::collections::BTreeSet;

use aeterna_forge::ListedRepository;

/// Generous limit: GitHub allows 20 topics per repository.
const MAX_TOPICS: usize = 100;
/// Characters per topic; GitLab allows the same.
const MAX_TOPIC: usize = 255;
/// Characters per description; GitHub allows 350.
const MAX_DESCRIPTION: usize = 1_000;

/// Returns the topics in lower case, sorted and without duplicates, as GitLab distinguishes `CLI`
/// from `cli`.
pub(crate) fn topics(listed: &ListedRepository) -> Vec<String> {
    let topics = listed.topics.iter().map(|topic| one_line(&topic.to_lowercase(), MAX_TOPIC));
    let topics: BTreeSet<String> = topics.filter(|topic| !topic.is_empty()).collect();
    topics.into_iter().take(MAX_TOPICS).collect()
}

pub(crate) fn description(listed: &ListedRepository) -> String {
    one_line(&listed.description, MAX_DESCRIPTION)
}

/// Joins a text into one line. Removes control characters, which databases reject and terminals
/// interpret.
fn one_line(text: &str, most: usize) -> String {
    let is_space = |c: char| c.is_whitespace() || c.is_control();
    let words: Vec<&str> = text.split(is_space).filter(|word| !word.is_empty()).collect();
    words.join(" ").chars().take(most).collect()
}

#[cfg(test)]
mod tests {
    use aeterna_forge::Visibility;

    use super::*;

    #[test]
    fn texts_are_normalised() {
        let texts = ["Web", "cli", " ruby\non  Rails ", "web", "\0", ""];
        let listed = ListedRepository {
            id: "7".to_owned(),
            name: "acme/app".to_owned(),
            url: String::new(),
            shown_to: Visibility::Everyone,
            fork: false,
            archived: false,
            empty: false,
            topics: texts.map(str::to_owned).into(),
            description: format!(" Plans\r\nfor\u{1b}[1m {}", "é".repeat(2 * MAX_DESCRIPTION)),
            bytes: None,
            pushed: String::new(),
            has_wiki: false,
            clone_urls: Vec::new(),
            stamp: String::new(),
            sets: None,
        };
        assert_eq!(topics(&listed), ["cli", "ruby on rails", "web"]);
        let description = description(&listed);
        assert!(description.starts_with("Plans for [1m é"), "{description}");
        assert_eq!(description.chars().count(), MAX_DESCRIPTION);
    }
}
