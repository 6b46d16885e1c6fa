//! The languages whose files use each other's definitions.

use aeterna_syntax::languages::Language;

/// A language may be in several families. A search for a language also finds those that linguist counts under it.
const FAMILIES: &[&[&str]] = &[
    &["C", "C++", "Objective-C", "Objective-C++", "Cuda", "Metal", "Yacc", "Lex"],
    &["Swift", "Objective-C", "Objective-C++"],
    &[
        "JavaScript",
        "TypeScript",
        "TSX",
        "Glimmer JS",
        "Glimmer TS",
        "CoffeeScript",
        "Vue",
        "Svelte",
        "Astro",
        "Marko",
        "Riot",
        "MDX",
        "EJS",
        "HTML",
    ],
    &[
        "Java",
        "Kotlin",
        "Scala",
        "Groovy",
        "Clojure",
        "Gradle",
        "Gradle Kotlin DSL",
        "Java Server Pages",
        "Groovy Server Pages",
    ],
    &["C#", "F#", "Visual Basic .NET", "HTML+Razor", "ASP.NET"],
    &["Ruby", "HTML+ERB", "Haml", "Slim"],
    &["PHP", "Hack", "HTML+PHP", "Blade", "Twig"],
    &["Python", "Cython", "Jupyter Notebook", "Jinja"],
    &["Go", "templ", "Go Template"],
    &["Elixir", "Erlang", "HTML+EEX"],
    &["Crystal", "HTML+ECR"],
];

/// Returns the languages that share definitions with this one, including itself; none if it is unknown.
pub fn family(language: Option<Language>) -> Vec<&'static str> {
    let Some(language) = language.map(Language::name) else { return Vec::new() };
    let mut members = vec![language];
    for member in FAMILIES.iter().filter(|family| family.contains(&language)).copied().flatten() {
        if !members.contains(member) {
            members.push(member);
        }
    }
    members
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_have_the_names_of_linguist() {
        for member in FAMILIES.concat() {
            assert_eq!(Language::from_name(member).map(Language::name), Some(member));
        }
    }
}
