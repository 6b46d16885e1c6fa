//! Renders the API's messages. Their advice names commands; a command that has a page becomes a link to that page.

use super::code::escape;
use super::html::Html;
use super::links;

const LINK_START: &str = "<a class=\"advice\" href=\"";

/// The page that takes the place of a command in a sentence.
struct Replacement {
    /// The button or option on the page, if the sentence needs it as its subject.
    control: Option<&'static str>,
    title: &'static str,
    link: String,
}

fn replacement(command: &str, repository: Option<&str>) -> Option<Replacement> {
    let words: Vec<&str> = command.strip_prefix("aeterna ").unwrap_or(command).split(' ').collect();
    // Placeholders are written in capitals.
    let is_value =
        |word: &&str| !word.starts_with('-') && !word.bytes().all(|byte| byte.is_ascii_uppercase());
    let value = words.get(2).copied().filter(is_value);
    let page = |title: &'static str, link: &str| Replacement {
        control: None,
        title,
        link: link.to_owned(),
    };
    let of_repository = |control: Option<&'static str>, part: &str, list: &str| {
        let link = match value.or(repository) {
            Some(name) => format!("{}{part}", links::repository(name)),
            None => format!("/repositories{list}"),
        };
        Replacement { control, title: "the repository’s page", link }
    };
    Some(match words.as_slice() {
        ["repo", "show", ..] => of_repository(None, "", ""),
        ["repo", "sync", ..] => of_repository(Some("Sync"), "", ""),
        ["repo", "restore", ..] => of_repository(Some("Restore"), "", "?state=archived"),
        ["repo", "rm", ..] => of_repository(Some("Remove"), "", ""),
        ["repo", "set", "--branch" | "--name" | "--exclude-path"] => {
            of_repository(Some("Change"), "", "")
        }
        ["repo", "not-indexed"] => of_repository(Some("Not indexed"), "/-/not-indexed", ""),
        ["repo", "list"] => page("the page Repositories", "/repositories"),
        ["repo", "add"] => page("the page Repositories", "/repositories#add"),
        ["credential", "add", ..] => {
            let prefix = links::value(value.unwrap_or_default());
            page("the page Credentials", &format!("/credentials?prefix={prefix}#add"))
        }
        ["credential", "rotate", ..] | ["credential", "list"] => {
            page("the page Credentials", "/credentials")
        }
        ["connect", "show", ..] | ["connect", "list" | "--help"] => {
            page("the page Forges", "/forges")
        }
        ["connect", _, "--pull-requests" | "--issues"] => {
            Replacement { control: Some("Change"), ..page("the page Forges", "/forges") }
        }
        ["request", "create"] => page("the page Requests", "/requests#new"),
        ["request", "list"] => page("the page Requests", "/requests"),
        ["token", "list"] => page("the page Tokens", "/tokens"),
        ["alert", "list"] => page("the page Alerts", "/alerts"),
        ["account", "list"] => page("the page Accounts", "/accounts"),
        ["cluster", "status"] => page("the page Cluster", "/cluster"),
        ["docs", name] => page("the manual", &format!("/help/{}", links::value(name))),
        _ => return None,
    })
}

impl Replacement {
    /// Writes the text before the command, with its last word adapted, and then the page.
    fn write(&self, before: &str, html: &mut Html) {
        let endings: &[(&str, &str)] = match self.control {
            Some(_) => &[(" run ", " use ")],
            None => &[(" with ", " on "), (" run ", " open "), (": ", ": see ")],
        };
        let adapted =
            endings.iter().find_map(|(old, new)| Some((before.strip_suffix(*old)?, *new)));
        let (start, ending) = adapted.unwrap_or((before, ""));
        escape(start, html);
        html.0.push_str(ending);
        if let Some(control) = self.control {
            html.0.extend(["“", control, "” on "]);
        }
        html.0.push_str(LINK_START);
        escape(&self.link, html);
        html.0.extend(["\">", self.title, "</a>"]);
    }
}

fn render(text: &str, repository: Option<&str>) -> Html {
    let (mut html, mut rest) = (Html::default(), text);
    while let Some((before, quoted)) = rest.split_once('`')
        && let Some((code, after)) = quoted.split_once('`')
    {
        let is_command = code.starts_with("aeterna ") || code.starts_with("repo ");
        if is_command && let Some(page) = replacement(code, repository) {
            page.write(before, &mut html);
        } else {
            escape(before, &mut html);
            html.0.push_str("<code>");
            escape(code, &mut html);
            html.0.push_str("</code>");
        }
        rest = after;
    }
    escape(rest, &mut html);
    html
}

/// Renders a message, with backquoted parts as code or links.
pub fn message(text: &str) -> Html {
    render(text, None)
}

/// Like [`message`]; commands without a name refer to this repository.
pub fn message_about(text: &str, repository: &str) -> Html {
    render(text, Some(repository))
}

/// A `summary` must not contain other controls, so a note shows the link of its message beside it.
impl Html {
    /// Returns a rendered message with its links as plain text.
    pub fn without_links(&self) -> Self {
        let mut parts = self.0.split(LINK_START);
        let mut text = parts.next().unwrap_or_default().to_owned();
        text.extend(parts.filter_map(|part| Some(part.split_once("\">")?.1)));
        Self(text.replace("</a>", ""))
    }

    /// Returns the first link of a rendered message; empty if it has none.
    pub fn first_link(&self) -> Self {
        let link = self
            .0
            .split(LINK_START)
            .nth(1)
            .and_then(|part| part.split_once("</a>")?.0.split_once("\">"));
        Self(
            link.map(|(to, title)| format!("<a href=\"{to}\">Open {title}</a>"))
                .unwrap_or_default(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_with_a_page_becomes_a_link() {
        for (text, expected) in [
            (
                "add one with `aeterna credential add a.b`",
                "add one on <a href=\"/credentials?prefix=a.b#add\">the page Credentials</a>",
            ),
            (
                "`repo sync` tries now",
                "“Sync” on <a href=\"/r/a/b\">the repository’s page</a> tries now",
            ),
            ("see `aeterna repo show c/d`", "see <a href=\"/r/c/d\">the repository’s page</a>"),
            ("run `aeterna cluster recover`", "run <code>aeterna cluster recover</code>"),
            ("no file has `token list`", "no file has <code>token list</code>"),
        ] {
            assert_eq!(message_about(text, "a/b").0.replace(" class=\"advice\"", ""), expected);
        }
        let note = message("`aeterna connect list` shows why");
        assert_eq!(note.without_links().0, "the page Forges shows why");
        assert_eq!(note.first_link().0, "<a href=\"/forges\">Open the page Forges</a>");
        assert!(!message("`aeterna repo show \"><b>`").0.contains("<b>"));
    }
}
