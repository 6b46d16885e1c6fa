//! Tests with source code that its grammar cannot parse.

use super::*;

const FLOW: &str = "\
// @flow strict
import type {Node} from 'react';

export type Props = {
  +size: number,
  label?: ?string,
};

export function area(sides: Array<number>): number {
  return 1;
}

class Shape<T> extends Base {
  size: ?T;
  grow(by: number = 1): void {
    const local = 1;
  }
}

const last = (items: $ReadOnlyArray<Props>): ?Props => items[0];
export default function View(props: Props): Node { return null; }
";

#[test]
fn javascript_with_the_types_of_flow() {
    assert_symbols(
        "JavaScript",
        FLOW,
        &[
            "type Props",
            "property Props.size",
            "property Props.label",
            "function area",
            "class Shape",
            "field Shape.size",
            "method Shape.grow",
            "function last",
            "function View",
        ],
    );
    let language = Language::from_name("JavaScript").unwrap();
    let found = Extractor::new().extract(language, FLOW.as_bytes(), &Limits::default()).unwrap();
    assert_eq!(
        &FLOW[visitor::bytes(&found[3].extent)],
        "function area(sides: Array<number>): number {\n  return 1;\n}"
    );
}

#[test]
fn kotlin_with_members_on_the_line_of_their_class() {
    assert_symbols(
        "Kotlin",
        "package shop\n\nclass Cart(private val items: List<Item>) {\n    interface Listener { fun changed(total: Int) }\n\n\
         \x20   fun bind(view: View) {\n        listener?.changed(items.size)\n    }\n\n\
         \x20   companion object { private const val TAG = \"${Cart }\" }\n}\n\nclass Purse { val coins = mutableListOf<Coin>() }\n",
        &[
            "class Cart",
            "property Cart.items",
            "interface Cart.Listener",
            "method Listener.changed",
            "method Cart.bind",
            "property Cart.TAG",
            "class Purse",
            "property Purse.coins",
        ],
    );
}

/// The grammar stops at the comment and does not find the end of the class.
#[test]
fn kotlin_that_is_read_by_patterns() {
    assert_symbols(
        "Kotlin",
        "class Order : Base {\n  val id = 1\n  @Ann(\"a\") // why\n  set(value) { }\n  fun pay() {}\n}\n\nfun last() = 1\n",
        &["class Order", "property Order.id", "method Order.pay", "function last"],
    );
}

#[test]
fn c_plus_plus_below_a_raw_string() {
    let code = "static const char *query = R\"ORDERS_SQL_QUERY(\nselect \"id\" from (orders\n)ORDERS_SQL_QUERY\";\n\
                int count(int a) { return f(R\"ORDERS_SQL_QUERY(})ORDERS_SQL_QUERY\"); }\n\
                auto other = make(u8R\"ORDERS_SQL_QUERY()ORDERS_SQL_QUERY\");\nint last;\n";
    assert_symbols(
        "C++",
        code,
        &["variable query", "function count", "variable other", "variable last"],
    );
}

/// Files with both sides of a merge conflict, whose braces do not match.
#[test]
fn definitions_around_a_conflict() {
    let conflict = |head: &str, ours: &str, theirs: &str, tail: &str| {
        format!("{head}<<<<<<< ours\n{ours}\n=======\n{theirs}\n>>>>>>> theirs\n{tail}")
    };
    let braces = |open: &str, ours: &str, theirs: &str, close: &str| {
        conflict(
            &format!("class Shop {{\n  {open} {{ }}\n"),
            &format!("  {ours} {{"),
            &format!("  {theirs} {{"),
            &format!("  }}\n  {close} {{ }}\n}}\n"),
        )
    };
    let in_class = ["Shop", "open", "pay", "pay", "close"];
    let functions = ["open", "pay", "pay", "close"];
    for (language, code, expected) in [
        (
            "Java",
            braces("void open()", "void pay(int a)", "void pay(long a)", "void close()"),
            &in_class[..],
        ),
        (
            "C#",
            braces("void open()", "void pay(int a)", "void pay(long a)", "void close()"),
            &in_class,
        ),
        (
            "C++",
            braces("void open()", "void pay(int a)", "void pay(long a)", "void close()"),
            &in_class,
        ),
        (
            "Kotlin",
            braces("fun open()", "fun pay(a: Int)", "fun pay(a: Long)", "fun close()"),
            &in_class,
        ),
        (
            "Scala",
            braces("def open() =", "def pay(a: Int) =", "def pay(a: Long) =", "def close() ="),
            &in_class,
        ),
        (
            "Swift",
            braces("func open()", "func pay(a: Int)", "func pay(a: Bool)", "func close()"),
            &in_class,
        ),
        ("JavaScript", braces("open()", "pay(a)", "pay(a, b)", "close()"), &in_class),
        ("TypeScript", braces("open()", "pay(a: number)", "pay(a: string)", "close()"), &in_class),
        ("TSX", braces("open()", "pay(a: number)", "pay(a: string)", "close()"), &in_class),
        (
            "PHP",
            "<?php\n".to_owned()
                + &braces(
                    "function open()",
                    "function pay($a)",
                    "function pay($a, $b)",
                    "function close()",
                ),
            &in_class,
        ),
        (
            "Python",
            conflict(
                "class Shop:\n    def open(self):\n        pass\n",
                "    def pay(self, a):",
                "    def pay(self, a, b):",
                "        c = 1\n    def close(self):\n        pass\n",
            ),
            &in_class,
        ),
        (
            "Ruby",
            conflict(
                "class Shop\n  def open\n  end\n",
                "  def pay(a)",
                "  def pay(a, b)",
                "  end\n  def close\n  end\nend\n",
            ),
            &in_class,
        ),
        (
            "Go",
            conflict(
                "package shop\nfunc open() { }\n",
                "func pay(a int) {",
                "func pay(a bool) {",
                "}\nfunc close() { }\n",
            ),
            &functions,
        ),
        (
            "Rust",
            conflict(
                "fn open() { }\n",
                "fn pay(a: u8) {",
                "fn pay(a: u16) {",
                "}\nfn close() { }\n",
            ),
            &functions,
        ),
        (
            "C",
            conflict(
                "void open(void) { }\n",
                "void pay(int a) {",
                "void pay(long a) {",
                "}\nvoid close(void) { }\n",
            ),
            // If both branches open a body, only one counts.
            &["open", "pay", "close"],
        ),
        (
            "Shell",
            conflict("open() { :; }\n", "pay() {", "function pay() {", "}\nclose() { :; }\n"),
            &functions,
        ),
    ] {
        let found = symbols(language, &code);
        let name = |symbol: &String| symbol.rsplit(['.', ' ']).next().unwrap().to_owned();
        // The test accepts any parse of the conflict markers.
        let names: Vec<_> =
            found.iter().map(name).filter(|name| in_class.contains(&&**name)).collect();
        assert_eq!(names, expected, "{language}: {found:?}");
    }
}

/// Unterminated constructs, each of which could start another scan to the end of the file.
#[test]
fn pathological_syntax_errors_take_bounded_time() {
    let mut extractor = Extractor::new();
    for (language, part) in [
        ("JavaScript", "a: ?b { "),
        ("JavaScript", "function a(b: c) {} } "),
        ("Kotlin", "class A { val b = 1 "),
        ("Kotlin", "{ a }\n} "),
        ("Java", "class A { void b( }\n"),
        ("C++", "R\"0123456789abcdef("),
    ] {
        let language = Language::from_name(language).unwrap();
        let code = part.repeat(5_000);
        let before = hostile::processor_time();
        // Some grammars exceed the limit on work here, so either result is accepted.
        let _ = extractor.extract(language, code.as_bytes(), &Limits::default());
        let time = hostile::processor_time() - before;
        assert!(time < std::time::Duration::from_secs(5), "{language} {part:?} {time:?}");
    }
}
