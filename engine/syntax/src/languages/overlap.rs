//! Finds the languages that a file belongs to besides the detected one.
//!
//! Detection picks one language, often by a guess: nothing in a header may tell C from C++. A search for a language
//! therefore also finds its dialects, and all files with one of its usual extensions.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::detect::{by_file_name, is_generic};
use super::table::TABLE;
use super::{Language, base_name};

/// Languages with the dialects that linguist does not count under them.
const DIALECTS: [(&str, &[&str]); 11] = [
    ("C++", &["Cuda", "HIP"]),
    ("Groovy", &["Gradle"]),
    ("JSON", &["JSON5", "JSONLD", "OASv2-json", "OASv3-json"]),
    ("Kotlin", &["Gradle Kotlin DSL"]),
    ("Lua", &["Luau", "Xmake"]),
    ("Markdown", &["MDX", "RMarkdown"]),
    ("Objective-C", &["Objective-C++"]),
    ("PHP", &["Blade", "HTML+PHP"]),
    ("SQL", &["HiveQL", "PLSQL", "PLpgSQL", "SQLPL", "TSQL"]),
    ("XML", &["Ant Build System"]),
    ("YAML", &["MiniYAML", "OASv2-yaml", "OASv3-yaml"]),
];

/// An extension that several languages share is usual for those that list it first. These are the exceptions: `.h`
/// comes first for no language, and `.rs` also for RenderScript.
const SHARED: [(&str, &[&str]); 22] = [
    (".cfg", &["HAProxy", "INI"]),
    (".cls", &["Apex", "ObjectScript", "TeX", "VBA", "Visual Basic 6.0"]),
    (".for", &["Formatted", "Fortran"]),
    (".frag", &["GLSL"]),
    (".h", &["C", "C++", "Objective-C"]),
    (".hh", &["C++", "Hack"]),
    (".html", &["HTML"]),
    (".json", &["JSON"]),
    (".lsp", &["Common Lisp", "NewLisp"]),
    (".m", &["MATLAB", "Mercury", "Objective-C", "Wolfram Language"]),
    (".md", &["Markdown"]),
    (".pm", &["Perl", "Raku"]),
    (".pp", &["Pascal", "Puppet"]),
    (".rs", &["Rust"]),
    (".sc", &["Scala", "SuperCollider"]),
    (".sol", &["Solidity"]),
    (".sql", &["PLSQL", "PLpgSQL", "SQL", "SQLPL", "TSQL"]),
    (".star", &["STAR", "Starlark"]),
    (".t", &["Perl", "Terra", "Turing"]),
    (".tpl", &["Go Template", "Smarty"]),
    (".txt", &["Text"]),
    (".yaml", &["YAML"]),
];

/// For each language, the others that include it.
static PARENTS: LazyLock<Vec<Vec<Language>>> = LazyLock::new(|| {
    let parents = |language: Language| {
        let listed = DIALECTS.iter().filter(|(_, dialects)| dialects.contains(&language.name()));
        let listed = listed.filter_map(|(parent, _)| Language::from_name(parent));
        Vec::from_iter(listed.chain([language.group()]).filter(|parent| *parent != language))
    };
    Language::all().map(parents).collect()
});

/// For each extension, the languages for which it is usual.
static USUAL: LazyLock<HashMap<&'static [u8], Vec<Language>>> = LazyLock::new(|| {
    let mut usual = HashMap::new();
    for (extension, all) in TABLE.by_extension.iter().filter(|(key, _)| !is_generic(key)) {
        let extension = extension.as_bytes();
        let is_usual = |one: &Language| all.len() == 1 || TABLE.is_primary(*one, extension);
        usual.insert(extension, Vec::from_iter(all.iter().copied().filter(is_usual)));
    }
    for (extension, names) in SHARED {
        let languages = names.iter().copied().filter_map(Language::from_name);
        usual.insert(extension.as_bytes(), languages.collect());
    }
    usual
});

pub(super) fn parents(language: Language) -> &'static [Language] {
    PARENTS.get(language.index()).map_or(&[], Vec::as_slice)
}

/// Returns the languages other than `detected` whose searches find a file. `path` is `None` if the repository states
/// the file's language, so that its extension does not count.
#[must_use]
pub fn further_languages(detected: Option<Language>, path: Option<&[u8]>) -> Vec<Language> {
    let name = base_name(path.unwrap_or_default());
    let lower = name.to_ascii_lowercase();
    let usual = memchr::memchr_iter(b'.', &lower).filter_map(|dot| USUAL.get(&lower[dot..]));
    // A well-known name decides between the languages of an extension: `go.mod` is not Modula-2.
    let usual = usual.filter(|languages| languages.len() == 1 || by_file_name(name).is_empty());
    let mut further = Vec::new();
    for language in usual.flatten().copied().chain(detected) {
        for one in parents(language).iter().copied().chain([language]) {
            if Some(one) != detected && !further.contains(&one) {
                further.push(one);
            }
        }
    }
    further
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::languages::detect;

    #[test]
    fn the_tables_name_known_languages() {
        let listed = DIALECTS.iter().chain(&SHARED).flat_map(|(_, names)| names.iter().copied());
        for name in listed.chain(DIALECTS.map(|(parent, _)| parent)) {
            assert_eq!(Language::from_name(name).map(Language::name), Some(name));
        }
    }

    #[test]
    fn no_guess_hides_a_file_with_a_usual_extension() {
        let mut lost = Vec::new();
        for (extension, all) in TABLE.by_extension.iter().filter(|(key, _)| !is_generic(key)) {
            let path = format!("src/File{extension}");
            let guesses = all.iter().copied().map(Some).chain([None, Language::from_name("Tcl")]);
            for guess in guesses {
                let further = further_languages(guess, Some(path.as_bytes()));
                for one in all {
                    let is_usual = all.len() == 1 || TABLE.is_primary(*one, extension.as_bytes());
                    if is_usual && guess != Some(*one) && !further.contains(one) {
                        lost.push(one.name());
                    }
                }
            }
        }
        lost.sort_unstable();
        lost.dedup();
        // These borrow the extension of a far more common language, so only their content identifies them.
        let expected = "Adblock Filter List, Ecmarkup, GCC Machine Description, MiniYAML, OASv2-json, \
            OASv2-yaml, OASv3-json, OASv3-yaml, RenderScript, Vim Help File";
        assert_eq!(lost.join(", "), expected);
    }

    #[test]
    fn a_file_of_one_language_belongs_to_no_other() {
        for path in ["a.c", "a.cpp", "a.rs", "a.ts", "a.md", "a.php", "a.yaml", "go.mod", "a.so.1"]
        {
            let detected = detect(path.as_bytes(), b"a: b\n");
            assert_eq!(further_languages(detected, Some(path.as_bytes())), [], "{path}");
        }
    }
}
