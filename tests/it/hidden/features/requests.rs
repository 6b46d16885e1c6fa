//! The requests that are compared. `{old}` stands for the first commit of the hidden repository, and `{own}` for that of
//! `open/v0`.

use self::Outsider::{Empty, Finds, NotFound};
use crate::harness::escape;

/// What a caller gets who may not find the hidden repository.
#[derive(Clone, Copy, Debug)]
pub(super) enum Outsider {
    /// An answer with `open/v0`.
    Finds,
    /// An answer that needs no results, since the request aims at the hidden repository's content.
    Empty,
    NotFound,
}

const HISTORY: &[(Outsider, &str)] = &[
    (Finds, "type:diff retired"),
    (Finds, "type:diff removed:retired"),
    (Finds, "type:commit Retire"),
    (Finds, "type:commit Retire select:repo"),
    (Finds, "type:commit after:2020-03-01 before:2020-04-01"),
    (Finds, "set:mixed type:diff retired"),
    (Empty, "type:diff added:qzxvv"),
    (Empty, "type:diff lang:python heron"),
    (Empty, "type:commit message:qzxvv"),
    (Empty, "type:commit {old}"),
    (Empty, "type:commit rev:falcon"),
    (Empty, "type:commit repo:secret/plans"),
];

const OLD_COMMITS: &[(Outsider, &str)] = &[
    (Finds, "rev:2020-02-20 retired"),
    (Finds, "set:mixed rev:2020-02-20 retired"),
    // Only the hidden repository is this old.
    (Empty, "rev:2020-01-20 retired"),
    (Empty, "rev:{old} retired"),
    (Empty, "rev:{old} sym:Shout"),
    (Empty, "repo:secret/plans rev:main~1 retired"),
];

const DEPENDENCIES: &[(Outsider, &str)] = &[
    (Finds, "type:dependency flask"),
    // Only a gap names the file.
    (Empty, "type:dependency rails"),
];

const QUESTIONS: &[(Outsider, &str)] = &[
    (Finds, "how does the timer wheel track sleep deadlines"),
    (Finds, "patterntype:question how does the timer wheel track sleep deadlines"),
    (Finds, "patterntype:question timer heron"),
    (Finds, "patterntype:question timer wheel set:mixed"),
    (Empty, "patterntype:question where does the heron nest"),
];

/// Only the hidden repository defines `heron`.
const TYPOS: &[(Outsider, &str)] = &[(Empty, "herron"), (Empty, "sym:herno")];

const SETS: &[(Outsider, &str)] = &[
    (Finds, "set:mixed needle"),
    (Finds, "set:mixed type:repo"),
    (Finds, "set:globs needle"),
    (Finds, "(set:inner OR repo:open/v0) needle"),
    (Empty, "set:inner needle"),
    (Empty, "set:inner type:repo"),
    (Empty, "set:mixed -repo:open/v0 needle"),
    // A mistyped name gets a suggestion.
    (Empty, "set:globs repo:secret/plnas needle"),
];

const TARGETS: &[(Outsider, &str)] = &[
    (NotFound, "/api/v1/repos/secret%2Fplans/file?path=old.txt&rev={old}"),
    (NotFound, "/api/v1/repos/secret%2Fplans/tree?rev={old}"),
    (NotFound, "/api/v1/repos/secret%2Fplans/commit?rev={old}"),
    (Empty, "/api/v1/definitions?repo=open/v0&path=main.go&line=6&name=Shout"),
    (Empty, "/api/v1/definitions?repo=open/v0&path=main.go&line=6&name=Shout&rev={own}"),
    (Empty, "/api/v1/references?repo=open/v0&path=main.go&line=6&name=Shout"),
    (Finds, "/api/v1/references?repo=open/v0&path=cart/cart.go&line=3&name=Total"),
    (NotFound, "/api/v1/definitions?repo=secret/plans&path=text/text.go&line=5&name=Total"),
    (NotFound, "/api/v1/references?repo=secret/plans&path=text/text.go&line=5&name=Shout"),
    (Finds, "/"),
    (Finds, "/repositories"),
    (Empty, "/repositories?name=plans"),
    (Finds, "/search?q=needle"),
    (Finds, "/search?q=needle&part=results"),
    (Empty, "/search?q=needle&part=facets"),
    (Finds, "/search.csv?q=needle"),
    (Finds, "/search.csv?q=type:diff+retired"),
    (Finds, "/suggest?word=repo:p"),
    (Empty, "/suggest?word=plans"),
    (Empty, "/suggest?word=Shout"),
    (Empty, "/suggest?word=lang:Py"),
    (Empty, "/suggest?word=rev:fal&q=repo:secret/plans"),
    (Finds, "/r/open/v0/-/name/cart/cart.go?q=Total&line=3"),
    (Empty, "/r/open/v0/-/name/main.go?q=Shout&part=card"),
    (Empty, "/r/open/v0/-/name/main.go?q=Shout&line=6&part=card"),
    (NotFound, "/r/secret/plans"),
    (NotFound, "/r/secret/plans/-/events"),
    (NotFound, "/r/secret/plans/-/tree/text"),
    (NotFound, "/r/secret/plans/-/find/?q=text"),
    (NotFound, "/r/secret/plans/-/file/old.txt?rev={old}"),
    (NotFound, "/r/secret/plans/-/raw/go.mod"),
    (NotFound, "/r/secret/plans/-/blame/go.mod"),
    (NotFound, "/r/secret/plans/-/history/go.mod"),
    (NotFound, "/r/secret/plans/-/name/text/text.go?q=Shout"),
    (NotFound, "/r/secret/plans/-/commit/{old}"),
    (NotFound, "/r/secret/plans/-/commits"),
    (NotFound, "/r/secret/plans/-/compare?base={old}"),
];

/// Returns the targets of all requests. Each query is sent to the API and to the search page.
pub(super) fn all(old: &str, own: &str) -> Vec<(Outsider, String)> {
    let filled = |text: &str| text.replace("{old}", old).replace("{own}", own);
    let mut all: Vec<_> =
        TARGETS.iter().map(|(outsider, target)| (*outsider, filled(target))).collect();
    for (queries, variants) in [
        (HISTORY, &["", "&facets=true", "&pageSize=1"][..]),
        (OLD_COMMITS, &[""]),
        (DEPENDENCIES, &[""]),
        (QUESTIONS, &[""]),
        (TYPOS, &[""]),
        (SETS, &["", "&facets=true"]),
    ] {
        for (outsider, query) in queries {
            let page = format!("/search?q={}", escape(&filled(query)));
            all.extend(variants.iter().map(|rest| (*outsider, format!("/api/v1{page}{rest}"))));
            all.push((*outsider, page));
        }
    }
    all
}
