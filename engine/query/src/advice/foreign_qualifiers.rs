//! Advice on qualifiers of Zoekt, GitHub and Sourcegraph that this language lacks.

use crate::syntax::qualifiers::Qualifier;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advice {
    pub message: String,
    /// Text to write instead; empty to omit the qualifier, `None` if there is no equivalent.
    pub replacement: Option<String>,
}

fn write(replacement: impl Into<String>) -> Option<Advice> {
    let replacement = replacement.into();
    Some(Advice { message: format!("write `{replacement}`"), replacement: Some(replacement) })
}

fn leave_out(reason: &str) -> Option<Advice> {
    Some(Advice { message: format!("{reason}; leave it out"), replacement: Some(String::new()) })
}

fn explain(message: &str) -> Option<Advice> {
    Some(Advice { message: message.to_owned(), replacement: None })
}

/// Returns the advice for `name:value` if it is a qualifier in another search engine. Names that are frequent in code,
/// such as `size:`, `in:`, `public:` and `t:`, count only with a valid value.
pub(crate) fn advice(name: &str, value: &str) -> Option<Advice> {
    let yes = matches!(value, "yes" | "true" | "only");
    let no = matches!(value, "no" | "false");
    match name.to_ascii_lowercase().as_str() {
        "extension" | "ext" => write(format!("path:*.{}", value.trim_start_matches('.'))),
        "filename" => write(format!("path:**/{value}")),
        "pushed" => write(format!("updated:{value}")),
        "since" => write(format!("after:{value}")),
        "until" => write(format!("before:{value}")),
        // `CODEOWNERS` names teams and people with `@`, which no organisation's name has.
        "owner" if value.contains('@') => write(Qualifier::owned_by(value)),
        "owner" | "organization" | "organisation" => write(format!("org:{value}")),
        "repository" => write(format!("repo:{value}")),
        "revision" | "tag" => write(format!("rev:{value}")),
        "t" if matches!(value, "file" | "repo" | "filename" | "filematch") => {
            write(format!("type:{value}"))
        }
        "topics" => write(format!("topic:{value}")),
        "regex" => write(format!("/{value}/")),
        "visibility" if matches!(value, "public" | "private") => write(format!("is:{value}")),
        "visibility" => leave_out("all repositories that you may see are searched"),
        "public" if yes => write("is:public"),
        "public" if no => write("is:private"),
        "in" if value == "file" => leave_out("content is searched by default"),
        "in" if value == "path" => explain("put the word in `path:` instead"),
        "index" | "stable" if yes || no => leave_out("this changes nothing here"),
        "repogroup" => {
            explain("name the repositories with `set:`, `repo:`, `org:` or a regular expression")
        }
        "repohasfile" => explain(&format!("write `repo:has.path({value})`")),
        "repohascommitafter" => {
            explain("search for `type:commit after:DATE` to find recent commits")
        }
        "stars" | "followers" | "forks" | "help-wanted-issues" | "good-first-issues" => {
            explain("this repository attribute is not indexed; use `repo:` or `org:`")
        }
        "enterprise" | "saved" => explain("use `repo:` or `org:`"),
        "size" if value.starts_with(|c: char| c.is_ascii_digit() || "<>*".contains(c)) => {
            explain("documents cannot be filtered by size")
        }
        "message" | "msg" | "committer" => {
            explain("`message:` and `committer:` need `type:commit` or `type:diff`")
        }
        _ => None,
    }
}
