//! Selects the repositories of a forge that are added.

use aeterna_forge::ListedRepository;
use aeterna_node_api::connections::ConnectionFilter;
use aeterna_query::{NameMatch, NameMatcher};

pub struct Filter<'a> {
    wanted: &'a ConnectionFilter,
    include: Vec<NameMatcher>,
    exclude: Vec<NameMatcher>,
}

impl<'a> Filter<'a> {
    /// Compiles a filter; the error is the invalid glob.
    pub fn new(wanted: &'a ConnectionFilter) -> Result<Self, &'a str> {
        let ready = |globs: &'a [String]| {
            let matchers = globs.iter().map(|glob| {
                let matcher = NameMatch::Glob(glob.clone()).for_repositories();
                matcher.map_err(|_| glob.as_str())
            });
            matchers.collect::<Result<Vec<_>, _>>()
        };
        Ok(Self { wanted, include: ready(&wanted.include)?, exclude: ready(&wanted.exclude)? })
    }

    /// Returns whether to add a repository. An empty repository is added after its first push.
    pub fn passes(&self, listed: &ListedRepository) -> bool {
        let is_named =
            |matchers: &[NameMatcher]| matchers.iter().any(|one| one.is_match(&listed.name));
        let has_topic =
            |topic: &String| listed.topics.iter().any(|one| one.eq_ignore_ascii_case(topic));
        let is_large = self.wanted.max_megabytes.zip(listed.bytes);
        !listed.empty
            && (self.include.is_empty() || is_named(&self.include))
            && !is_named(&self.exclude)
            && (self.wanted.topics.is_empty() || self.wanted.topics.iter().any(has_topic))
            && !(self.wanted.no_forks && listed.fork)
            && !(self.wanted.no_archived && listed.archived)
            && is_large.is_none_or(|(most, bytes)| bytes <= most << 20)
    }
}

#[cfg(test)]
mod tests {
    use aeterna_forge::Visibility;

    use super::*;

    fn passes(change: impl Fn(&mut ConnectionFilter, &mut ListedRepository)) -> bool {
        let mut filter = ConnectionFilter::default();
        let mut listed = ListedRepository {
            id: "7".to_owned(),
            name: "acme/api-server".to_owned(),
            url: "https://git.example.com/acme/api-server.git".to_owned(),
            shown_to: Visibility::Members,
            fork: true,
            archived: true,
            empty: false,
            topics: vec!["Payments".to_owned()],
            description: String::new(),
            bytes: Some(3 << 20),
            pushed: String::new(),
            has_wiki: false,
            clone_urls: Vec::new(),
            stamp: String::new(),
            sets: None,
        };
        change(&mut filter, &mut listed);
        Filter::new(&filter).unwrap().passes(&listed)
    }

    #[test]
    fn repositories_pass_unless_excluded() {
        assert!(passes(|_, _| {}));
        assert!(!passes(|_, listed| listed.empty = true));
        assert!(!passes(|filter, _| filter.no_forks = true));
        assert!(!passes(|filter, _| filter.no_archived = true));
        for (megabytes, is_added) in [(2, false), (3, true)] {
            assert_eq!(passes(|filter, _| filter.max_megabytes = Some(megabytes)), is_added);
        }
        let named = |text: &str| vec![text.to_owned()];
        for (glob, is_match) in [("acme/api-*", true), ("api-*", true), ("acme/web", false)] {
            assert_eq!(passes(|filter, _| filter.include = named(glob)), is_match, "{glob}");
            assert_eq!(passes(|filter, _| filter.exclude = named(glob)), !is_match, "{glob}");
        }
        assert!(passes(|filter, _| filter.topics = named("payments")));
        assert!(!passes(|filter, _| filter.topics = named("web")));
    }
}
