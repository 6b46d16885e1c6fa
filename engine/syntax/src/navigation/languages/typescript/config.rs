//! Reads `tsconfig.json` and `jsconfig.json`, which map the names of modules to paths.

use std::collections::BTreeMap;

use aeterna_dependencies::Ecosystem;
use serde_json::Value;

use crate::languages::Language;
use crate::navigation::files::{ancestors, folder, join, relative};
use crate::navigation::imports::split_package;
use crate::navigation::resolver::{FileNo, Resolver};

const FILE_NAMES: [&str; 2] = ["tsconfig.json", "jsconfig.json"];
/// Larger JSON files are not read as configurations.
const MAX_BYTES: usize = 512 << 10;
/// Limit on the configurations in one chain of `extends`, and on the `references` that are followed.
const MAX_CONFIGS: usize = 8;
/// Limit on the paths that are tried for one pattern.
const MAX_TARGETS: usize = 8;
/// The memory for one pattern and its paths, without their text.
const PATTERN_BYTES: usize = 256;
/// Stands for the folder of the configuration that is extending the others.
const CONFIG_DIR: &str = "${configDir}";

/// The settings of one file that affect imports.
#[derive(Debug)]
pub(crate) struct ModuleConfig {
    base_url: Option<String>,
    paths: Option<BTreeMap<String, Vec<String>>>,
    extends: Vec<String>,
    references: Vec<String>,
    /// An estimate of the memory use in bytes.
    pub(crate) size: usize,
}

impl ModuleConfig {
    /// Goes by the content, because `extends` can name any JSON file.
    pub(crate) fn parse(language: Language, content: &[u8]) -> Option<Self> {
        if !matches!(language.name(), "JSON" | "JSON with Comments") || content.len() > MAX_BYTES {
            return None;
        }
        let keys = ["\"compilerOptions\"", "\"extends\"", "\"references\""];
        keys.iter().find_map(|key| memchr::memmem::find(content, key.as_bytes()))?;
        let json = crate::json::parse_with_comments(content)?;
        let strings = |value: &Value| -> Vec<String> {
            let all = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let texts = all.iter().filter_map(|it| it.as_str().or_else(|| it["path"].as_str()));
            texts.take(MAX_TARGETS).map(str::to_owned).collect()
        };
        let options = &json["compilerOptions"];
        let paths = options["paths"].as_object();
        Some(Self {
            base_url: options["baseUrl"].as_str().map(str::to_owned),
            paths: paths
                .map(|all| all.iter().map(|(key, it)| (key.clone(), strings(it))).collect()),
            extends: strings(&json["extends"]),
            references: strings(&json["references"]),
            size: content.len() + PATTERN_BYTES * paths.map_or(0, serde_json::Map::len),
        })
    }
}

/// Returns the paths, without extensions, that the configuration nearest to a file gives a module, in order.
pub(super) fn paths_of(resolver: &mut Resolver<'_>, from: FileNo, module: &str) -> Vec<String> {
    let own = resolver.id(from).path.clone();
    let names = ancestors(&own).flat_map(|top| FILE_NAMES.map(|name| join(top, name)));
    let Some(nearest) = resolver.first_of(from, names.collect()) else { return Vec::new() };
    let mut paths = mapped(resolver, nearest, module);
    // A configuration may only list projects, such as `tsconfig.app.json` beside it, that have the settings.
    let parsed = resolver.parsed(nearest);
    for reference in parsed.module_config.iter().flat_map(|it| &it.references) {
        if paths.is_empty()
            && let Some(project) = named(resolver, nearest, reference)
            && ancestors(&own).any(|top| top == folder(&resolver.id(project).path))
        {
            paths = mapped(resolver, project, module);
        }
    }
    paths
}

/// Finds the configuration at a path that is relative to a file.
fn named(resolver: &mut Resolver<'_>, from: FileNo, path: &str) -> Option<FileNo> {
    let path = relative(folder(&resolver.id(from).path), path)?;
    resolver.first_of(from, vec![path.clone(), format!("{path}.json"), join(&path, FILE_NAMES[0])])
}

/// Returns a configuration and those that it extends, in order of priority.
fn chain(resolver: &mut Resolver<'_>, first: FileNo) -> Vec<FileNo> {
    let mut chain = Vec::new();
    let mut pending = vec![first];
    while chain.len() < MAX_CONFIGS
        && let Some(file) = pending.pop()
    {
        if chain.contains(&file) {
            continue;
        }
        chain.push(file);
        let parsed = resolver.parsed(file);
        for base in parsed.module_config.iter().flat_map(|it| &it.extends) {
            pending.extend(if base.starts_with('.') {
                named(resolver, file, base)
            } else {
                let (package, inner) = split_package(base);
                let found = resolver.in_package(file, Ecosystem::Npm, package, |it, manifest| {
                    let manifest = it.load(&manifest.file)?;
                    named(it, manifest, inner.unwrap_or_default())
                });
                found.map(|(config, _)| config)
            });
        }
    }
    chain
}

fn mapped(resolver: &mut Resolver<'_>, config: FileNo, module: &str) -> Vec<String> {
    let files: Vec<_> = chain(resolver, config)
        .into_iter()
        .map(|it| (resolver.id(it).clone(), resolver.parsed(it)))
        .collect();
    let configs =
        || files.iter().filter_map(|(id, it)| Some((folder(&id.path), it.module_config.as_ref()?)));
    let top = folder(&resolver.id(config).path);
    let resolve = |from: &str, path: &str| match path.strip_prefix(CONFIG_DIR) {
        Some(rest) => relative(top, rest),
        None => relative(from, path),
    };
    let base = configs().find_map(|(own, it)| resolve(own, it.base_url.as_ref()?));
    let mut found = Vec::new();
    if let Some((own, paths)) = configs().find_map(|(own, it)| Some((own, it.paths.as_ref()?))) {
        // An exact name wins, and then the longest prefix.
        let matches = paths.iter().filter_map(|(pattern, targets)| match pattern.split_once('*') {
            Some((start, end)) => {
                Some((start.len(), module.strip_prefix(start)?.strip_suffix(end)?, targets))
            }
            None => (pattern == module).then_some((usize::MAX, "", targets)),
        });
        if let Some((_, star, targets)) = matches.max_by_key(|(length, ..)| *length) {
            let from = base.as_deref().unwrap_or(own);
            found.extend(targets.iter().filter_map(|it| resolve(from, &it.replacen('*', star, 1))));
        }
    }
    found.extend(base.and_then(|base| relative(&base, module)));
    found
}
