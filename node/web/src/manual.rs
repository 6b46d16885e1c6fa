//! The pages of the manual. The program supplies them, so that this crate is not compiled again when they change.

use std::collections::BTreeSet;

use aeterna_node_api::similar;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};
use url::Url;

#[derive(Debug)]
pub struct Page {
    /// Path below `docs/`, without `.md`; `changelog` stands for `CHANGELOG.md`.
    pub name: &'static str,
    /// Heading under which the page is listed. Pages for contributors have none, and are only found by name.
    pub section: Option<&'static str>,
    pub text: &'static str,
}

impl Page {
    pub fn title(&self) -> &'static str {
        self.text.lines().next().unwrap_or_default().trim_start_matches("# ")
    }

    /// Returns the page's path in the source repository.
    fn path(&self) -> String {
        match self.name {
            "changelog" => "CHANGELOG.md".to_owned(),
            name => format!("docs/{name}.md"),
        }
    }
}

#[derive(Debug)]
pub struct Section<'a> {
    pub title: &'static str,
    pub pages: &'a [Page],
}

/// Returns the table of contents. The pages of a section must be adjacent.
pub fn sections(manual: &[Page]) -> Vec<Section<'_>> {
    let groups = manual.chunk_by(|a, b| a.section == b.section);
    groups.filter_map(|pages| Some(Section { title: pages.first()?.section?, pages })).collect()
}

/// Pages with the subjects that people ask for, where these differ from the page's name.
const SUBJECTS: [(&str, &[&str]); 14] = [
    ("getting-started", &["start", "quickstart", "tutorial"]),
    ("packages", &["install", "installation"]),
    ("query-language", &["query", "syntax", "regex"]),
    ("command-line", &["cli"]),
    ("local", &["grep"]),
    ("agents-and-editors", &["mcp", "agents", "editors"]),
    ("forges", &["gitlab", "gitea", "forgejo", "bitbucket", "azure", "gerrit", "webhook"]),
    ("access", &["permissions", "policies", "tokens", "oidc", "sso"]),
    ("observability", &["metrics", "logs", "prometheus"]),
    ("upgrades", &["upgrade"]),
    ("kubernetes", &["helm", "k8s"]),
    ("recovery", &["backup", "restore"]),
    ("configuration", &["config", "settings"]),
    ("http-api", &["api"]),
];

/// Number of pages that are offered for an unknown name.
const MAX_OFFERS: usize = 4;

/// Finds a page by its name or by a subject, in any letter case.
pub fn find<'a>(manual: &'a [Page], name: &str) -> Option<&'a Page> {
    let is_asked = |other: &str| other.eq_ignore_ascii_case(name);
    let about = SUBJECTS.iter().filter(|(_, subjects)| subjects.iter().copied().any(is_asked));
    let mut names = std::iter::once(name).chain(about.map(|(page, _)| *page));
    names.find_map(|name| manual.iter().find(|page| page.name.eq_ignore_ascii_case(name)))
}

/// Returns the pages that an unknown name may mean: those with the name in a heading, or else the one with the nearest name.
pub fn offers(manual: &[Page], name: &str) -> Vec<&'static str> {
    let words = name.to_lowercase().replace('-', " ");
    let listed = || manual.iter().filter(|page| page.section.is_some());
    let has_heading = |page: &&Page| {
        let mut headings = page.text.lines().filter(|line| line.starts_with('#'));
        headings.any(|heading| heading.to_lowercase().contains(&format!(" {words}")))
    };
    let offers =
        Vec::from_iter(listed().filter(has_heading).map(|page| page.name).take(MAX_OFFERS));
    if !offers.is_empty() {
        return offers;
    }
    let subjects = SUBJECTS.iter().flat_map(|(_, subjects)| subjects.iter().copied());
    let names = Vec::from_iter(listed().map(|page| page.name).chain(subjects).map(str::to_owned));
    let nearest = similar::nearest(name, &names).and_then(|name| find(manual, name));
    Vec::from_iter(nearest.map(|page| page.name))
}

/// Base URL for links to files that are not compiled in.
const REPOSITORY: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/main/");

pub fn html_of(manual: &[Page], page: &Page) -> String {
    let parser = Parser::new_ext(page.text, Options::ENABLE_TABLES);
    // The only HTML in these pages is comments.
    let is_shown = |event: &Event<'_>| !matches!(event, Event::Html(_) | Event::InlineHtml(_));
    let events: Vec<Event<'_>> = parser.filter(is_shown).collect();
    let mut anchors = anchors(&events).into_iter();
    let events = events.into_iter().map(|event| match event {
        Event::Start(Tag::Heading { level, classes, attrs, .. }) => {
            let id = anchors.next().map(Into::into);
            Event::Start(Tag::Heading { level, id, classes, attrs })
        }
        // Images are not compiled in, so they become links to the repository.
        Event::Start(
            Tag::Link { link_type, dest_url, title, id }
            | Tag::Image { link_type, dest_url, title, id },
        ) => {
            let dest_url = target(manual, page, &dest_url).into();
            Event::Start(Tag::Link { link_type, dest_url, title, id })
        }
        Event::End(TagEnd::Image) => Event::End(TagEnd::Link),
        other => other,
    });
    let mut text = String::new();
    html::push_html(&mut text, events);
    text
}

/// Returns the anchor of each heading by GitHub's rule: lower case, without punctuation, with
/// hyphens for spaces, and with a number for repeats.
fn anchors(events: &[Event<'_>]) -> Vec<String> {
    let mut anchors = Vec::new();
    let mut known = BTreeSet::new();
    let mut heading: Option<String> = None;
    for event in events {
        match (event, &mut heading) {
            (Event::Start(Tag::Heading { .. }), _) => heading = Some(String::new()),
            (Event::Text(text) | Event::Code(text), Some(heading)) => heading.push_str(text),
            (Event::End(TagEnd::Heading(_)), Some(text)) => {
                let kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
                let plain: String = text.to_lowercase().chars().filter(kept).collect();
                let plain = plain.replace(' ', "-");
                let numbered = (1..).map(|number| format!("{plain}-{number}"));
                let mut names = std::iter::once(plain.clone()).chain(numbered);
                anchors.extend(names.find(|name| known.insert(name.clone())));
                heading = None;
            }
            _ => {}
        }
    }
    anchors
}

/// Resolves a link to a page of this server, a file in the source repository, or another site.
fn target(manual: &[Page], page: &Page, link: &str) -> String {
    let here = Url::parse(&format!("{REPOSITORY}{}", page.path()));
    let Ok(url) = here.and_then(|here| here.join(link)) else { return link.to_owned() };
    let on_server = || {
        let path = url.as_str().strip_prefix(REPOSITORY)?;
        let (path, anchor) = path.split_once('#').unwrap_or((path, ""));
        let renamed = || find(manual, path.strip_prefix("docs/")?.strip_suffix(".md")?);
        let page = manual.iter().find(|page| page.path() == path).or_else(renamed)?;
        let mark = if anchor.is_empty() { "" } else { "#" };
        Some(format!("/help/{}{mark}{anchor}", page.name))
    };
    on_server().unwrap_or_else(|| url.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_to_pages_or_to_the_repository() {
        let names =
            ["access", "changelog", "chaos", "cluster", "decisions/README", "forges", "packages"];
        let manual = names.map(|name| Page { name, section: None, text: "" });
        let of_repository = |path: &str| format!("{REPOSITORY}{path}");
        for (page, link, to) in [
            ("access", "packages.md", "/help/packages".to_owned()),
            ("access", "forges.md#certificates", "/help/forges#certificates".to_owned()),
            ("access", "#permissions", "/help/access#permissions".to_owned()),
            ("decisions/README", "../cluster.md", "/help/cluster".to_owned()),
            ("access", "../CHANGELOG.md#010", "/help/changelog#010".to_owned()),
            ("changelog", "docs/access.md", "/help/access".to_owned()),
            ("access", "../policies/default.cedar", of_repository("policies/default.cedar")),
            ("chaos", "chaos-report.svg", of_repository("docs/chaos-report.svg")),
            ("access", "https://docs.opal.ac/x", "https://docs.opal.ac/x".to_owned()),
        ] {
            assert_eq!(target(&manual, find(&manual, page).unwrap(), link), to, "{page}: {link}");
        }
    }
}
