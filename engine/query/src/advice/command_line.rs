//! Recognizes command-line options in a query: `rm -rf` searches for `-rf`, while `foo -bar` excludes `bar`.

use crate::error::AlertCode;
use crate::interpreter::interpret::{Interpreter, quoted};
use crate::syntax::lex::Token;

/// Commands whose options often have one dash and more than two letters.
const COMMANDS: [&str; 36] = [
    "awk",
    "bash",
    "cargo",
    "cc",
    "chmod",
    "clang",
    "cmake",
    "cp",
    "curl",
    "docker",
    "ffmpeg",
    "find",
    "g++",
    "gcc",
    "git",
    "grep",
    "java",
    "javac",
    "kubectl",
    "ls",
    "mvn",
    "openssl",
    "perl",
    "ps",
    "python",
    "rm",
    "rsync",
    "sed",
    "sh",
    "ssh",
    "sudo",
    "tar",
    "terraform",
    "unzip",
    "wget",
    "zip",
];

/// Returns whether a word that begins with one `-` is written as an option: one or two letters or digits (`-l`, `-rf`),
/// a number with an optional letter before it (`-9`, `-c10`), or `-name=value`. Excluding such short texts would
/// exclude nearly all documents.
pub(crate) fn is_option(word: &str) -> bool {
    let Some(option) = word.strip_prefix('-') else { return false };
    let name = option.split('=').next().unwrap_or(option);
    let is_name = name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'));
    if !is_name || name.len() < option.len() {
        return is_name;
    }
    let number = option.strip_prefix(|c: char| c.is_ascii_alphabetic()).unwrap_or(option);
    let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    is_number || option.len() <= 2 && option.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Alerts on longer options of a well-known command, such as `tar -xzf`, which are read as exclusions.
pub(crate) fn excluded_options(tokens: &[Token], interpreter: &mut Interpreter<'_>) {
    let Some(Token::Term(command)) = tokens.first() else { return };
    if !command.is_word() || !COMMANDS.contains(&command.value.text.as_str()) {
        return;
    }
    for pair in tokens.windows(2) {
        let [Token::Not(dash), Token::Term(term)] = pair else { continue };
        if dash.end != term.position.start || !term.is_word() {
            continue;
        }
        let text = &term.value.text;
        let option = quoted(&format!("-{text}"));
        interpreter.alert_with(
            AlertCode::ExcludedOption,
            &(dash.start..term.position.end),
            format!("`-{text}` excludes `{text}`; to search for the option, write `{option}`"),
            Some(&option),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_distinguished_from_exclusions() {
        for option in ["-l", "-rf", "-c10", "-9", "-100", "-O2", "-std=c++17", "-n=5"] {
            assert!(is_option(option), "{option}");
        }
        for excluded in
            ["-bar", "-foo", "-v1beta", "-file:x", "-é", "-中文", "-\"a b\"", "-/a/", "-a.b"]
        {
            assert!(!is_option(excluded), "{excluded}");
        }
    }
}
