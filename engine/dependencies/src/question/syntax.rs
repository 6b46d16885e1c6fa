//! The forms of a name. A text that would only look like an absent package is refused.

use super::InvalidQuestion;
use crate::Ecosystem;

const MAX_NAME_BYTES: usize = 256;
/// Precedes the last part of the names that a question asks for.
pub(super) const ANY_START: &str = "*/";
/// The types of package URLs, besides the names of the ecosystems.
const OTHER_TYPES: [(&str, Ecosystem); 4] = [
    ("golang", Ecosystem::Go),
    ("github", Ecosystem::Actions),
    ("githubactions", Ecosystem::Actions),
    ("oci", Ecosystem::Docker),
];
/// The databases whose ids begin with a year.
const DATABASES: [&str; 6] = ["CVE", "GO", "MAL", "OSV", "PYSEC", "RUSTSEC"];
/// The names under which advisories list Go itself.
const GO_ITSELF: [&str; 2] = ["stdlib", "toolchain"];
/// The first parts of Maven's groups, which are reversed domains.
const TOP_DOMAINS: [&str; 4] = ["com", "io", "net", "org"];
const ARCHIVES: [&str; 4] = [".jar", ".tar.gz", ".tgz", ".whl"];

fn ecosystem_of(kind: &str) -> Option<Ecosystem> {
    let mut all = Ecosystem::ALL.into_iter().map(|one| (one.name(), one)).chain(OTHER_TYPES);
    all.find(|row| row.0.eq_ignore_ascii_case(kind)).map(|row| row.1)
}

/// Splits `pkg:TYPE/` off a package URL, and decodes the rest. Qualifiers only narrow a package, and are dropped.
pub(super) fn without_type(text: &str) -> Result<(Option<Ecosystem>, String), InvalidQuestion> {
    let url = text.split_once(':').filter(|parts| parts.0.eq_ignore_ascii_case("pkg"));
    let Some((kind, rest)) = url.and_then(|parts| parts.1.split_once('/')) else {
        return Ok((None, text.to_owned()));
    };
    let Some(ecosystem) = ecosystem_of(kind) else {
        let known = Ecosystem::ALL.map(Ecosystem::name).join(", ");
        return Err(InvalidQuestion(format!(
            "`pkg:{kind}` is none of the ecosystems {known}; leave it out to find the files that name the package"
        )));
    };
    if let Some((_, subpath)) = rest.split_once('#')
        && ecosystem == Ecosystem::Go
        && !subpath.is_empty()
    {
        return Err(InvalidQuestion(format!(
            "`#{subpath}` may be a module of its own; append it to the name, or leave it out for the module above it"
        )));
    }
    let mut pieces = rest.split(['?', '#']).next().unwrap_or(rest).split('%');
    let mut decoded = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let byte = |(digits, rest)| Some((u8::from_str_radix(digits, 16).ok()?, rest));
        let (byte, rest) = piece.split_at_checked(2).and_then(byte).unwrap_or((b'%', piece));
        decoded.push(char::from(byte));
        decoded.push_str(rest);
    }
    if ecosystem == Ecosystem::Maven && !decoded.starts_with(ANY_START) {
        decoded = decoded.replacen('/', ":", 1);
    }
    Ok((Some(ecosystem), decoded))
}

pub(super) fn check_name(name: &str, ecosystem: Option<Ecosystem>) -> Result<(), InvalidQuestion> {
    let (before, after) = name.split_once(':').unwrap_or_default();
    let is_tag = after == "latest"
        || after.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit())
        || before.contains('/');
    let has_port = after.contains('/') && after.starts_with(|c: char| c.is_ascii_digit());
    let reason = if is_advisory(name) {
        "is an advisory; ask for its package and the affected versions, such as `lodash@<4.17.23`"
            .to_owned()
    } else if GO_ITSELF.contains(&name) && ecosystem.is_none_or(|one| one == Ecosystem::Go) {
        "is Go itself, which is no dependency; `path:go.mod /^(go|toolchain) /` finds its versions"
            .to_owned()
    } else if !is_name(name) {
        "is not a package name; write NAME or NAME@VERSION, such as `lodash@<4.17.23`".to_owned()
    } else if ecosystem.is_none() && !is_tag && ecosystem_of(before).is_some() {
        format!("is not a package name; write `pkg:{before}/{after}`")
    } else if is_tag && !has_port && ecosystem != Some(Ecosystem::Maven) {
        format!("seems to end with a version; write it after an `@`, as in `{before}@1.2`")
    } else if after.contains('/') && !has_port || ARCHIVES.iter().any(|end| name.ends_with(end)) {
        "is a file or an address; write NAME or NAME@VERSION, such as `lodash@<4.17.23`".to_owned()
    } else if ecosystem.is_none()
        && let Some(coordinates) = maven_coordinates(name)
    {
        format!("is not a package name; for Maven, write `{coordinates}`")
    } else if ecosystem.is_none()
        && let Some((stem, version)) = split_release(name)
    {
        format!("seems to end with a version; write it after an `@`, as in `{stem}@{version}`")
    } else if let Some(ecosystem) = ecosystem.filter(|one| !has_form_of(name, *one)) {
        format!("is not the name of a package in {}", ecosystem.name())
    } else {
        return Ok(());
    };
    Err(InvalidQuestion(format!("`{name}` {reason}")))
}

/// Returns `org.acme:core` for `org.acme/core` and `org/acme/core`. Hosts end with their top domain instead.
fn maven_coordinates(name: &str) -> Option<String> {
    let (group, artifact) = name.rsplit_once('/')?;
    let (top, _) = group.split_once(['.', '/'])?;
    let host = name.split('/').next()?;
    let is_host = host.rsplit_once('.').is_some_and(|parts| TOP_DOMAINS.contains(&parts.1));
    (TOP_DOMAINS.contains(&top) && !is_host)
        .then(|| format!("{}:{artifact}", group.replace('/', ".")))
}

/// Splits `lodash-4.17.21`. Some names end with two numbers, as `jsp-2.1` does.
fn split_release(name: &str) -> Option<(&str, &str)> {
    let (stem, version) = name.rsplit_once(['-', '/'])?;
    let numbers = Vec::from_iter(version.trim_start_matches('v').split('.'));
    let is_release = numbers.len() >= 3 && numbers.iter().all(|part| part.parse::<u64>().is_ok());
    is_release.then_some((stem, version))
}

/// Whether a package of the ecosystem can have this name.
pub(super) fn has_form_of(name: &str, ecosystem: Ecosystem) -> bool {
    if name.starts_with('@') {
        ecosystem == Ecosystem::Npm
    } else if name.contains('/') {
        matches!(ecosystem, Ecosystem::Go | Ecosystem::Actions | Ecosystem::Docker)
    } else {
        ecosystem == Ecosystem::Maven || !name.contains(':')
    }
}

fn is_advisory(name: &str) -> bool {
    let is_number = |part: &str| part.len() >= 3 && part.bytes().all(|byte| byte.is_ascii_digit());
    match *Vec::from_iter(name.to_ascii_uppercase().split('-')) {
        ["GHSA", first, second, third] => [first, second, third].iter().all(|part| part.len() == 4),
        [database, year, _] => DATABASES.contains(&database) && is_number(year),
        _ => false,
    }
}

pub(super) fn is_name(name: &str) -> bool {
    let is_part = |part: &str| {
        part.bytes().any(|byte| byte.is_ascii_alphanumeric())
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./~".contains(&byte))
    };
    name.len() <= MAX_NAME_BYTES
        && !name.ends_with('.')
        && name.split('/').all(|part| !matches!(part, "" | "." | ".."))
        && match (name.strip_prefix('@'), name.split_once(':')) {
            (Some(scoped), _) => scoped.matches('/').count() == 1 && is_part(scoped),
            (None, Some((group, artifact))) => {
                is_part(group) && is_part(artifact) && group != "pkg"
            }
            (None, None) => is_part(name),
        }
}
