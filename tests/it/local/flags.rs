//! `aeterna grep` beside ripgrep, flag by flag.

use std::io::Write;
use std::os::unix::fs::symlink;
use std::process::{Command, Output, Stdio};

use serde_json::Value;

use super::{User, outcome, write};
use crate::harness::{Git, binary, run};

/// Each line has the arguments of one command, separated by spaces.
const COMMANDS: &str = r"
parse
absent_everywhere
parse src
parse ./src/ docs
parse src/main.rs
parse src src/deep
parse absent src
parse build
parse linked
-n parse
-i PARSE
-S parse
-S Parse
-i ÉCLAIR
-i kelvin
-w parse
-x fn\sparse.*
-F parse()
-e parse -e Lexer
-f patterns
-v parse
-c parse
-c --include-zero parse
--count-matches parse
-l parse
-l0 parse
--files-without-match parse
-q parse
-q absent_everywhere
-o pars\w+
-r [$1] pa(rs)e
-m1 parse
-nA1 parse
-nB2 parse
-nC1 --heading parse
--context-separator == -C1 parse
--passthru Lexer
--vimgrep parse
--column -b parse
--color always parse
--color always --colors match:fg:blue -p parse
-I parse
-H parse src/main.rs
--trim parse
-M 20 parse
-M 20 --max-columns-preview parse
-U main\(\)\s\{\n\s+parse
-U --multiline-dotall main.*parse
--crlf parse$
parse$
--null-data parse
-a parse
--binary parse
parse logo.bin
-E latin1 caféparse
-E none parse
--no-unicode \xE9parse
(?-u:\xE9)parse
--hidden parse
--no-ignore parse
--no-ignore-vcs parse
--no-ignore-dot parse
--ignore-file patterns parse
-u parse
-uu -g !.git parse
-uuu -g !.git parse
-L parse
-g *.rs parse
-g *.log parse
-g !src parse
--iglob *.RS parse
-t rust parse
-T rust parse
-t log parse
--type-add own:*.md -t own parse
-d 1 parse
--max-filesize 60 parse
--files
--files -g *.rs src
--files --hidden -g !.git
--sortr path parse
--stop-on-nonmatch parse
--path-separator : parse
--field-match-separator | -n parse
^$
(unclosed
a\nb
--no-such-flag
-A x parse
-t no_such_type parse
";

fn project() -> Git {
    let wide: Vec<u8> = "\u{feff}wide parse\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let git = Git::with_files(
        "shop",
        &[
            ("src/main.rs", b"fn main() {\n    parse();\n}\n\nfn parse() {} // parse it\n"),
            (
                "src/deep/lexer.rs",
                b"struct Lexer;\nstruct Parser;\nlet a_long_name = parse_all(text);",
            ),
            ("docs/notes.md", "An éclair.\n\u{212a}elvin\nparse\r\n".as_bytes()),
            ("docs/marked.txt", "\u{feff}parse\n".as_bytes()),
            ("docs/wide.txt", &wide),
            ("docs/latin.txt", b"caf\xe9parse\n"),
            ("logo.bin", b"\0\x01parse\n"),
            ("late.bin", &[&b"parse\n"[..], &[b'\n'; 100_000], b"\0parse\n"].concat()),
            ("patterns", b"Lexer\ndocs\n"),
            (".hidden/notes", b"parse\n"),
            (".gitignore", b"build/\n*.log\n"),
            (".ignore", b"skipped.txt\n"),
            ("skipped.txt", b"parse\n"),
            ("empty", b""),
        ],
    );
    git.write("build/out.rs", b"parse\n");
    git.write("src/run.log", b"parse\n");
    git.write("untracked file.txt", b"parse\n");
    symlink("src/deep", git.path().join("linked")).unwrap();
    git
}

#[test]
fn output_and_status_are_those_of_ripgrep_with_and_without_the_index() {
    let (git, user) = (project(), User::new());
    user.wait_for_index(&git.path());
    for line in COMMANDS.trim().lines() {
        let arguments: Vec<&str> = ["--sort", "path"].into_iter().chain(line.split(' ')).collect();
        let expected = user.ripgrep(&git.path(), &arguments).output().unwrap();
        for own in [&[][..], &["--no-index"]] {
            let found = user.grep(&git.path(), &[own, &arguments].concat()).output().unwrap();
            assert_eq!(outcome(&found), outcome(&expected), "{line} {own:?}");
            assert_eq!(found.stderr.is_empty(), expected.stderr.is_empty(), "{line}: {found:?}");
        }
    }
    user.wait_for_index(&git.path().join("src"));
    assert!(user.run(&git.path(), &["grep", "--type-list"]).stdout.contains("\nrust: *.rs\n"));
}

#[test]
fn json_differs_from_that_of_ripgrep_only_in_the_summary_and_in_times() {
    let (git, user) = (project(), User::new());
    user.wait_for_index(&git.path());
    let messages = |mut command: Command| -> Vec<Value> {
        let message = |line: &str| {
            let mut message: Value = serde_json::from_str(line).unwrap();
            match message["type"].as_str().unwrap() {
                "end" => message["data"]["stats"]["elapsed"] = Value::Null,
                "summary" => message = message["data"]["stats"]["matches"].take(),
                _ => {}
            }
            message
        };
        run(&mut command).stdout.lines().map(message).collect()
    };
    let arguments = ["--json", "--sort=path", "-C1", "parse"];
    let expected = messages(user.ripgrep(&git.path(), &arguments));
    assert!(expected.len() > 20);
    assert_eq!(messages(user.grep(&git.path(), &arguments)), expected);
}

#[test]
fn standard_input_is_searched_if_it_is_a_pipe() {
    let (git, user) = (project(), User::new());
    // A server that the last command starts could outlive the test.
    user.wait_for_index(&git.path());
    let piped = |mut command: Command| -> Output {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(b"Lexer\nparse this\n").unwrap();
        child.wait_with_output().unwrap()
    };
    for arguments in [&["-n", "parse"][..], &["-H", "parse", "-"], &["-f", "-", "src/deep"]] {
        let expected = outcome(&piped(user.ripgrep(&git.path(), arguments)));
        assert_eq!(expected.0, Some(0));
        assert_eq!(outcome(&piped(user.grep(&git.path(), arguments))), expected, "{arguments:?}");
    }
}

#[test]
fn the_program_stands_in_for_rg_and_reads_its_configuration() {
    let (git, user) = (project(), User::new());
    let (link, flags) = (user.home.path().join("rg"), user.home.path().join("flags"));
    symlink(binary(), &link).unwrap();
    write(user.home.path(), "flags", "# mine\n--ignore-case\n--line-number\n");
    let mut command = user.prepare(Command::new(link), &git.path());
    let ran = run(command.env("RIPGREP_CONFIG_PATH", flags).args(["LEXER", "src/deep/lexer.rs"]));
    assert_eq!((ran.code, ran.stdout.as_str()), (0, "1:struct Lexer;\n"), "{ran:?}");
}

#[test]
fn a_flag_that_is_not_supported_is_refused_by_name() {
    let (git, user) = (project(), User::new());
    for (flag, name) in [("-P", "pcre2"), ("--trace", "--trace"), ("--engine=pcre2", "pcre2")] {
        let ran = run(&mut user.grep(&git.path(), &[flag, "parse"]));
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{ran:?}");
        assert!(ran.stderr.to_lowercase().contains(name), "{ran:?}");
    }
}
