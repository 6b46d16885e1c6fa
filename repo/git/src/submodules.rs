//! Reads `.gitmodules`.

/// Returns the path and the URL of each submodule; nothing if the text is malformed.
pub fn submodule_urls(gitmodules: &[u8]) -> Vec<(Vec<u8>, String)> {
    // Unlike reading a repository's configuration, this follows no `include`.
    let file = gix::submodule::File::from_bytes(gitmodules, None, &gix::config::File::default());
    let Ok(file) = file else { return Vec::new() };
    let entry = |name| {
        let url = file.config().string_by("submodule", Some(name), "url")?;
        Some((file.path(name).ok()?.to_vec(), url.to_string()))
    };
    file.names().filter_map(entry).collect()
}
