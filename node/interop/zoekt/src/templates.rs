//! URL templates for pages on forges, which Zoekt's clients fill in.

use url::Url;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Templates {
    /// URL template for a file at a commit.
    pub file: String,
    /// URL template for a commit.
    pub commit: String,
    /// The fragment for a line, appended to the URL of its file.
    pub line: String,
}

/// Returns the templates for a remote's URL; empty ones if the host's name does not identify the
/// forge.
pub(crate) fn templates(url: &str) -> Templates {
    known(url).unwrap_or_default()
}

fn known(url: &str) -> Option<Templates> {
    let url = Url::parse(url).ok()?;
    let host = url.host_str()?;
    if host.split('.').nth(1) == Some("azure") && url.scheme() == "https" {
        let root = format!("https://{host}{}", url.path());
        return Some(Templates {
            file: format!("{root}?path=/{{{{.Path}}}}&version=GC{{{{.Version}}}}&_a=contents"),
            commit: format!("{root}/commit/{{{{.Version}}}}"),
            line:
                "&line={{.LineNumber}}&lineEnd={{.LineNumber}}&lineStartColumn=1&lineEndColumn=200"
                    .to_owned(),
        });
    }
    let (file, commit, line) = match host.split('.').next()? {
        "github" => (&["blob"][..], &["commit"][..], "#L"),
        "gitlab" => (&["-", "blob"][..], &["-", "commit"][..], "#L"),
        "bitbucket" if host == "bitbucket.org" => (&["src"][..], &["commits"][..], "#lines-"),
        "codeberg" | "gitea" | "forgejo" => (&["src", "commit"][..], &["commit"][..], "#L"),
        _ => return None,
    };
    // The port of an SSH URL is not the port of the web server.
    let port = match url.port() {
        Some(port) if url.scheme().starts_with("http") => format!(":{port}"),
        _ => String::new(),
    };
    let scheme = if url.scheme() == "http" { "http" } else { "https" };
    let path = url.path().trim_end_matches('/').trim_end_matches(".git");
    let root = format!("{scheme}://{host}{port}{path}");
    let joined = |parts: &[&str], variables: &str| {
        let parts: String = parts.iter().map(|part| format!(" \"{part}\"")).collect();
        format!("{{{{URLJoinPath \"{root}\"{parts} {variables}}}}}")
    };
    Some(Templates {
        file: joined(file, ".Version .Path"),
        commit: joined(commit, ".Version"),
        line: format!("{line}{{{{.LineNumber}}}}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_of_known_forges_are_linked() {
        for (url, file) in [
            (
                "https://github.com/a/b.git",
                r#"{{URLJoinPath "https://github.com/a/b" "blob" .Version .Path}}"#,
            ),
            (
                "ssh://git@github.com:22/a/b",
                r#"{{URLJoinPath "https://github.com/a/b" "blob" .Version .Path}}"#,
            ),
            (
                "http://gitlab.acme.test:81/g/h/b",
                r#"{{URLJoinPath "http://gitlab.acme.test:81/g/h/b" "-" "blob" .Version .Path}}"#,
            ),
            ("https://git.acme.test/a/b", ""),
            ("/srv/git/b", ""),
        ] {
            assert_eq!(templates(url).file, file, "{url}");
        }
        assert_eq!(templates("https://github.com/a/b").line, "#L{{.LineNumber}}");
    }
}
