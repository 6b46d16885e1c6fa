//! The places in a file at which a pattern is parsed. The same text may be an expression at one and a type at another.

/// The code before and after a pattern.
pub(super) type Context = (&'static str, &'static str);

const FILE: Context = ("", "");

/// Returns the places of definitions, statements, expressions and types. The first is the top of a file.
pub(super) fn usual(grammar: &str) -> &'static [Context] {
    match grammar {
        "C" | "C++" => &[FILE, ("void f() { ", "\n;}"), ("int v = ", "\n;"), ("", " v;")],
        "Go" => &[FILE, ("func f() { ", "\n}"), ("var v = ", "\n"), ("var v ", "\n")],
        "Rust" => {
            &[FILE, ("fn f() { ", "\n;}"), ("type A = ", "\n;"), ("fn f() { let ", "\n= v; }")]
        }
        "Java" | "C#" => &[
            FILE,
            ("class A { void f() { ", "\n;}}"),
            ("class A { ", "\n}"),
            ("class A { A v = ", "\n;}"),
            ("class A { ", " v; }"),
            ("", "\nclass A {}"),
        ],
        "JavaScript" => &[FILE, ("v = ", "\n;")],
        "TypeScript" | "TSX" => &[FILE, ("v = ", "\n;"), ("let v: ", "\n;")],
        "PHP" => &[("<?php ", ""), ("<?php ", "\n;"), ("<?php function f(", " $v) {}")],
        "Kotlin" => &[FILE, ("", "\n"), ("fun f() {\n", "\n}"), ("val v: ", "\n")],
        "Scala" => &[FILE, ("val v: ", "\n")],
        "Swift" => &[FILE, ("let v: ", "\n")],
        _ => &[FILE],
    }
}

/// Returns the places of members, clauses and parameters. Usual code means something else there, as `$A * $B` does among
/// parameters, so they are for patterns that fit nowhere else or start with a keyword.
pub(super) fn special(grammar: &str) -> &'static [Context] {
    match grammar {
        "C" | "C++" => &[
            ("struct A { ", "\n};"),
            ("void f(", "\n);"),
            ("int v[] = { ", "\n};"),
            ("void f() { try {} ", "\n}"),
            ("void f() { if (a) {} ", "\n}"),
        ],
        "Go" => &[
            ("type A struct { ", "\n}"),
            ("type A interface { ", "\n}"),
            ("var v = A{", ",\n}"),
            ("func f() { switch { ", "\n}}"),
            ("func f(", ") {}"),
        ],
        "Rust" => &[
            ("struct A { ", "\n}"),
            ("fn f() { A { ", "\n}; }"),
            ("fn f() { match a { ", "\n}}"),
            ("fn f(", "\n) {}"),
            ("use ", "\n;"),
        ],
        "Java" | "C#" => &[
            ("class A { void f(", "\n) {} }"),
            ("class A { void f() { try {} ", "\n}}"),
            ("class A { void f() { switch (a) { ", "\n}}}"),
            ("class A ", "\n{}"),
            ("class A { void f() ", "\n{} }"),
            ("class A { void f() { if (a) {} ", "\n}}"),
        ],
        "JavaScript" | "TypeScript" | "TSX" => &[
            ("class A { ", "\n}"),
            ("v = { ", "\n}"),
            ("switch (a) { ", "\n}"),
            ("try {} ", "\n"),
            ("if (a) {} ", "\n"),
            ("function f(", "\n) {}"),
            ("<a ", "\n/>"),
            ("", "\nclass A {}"),
            ("interface A { ", "\n}"),
        ],
        "PHP" => &[
            ("<?php class A { ", "\n}"),
            ("<?php [", "\n];"),
            ("<?php try {} ", "\n"),
            ("<?php switch ($v) { ", "\n}"),
            ("<?php ", "\nclass A {}"),
            ("<?php function f(", "\n) {}"),
        ],
        "Python" => &[
            ("", "\ndef f(): pass"),
            ("try: pass\n", "\n"),
            ("if a: pass\n", "\n"),
            ("{", "\n}"),
            ("f(", "\n)"),
            ("def f(", "\n): pass"),
        ],
        "Ruby" => &[("f(", "\n)"), ("begin\n", "\nend"), ("case a\n", "\nend"), ("f ", "\n")],
        "Kotlin" => &[
            ("class A {\n", "\n}"),
            ("", "\nclass A\n"),
            ("fun f(", "\n) {}\n"),
            ("val v = when (a) {\n", "\n}\n"),
            ("val v = try {} ", "\n"),
        ],
        "Scala" => &[("", "\nclass A"), ("def f(", "\n) = a"), ("a match {\n", "\n}")],
        "Swift" => &[
            ("class A {\n", "\n}"),
            ("", "\nclass A {}"),
            ("f(", "\n)"),
            ("func f(", "\n) {}"),
            ("switch a {\n", "\n}"),
            ("do {} ", "\n"),
        ],
        _ => &[],
    }
}
