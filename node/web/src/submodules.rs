//! Links submodules to their repositories at the pinned commits.

use aeterna_node_api::repos::{File, Repository, Tree};
use aeterna_repo::git::submodule_urls;
use futures_util::future::join_all;

use super::files::FolderEntry;
use super::visitor::Visitor;
use super::{links, upstream};

/// Number of submodules of one page that are looked up.
const MAX_LINKED: usize = 50;

/// Sets the link of each submodule whose commit the visitor can read on this server.
pub async fn link(visitor: &Visitor, name: &str, revision: &str, entries: &mut [FolderEntry]) {
    if !entries.iter().any(|entry| entry.kind == "submodule") {
        return;
    }
    let about = links::api(name, "");
    let file = links::api(name, &format!("/file{}", links::api_path(b".gitmodules", revision)));
    let read = tokio::try_join!(visitor.get::<Repository>(&about), visitor.get::<File>(&file));
    let Ok((parent, file)) = read else { return };
    let (urls, parent) = (&submodule_urls(file.content.as_bytes()), &parent.url);
    let submodules = entries.iter_mut().filter(|entry| entry.kind == "submodule");
    join_all(submodules.take(MAX_LINKED).map(|entry| async move {
        let Some((_, url)) = urls.iter().find(|(path, _)| *path == entry.path) else { return };
        entry.link = page(visitor, &resolved(parent, url), &entry.object).await.unwrap_or_default();
    }))
    .await;
}

async fn page(visitor: &Visitor, url: &str, commit: &str) -> Option<String> {
    // A repository that was added over HTTPS is often named by its SSH address.
    let web = upstream::web_url(url).map(String::from);
    for url in [url].into_iter().chain(web.as_deref()) {
        if let Ok(Repository { name, .. }) = visitor.get(&links::api(url, "")).await {
            let root = links::api(&name, &format!("/tree{}", links::api_path(b"", commit)));
            visitor.get::<Tree>(&root).await.ok()?;
            return Some(links::path("tree", &name, b"", commit));
        }
    }
    None
}

/// Resolves a URL that starts with `./` or `../` against the parent's, as git does.
fn resolved(parent: &str, mut url: &str) -> String {
    if !url.starts_with("./") && !url.starts_with("../") {
        return url.to_owned();
    }
    let mut base = format!("{}/", parent.trim_end_matches('/'));
    loop {
        if let Some(rest) = url.strip_prefix("../") {
            base.pop();
            base.truncate(base.rfind(['/', ':']).map_or(0, |at| at + 1));
            url = rest;
        } else if let Some(rest) = url.strip_prefix("./") {
            url = rest;
        } else {
            return base + url;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::resolved;

    #[test]
    fn relative_urls_start_at_the_parent() {
        for (parent, url, expected) in [
            ("https://example.com/a/b.git", "../c.git", "https://example.com/a/c.git"),
            ("https://example.com/a/b/", "../../x/c", "https://example.com/x/c"),
            ("git@example.com:a/b", "../../x/c", "git@example.com:x/c"),
            ("https://example.com/a/b", "./c", "https://example.com/a/b/c"),
            ("https://example.com/a/b", "https://example.org/c", "https://example.org/c"),
        ] {
            assert_eq!(resolved(parent, url), expected);
        }
    }
}
