//! Finds the name that a mistyped one probably means, and has the codes of alerts that offer another query.

/// Alert code: the indexed code has the name in another spelling, which `rewrite` searches for.
pub const OTHER_SPELLING: &str = "other-spelling";
/// Alert code: the word is the id of a commit, which `rewrite` finds.
pub const COMMIT_ID: &str = "commit-id";

/// Only so many characters of a typed name are compared.
const MAX_CHARS: usize = 256;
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
    // A common owner alone would make two names similar.
    let is_unrelated = |name: &str| {
        typed.rsplit_once('/').zip(name.rsplit_once('/')).is_some_and(|(typed, other)| {
            typed.0 == other.0 && ranked(typed.1, [other.1], '/', MIN_SIMILARITY).is_empty()
        })
    };
    let similar = ranked(typed, names.iter().map(String::as_str), '/', MIN_SIMILARITY);
    similar.into_iter().find(|name| !is_unrelated(name))
}

/// Returns the names that have a minimum similarity, as a whole or after their last separator, the most similar first.
pub fn ranked<'a>(
    typed: &str,
    names: impl IntoIterator<Item = &'a str>,
    separator: char,
    minimum: f64,
) -> Vec<&'a str> {
    let typed = String::from_iter(typed.chars().take(MAX_CHARS)).to_lowercase();
    let last = |name: &str| name.rsplit(separator).next().unwrap_or_default().to_owned();
    let scored = names.into_iter().map(|name| {
        let lower = name.to_lowercase();
        let whole = strsim::jaro_winkler(&typed, &lower);
        (strsim::jaro_winkler(&last(&typed), &last(&lower)).max(whole), whole, name)
    });
    let mut scored = Vec::from_iter(scored.filter(|(best, ..)| *best >= minimum));
    scored.sort_by(|a, b| b.0.total_cmp(&a.0).then(b.1.total_cmp(&a.1)).then(a.2.cmp(b.2)));
    scored.into_iter().map(|(.., name)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slip_in_the_name_or_the_owner_finds_the_set() {
        let known = ["@ann/payments", "@ben/payments", "@ben/shop"].map(str::to_owned);
        for (typed, expected) in [
            ("@ben/paymnets", Some("@ben/payments")),
            ("@Ben/payments", Some("@ben/payments")),
            ("@ann/payments ", Some("@ann/payments")),
            ("@/shop", Some("@ben/shop")),
            ("@ann/shop", Some("@ben/shop")),
            ("@ann/billing", None),
        ] {
            assert_eq!(nearest(typed, &known), expected, "{typed}");
        }
    }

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
            ("pallets/jinja", None),
            ("/", None),
        ] {
            assert_eq!(nearest_repository(typed, &names), expected, "{typed}");
        }
    }
}
