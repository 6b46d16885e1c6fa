//! `go.mod` and `go.work`.

use std::collections::{HashMap, HashSet};

use crate::listing::Listing;
use crate::{Unread, tree};

/// No directive that is read has more arguments than `a v1 => b v2`.
const MAX_WORDS: usize = 8;
const MAX_LINES: usize = 200_000;
/// From Go 1.17 on, `go.mod` lists all modules of the build.
const FIRST_COMPLETE_RELEASE: u32 = 17;

struct Directive<'a, 'w> {
    verb: &'a str,
    arguments: &'w [&'a str],
    comment: &'a str,
}

/// Calls `visit` for each directive. It returns whether the directive is valid.
fn directives<'a>(
    text: &'a str,
    mut visit: impl FnMut(Directive<'a, '_>) -> bool,
) -> Result<(), Unread> {
    let mut block = None;
    for (number, line) in text.lines().enumerate() {
        if number > MAX_LINES {
            return Err(Unread::TooLarge);
        }
        let (code, comment) = line.split_once("//").unwrap_or((line, ""));
        let code = code.trim();
        if code.is_empty() || code == ")" && block.take().is_some() {
            continue;
        }
        if block.is_none()
            && let Some((verb, rest)) = code.split_once('(')
            && matches!(rest.trim(), "" | ")")
        {
            block = rest.is_empty().then_some(verb.trim());
            continue;
        }
        let mut words = code.split_whitespace().map(|word| word.trim_matches(['"', '`']));
        let verb = block.or_else(|| words.next()).unwrap_or_default();
        let arguments: Vec<_> = words.take(MAX_WORDS).collect();
        if !visit(Directive { verb, arguments: &arguments, comment: comment.trim() }) {
            return Err(Unread::invalid("directive", number + 1));
        }
    }
    block.map_or(Ok(()), |verb| Err(Unread::invalid_at("block", text, tree::offset(text, verb))))
}

pub(super) fn module(text: &str) -> Option<&str> {
    let mut module = None;
    // Damage further down does not change the module's name.
    _ = directives(text, |directive| {
        if directive.verb == "module" {
            module = directive.arguments.first().copied();
        }
        module.is_none()
    });
    module
}

/// Whether a `go.mod` or `go.work` is of a release of Go for which the checksums beside it add no module.
pub fn lists_indirect_modules(content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content);
    let release = text.lines().find_map(|line| line.trim().strip_prefix("go 1."));
    let number = release.and_then(|text| text.split(|c: char| !c.is_ascii_digit()).next());
    number
        .and_then(|text| text.parse::<u32>().ok())
        .is_some_and(|one| one >= FIRST_COMPLETE_RELEASE)
}

pub(super) fn manifest(text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    let mut required = Vec::new();
    // The target of a replacement by a folder is `None`.
    let mut replacements = HashMap::new();
    directives(text, |directive| {
        match (directive.verb, directive.arguments) {
            ("require", &[module, version]) if version != "(" => {
                let indirect = directive.comment.split(';').next() == Some("indirect");
                required.push((module, version, !indirect));
            }
            ("replace", [module, "=>", target @ ..] | [module, _, "=>", target @ ..])
                if !target.is_empty() =>
            {
                let version = directive.arguments.get(1).copied().filter(|word| *word != "=>");
                replacements.insert((*module, version), <[&str; 2]>::try_from(target).ok());
            }
            (
                "module" | "go" | "toolchain" | "godebug" | "exclude" | "retract" | "tool"
                | "ignore" | "use",
                _,
            ) => {}
            ("require" | "replace", _) => return false,
            (verb, words) => {
                return !out.concerns(verb) && !words.iter().any(|word| out.concerns(word));
            }
        }
        true
    })?;
    let mut add = |module: &str, version, direct| {
        out.lock(module, tree::offset(text, module), version, direct)
    };
    for &(module, version, direct) in &required {
        match replacements.get(&(module, Some(version))).or(replacements.get(&(module, None))) {
            None => add(module, Some(version), Some(direct)),
            Some(None) => add(module, None, Some(direct)),
            Some(&Some([target, version])) => {
                add(target, Some(version), Some(direct));
                // A fork's version says nothing about that of the original.
                if target != module {
                    add(module, None, Some(direct));
                }
            }
        }
    }
    // A replacement also applies to a module that only other modules require.
    let required: HashSet<_> = required.iter().map(|row| row.0).collect();
    for (replaced, target) in replacements {
        match target {
            _ if required.contains(replaced.0) => {}
            Some([target, version]) => add(target, Some(version), None),
            None => add(replaced.0, None, None),
        }
    }
    Ok(())
}
