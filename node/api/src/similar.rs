//! Finds the repository that a mistyped name probably means, and has the codes of alerts that offer another query.

/// Alert code: the indexed code has the name in another spelling, which `rewrite` searches for.
pub const OTHER_SPELLING: &str = "other-spelling";
/// Alert code: the word is the id of a commit, which `rewrite` finds.
pub const COMMIT_ID: &str = "commit-id";

/// Minimum similarity of a suggested name (Jaro-Winkler, 0 to 1).
const MIN_SIMILARITY: f64 = 0.8;

/// Returns the repository that was most likely meant. Prefers the same name under another owner,
/// then a name that contains the typed one, then a similar one.
pub fn nearest_repository<'a>(typed: &str, names: &'a [String]) -> Option<&'a str> {
    let last = |name: &str| name.rsplit('/').next().unwrap_or_default().to_lowercase();
    let typed = typed.trim_matches(|c: char| !c.is_alphanumeric());
    let wanted = last(typed);
    if wanted.is_empty() {
        return None;
    }
    let same = |name: &&String| last(name) == wanted;
    let similar = |name: &&String| name.to_lowercase().contains(&wanted);
    let best = |names: Vec<&'a String>| {
        let score = |name: &str| strsim::jaro_winkler(&typed.to_lowercase(), &name.to_lowercase());
        names.into_iter().max_by(|a, b| score(a).total_cmp(&score(b)).then(b.cmp(a)))
    };
    best(names.iter().filter(same).collect())
        .or_else(|| best(names.iter().filter(similar).collect()))
        .map(String::as_str)
        .or_else(|| nearest(typed, names))
}

pub fn nearest<'a>(typed: &str, names: &'a [String]) -> Option<&'a str> {
    let typed = typed.to_lowercase();
    let last = |name: &str| name.rsplit('/').next().unwrap_or_default().to_owned();
    let score = |name: &String| {
        let name = name.to_lowercase();
        let part = strsim::jaro_winkler(&last(&typed), &last(&name));
        strsim::jaro_winkler(&typed, &name).max(part)
    };
    let scored =
        names.iter().map(|name| (score(name), name)).filter(|(score, _)| *score >= MIN_SIMILARITY);
    let best = scored.max_by(|a, b| a.0.total_cmp(&b.0).then(b.1.cmp(a.1)));
    best.map(|(_, name)| name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_similar_repository_is_suggested() {
        let names = ["pallets/flask", "src/click", "src/click-plugins", "acme/billing-service"];
        let names = names.map(str::to_owned);
        for (typed, expected) in [
            ("click", Some("src/click")),
            ("pallets/click", Some("src/click")),
            ("billing", Some("acme/billing-service")),
            ("clik", Some("src/click")),
            ("palets/flask", Some("pallets/flask")),
            ("^src/clickk$", Some("src/click")),
            ("zookeeper", None),
            ("/", None),
        ] {
            assert_eq!(nearest_repository(typed, &names), expected, "{typed}");
        }
    }
}
