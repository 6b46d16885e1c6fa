//! Definitions and references in small repositories.
//!
//! A file in `cases/` has several files, each after a line `--- path`, or `--- 1:path` for another repository. Marks
//! stand in front of names: `‹a›` defines `a`, `«a»` surely means it, `«a?»` likely means it, and `«»` means nothing
//! in these files.

#![allow(clippy::unwrap_used)]

mod excerpts;
mod hierarchy;
mod limits;
mod memory;

use aeterna_syntax::navigation::{Confidence, FileId, Limits, Resolver};
use memory::Memory;

struct Mark {
    file: FileId,
    start: u32,
    label: String,
    is_definition: bool,
    confidence: Confidence,
}

fn load(case: &str) -> (Memory, Vec<Mark>) {
    let mut memory = Memory::default();
    let mut marks = Vec::new();
    for section in format!("\n{case}").split("\n--- ").skip(1) {
        let (name, mut rest) = section.split_once('\n').unwrap();
        let (root, path) = name.split_once(':').unwrap_or(("0", name));
        let file = FileId { root: root.parse().unwrap(), path: path.into() };
        let mut text = String::new();
        while let Some((before, after)) = rest.split_once(['‹', '«']) {
            text.push_str(before);
            let is_definition = rest[before.len()..].starts_with('‹');
            let (label, after) = after.split_once(['›', '»']).unwrap();
            let confidence =
                if label.ends_with('?') { Confidence::Likely } else { Confidence::Sure };
            let label = label.trim_end_matches('?').to_owned();
            marks.push(Mark {
                file: file.clone(),
                start: text.len() as u32,
                label,
                is_definition,
                confidence,
            });
            rest = after;
        }
        memory.add(file, format!("{text}{rest}\n"));
    }
    (memory, marks)
}

fn check(case: &str) {
    let (memory, marks) = load(case);
    let describe = |file: &FileId, start: u32| {
        let text = &memory.file(file).unwrap().text[start as usize..];
        format!("{} `{:.30}`", file.path, text.lines().next().unwrap())
    };
    let mut mistakes = Vec::new();
    for mark in &marks {
        let here = describe(&mark.file, mark.start);
        let mut resolver =
            Resolver::new(&memory, Limits { time: std::time::Duration::MAX, ..Limits::default() });
        let Some(target) = resolver.definitions(&mark.file, mark.start) else {
            mistakes.push(format!("{here}: no name"));
            continue;
        };
        let first = target.definitions.first().filter(|it| it.confidence != Confidence::SameName);
        let found = first.map(|it| (describe(&it.file, it.name.start), it.confidence));
        let definition = marks.iter().find(|it| it.is_definition && it.label == mark.label);
        let expected = definition.map(|it| (describe(&it.file, it.start), mark.confidence));
        if found != expected || first.map(|it| it.name.start) != definition.map(|it| it.start) {
            mistakes.push(format!("{here}: found {found:?}, expected {expected:?}"));
        }
        if !mark.is_definition {
            continue;
        }
        for other in &marks {
            let references = resolver.references(&target, &other.file);
            let found =
                references.iter().find(|it| it.name.start == other.start).map(|it| it.confidence);
            let is_right = match found {
                None => true,
                Some(found) if other.label == mark.label => {
                    found == other.confidence && (!target.is_local || other.file == mark.file)
                }
                Some(found) => {
                    found == Confidence::SameName
                        || (found, other.confidence) == (Confidence::Likely, Confidence::Likely)
                }
            };
            if !is_right {
                mistakes
                    .push(format!("{here}: {} is {found:?}", describe(&other.file, other.start)));
            }
        }
    }
    assert!(marks.len() > 3 && mistakes.is_empty(), "{}", mistakes.join("\n"));
}

macro_rules! cases {
    ($($name:ident),*) => {$(
        #[test]
        fn $name() {
            let case = include_str!(concat!("cases/", stringify!($name), ".txt"));
            check(case);
            excerpts::check(case);
        }
    )*};
}

cases!(
    assignments,
    c,
    c_macros,
    c_sharp,
    c_sharp_names,
    commonjs,
    cpp,
    cpp_names,
    go,
    java,
    javascript,
    kotlin,
    kotlin_calls,
    others,
    overloads,
    packages,
    php,
    php_names,
    private,
    python,
    ruby,
    ruby_names,
    rust,
    typescript,
    typescript_config
);
