use super::*;

fn shape(language: &str, code: &str) -> Result<Shape, ShapeError> {
    Shape::new(code, &[Language::from_name(language).unwrap()])
}

fn find(language: &str, code: &str, text: &[u8]) -> Result<ShapeMatches, Unparsed> {
    let shape = shape(language, code).unwrap_or_else(|error| panic!("{code}: {error:?}"));
    shape.find(Language::from_name(language), text, &["A"], &|| false)
}

#[test]
fn a_call_is_found_in_every_language_with_a_grammar() {
    for (language, text) in [
        ("C", "void g() { f( b ); /* f(c) */ }"),
        ("C++", "void g() { f( b ); }"),
        ("C#", "class A { void G() { f( b ); } }"),
        ("Go", "package a\nfunc g() { f( b ) }"),
        ("Java", "class A { void g() { f( b ); } }"),
        ("JavaScript", "f( b ); 'f(c)'"),
        ("TypeScript", "f( b )"),
        ("TSX", "<p a={f( b )} />"),
        ("Kotlin", "fun g() { f( b ) }"),
        ("PHP", "<?php f( b );"),
        ("Python", "f( b )"),
        ("Ruby", "f( b )"),
        ("Rust", "fn g() { f(\n b,\n ); }"),
        ("Scala", "def g() = f( b )"),
        ("Swift", "f( b )"),
    ] {
        let found = find(language, "f($A)", text.as_bytes()).unwrap().matches;
        let values = Vec::from_iter(found.iter().map(|one| &text[one.variables[0].clone()]));
        assert_eq!(values, ["b"], "{language}");
    }
    assert_eq!(find("Shell", "rm $A", b"rm b").unwrap().matches.len(), 1);
}

#[test]
fn text_that_is_not_parsed_has_no_matches() {
    let c = "int a;\nvoid f() { for (;/* ever */;) { n = n -> next; } }\n\n#ifdef B\n\
             void g() { for (i = 0;;) { n = n->next_one; } }\n\nvoid h() { m = m->next; }\n#endif\n";
    let rust = "fn f() { g(r#\"a\"#); }\n\nfn h() { g(a,); }\n\nasync fn i() { g(b) }\n";
    for (language, text, code, count) in [
        ("C", c, "for (;;) { $$$ }", 1),
        ("C", c, "$A = $A->next;", 2),
        ("Rust", rust, "g(r#\"a\"#)", 1),
        ("Rust", rust, "g(a)", 1),
        ("Rust", rust, "fn $A() { $$$ }", 3),
        ("Python", "f(a, \\\n  b) # c\nf(a,  # d\n b)", "f(a, b)", 2),
    ] {
        let shape = shape(language, code).unwrap();
        let matcher = &shape.matchers[0];
        let whole = matcher.find_in(text.as_bytes(), Vec::new(), &["A"], &|| false);
        let found = find(language, code, text.as_bytes()).unwrap().matches;
        assert_eq!(format!("{found:?}"), format!("{:?}", whole.unwrap().matches), "{code}");
        assert_eq!(found.len(), count, "{code}");
        let other = b"for (i;;) { g(c); f(a, c); n->next_one; }";
        assert_eq!(matcher.tokens.may_match(other), code.contains("r#"), "{code}");
    }
}

#[test]
fn every_reading_of_a_pattern_matches() {
    assert_matches(&[
        ("Go", "a.B", "package p\nvar v «a.B» = f(«a.B», a.Bc)\n"),
        ("Go", "Name: $A", "package p\nvar v = T{«Name: f(1)», Other: 2}\n"),
        (
            "Go",
            "$A = f($A)",
            "package p\nfunc g() {\n«a = f(a)»\n}\nfunc h() {\n«b = f(b)» // c\n}\n",
        ),
        ("Swift", "f($$$)", "func g() {\n  «f(1)»\n  }\n"),
        ("Rust", "fn $A($$$)", "«fn f(a: B) -> C { g() }»\n"),
        ("Go", "import $A", "package p\n«import \"a\"»\n"),
        ("Java", "T.NULL", "class A { int f() { return g(«T.NULL»); } }"),
        ("Java", "V", "class A { «V» a = new «V»(\"V\"); /* V */ «V» f(«V» b) { «V».g(); } }"),
        ("Java", "catch ($E $A) { $$$ }", "class A { { try {} «catch (E e) { f(); }» } }"),
        ("Java", "int $A = 1", "class A { «int a = 1;» void f() { «int b = 1;» } }"),
        ("C", "f($A)", "void f(int a);\nvoid f(int a) { «f(a)»; }\n"),
        ("C", "$A * $B", "int f(char *a, int b) { return «b * 2»; }\n"),
        ("C++", "std::f($$$)", "void g() { «std::f(a, \"b\")»; int c = «std::f()»; }\n"),
        ("C++", "std::vector<$A>", "«std::vector<int>» f(const «std::vector<B*>»& b);\n"),
        ("C#", "[Fact]", "class A { «[Fact]» void F() {} }"),
        ("C#", "A($$$)", "class A { A(int a) {} void F() { «A(1)»; } }"),
        ("TypeScript", "Partial<$A>", "let a: «Partial<B>»; function f(b: «Partial<{ c: 1 }>») {}"),
        ("TypeScript", "import $A from $B", "«import a from \"a\";»\n«import { b } from 'b'»\n"),
        ("TypeScript", "export * from $A", "«export * from \"a\";»\n"),
        ("TypeScript", "f($$$)", "interface A { f(a: B) }\n«f(1)»;"),
        ("JavaScript", "class $A extends B", "«class A extends B { f() {} }»\nclass C {}"),
        ("Python", "def $A($$$)", "a = 1\n«def f(a):\n    pass»\n"),
        ("Python", "timeout=$A", "f(a, «timeout=3»)\n«timeout = 4»\n"),
        ("Python", "f('costs $USD', $A)", "«f('costs $USD', 1)»\nf('costs', 1)\n"),
        ("Python", "f(' a')", "«f(' a')»\nf('a')\nf('  a')\n"),
        ("Rust", "Some($A)", "fn f() { if let «Some(a)» = «Some(1)» {} }"),
        ("PHP", "$_GET[$A]", "<?php f(«$_GET['a']», $_POST['a'], $b[0]);"),
        ("PHP", "f(\\$ID, $Name)", "<?php «f($ID, $Name)»; f($id, $Name);"),
        ("PHP", "$A = f()", "<?php «$a = f()»; «$b->c = f()»;"),
        ("Shell", "cd \\$HOME", "«cd $HOME»\ncd $HOMES\ncd a\n"),
        ("C", "f($A)", "int g() {\nout:\n#ifndef A\n  «f(b)»;\n#endif\n  return «f(c)»;\n}\n"),
    ]);
}

#[test]
fn parts_that_a_pattern_does_not_name_do_not_prevent_a_match() {
    let subclass = "class $A extends B { $$$ }";
    assert_matches(&[
        ("Java", subclass, "«@S(1) public class A<T> extends B<T> implements I { int a; }»"),
        ("Java", subclass, "class A extends C<B> {} class D implements B {} class B {}"),
        ("Java", "class A implements I { $$$ }", "«class A extends B implements H, I, J {}»"),
        (
            "Java",
            "@T void $A() { $$$ }",
            "class A { «@U @T public void f() throws E {}» @U void g() {} }",
        ),
        ("Java", "void f(int $A) { $$$ }", "class A { «static <T> void f(@N final int a) {}» }"),
        ("Java", "new L()", "class A { L<B> a = «new L<B>()», b = new L<>(1); }"),
        ("Java", "L", "class A { «L»<B> a; }"),
        ("Java", "L<C>", "class A { L<B> a; L b; «L<C>» c; }"),
        ("C#", "class $A : B { $$$ }", "«[S] public class A<T> : B<T>, I where T : C { }»"),
        ("C#", "F($A)", "class A { void G() { «F<int>(1)»; } }"),
        ("C", "int f(char *$A) { $$$ }", "«static inline int f(const char *a) { return 1; }»\n"),
        ("C++", "class $A : B { $$$ }", "«class A final : public B<int>, C { int a; }»;\n"),
        ("Go", "func F($$$) { $$$ }", "package p\n«func F[T any](a T) error { return nil }»\n"),
        ("JavaScript", "function $A() { $$$ }", "export «async function f() {}»"),
        ("TypeScript", subclass, "export «abstract class A<T> extends B<T> implements I {}»"),
        ("TypeScript", "f()", "interface A { f(): B }\n«f<B>()»;"),
        ("Kotlin", "class $A : B", "«open class A(a: C) : B<C>(a), I {\n  val b = 1\n}»\n"),
        ("Kotlin", "fun $A() { $$$ }", "«private fun <T> f(): B {\n  g()\n}»\n"),
        ("PHP", subclass, "<?php «#[S] final class A extends B implements I { }»"),
        ("Python", "class $A(B): $$$", "@d\n«class A(C, B[T]):\n  pass»\nclass D(C[B]):\n  pass\n"),
        ("Python", "def f(a): $$$", "«async def f(a: B) -> C:\n  pass»\ndef f(a, b):\n  pass\n"),
        ("Rust", "fn f($A) { $$$ }", "#[a]\n«pub async fn f<T>(a: T,) -> T where T: B { a }»\n"),
        ("Rust", "impl B for $A { $$$ }", "«unsafe impl<T> B<T> for A<T> {}»\nimpl C for B {}\n"),
        ("Rust", "$A.sum()", "fn f() { «a.sum::<u8>()»; }"),
        ("Rust", "g(&a)", "fn f() { g(&mut a); }"),
        ("Scala", subclass, "«final case class A[T](a: T) extends B[T](a) with C { val b = 1 }»"),
        ("Swift", "func $A() { $$$ }", "«@a public func f<T>() async throws -> T { g() }»\n"),
        ("Swift", "class $A: B { $$$ }", "«final class A: B, C {\n  var a = 1\n}»\n"),
    ]);
    let text = "public class C implements H, I {}";
    let found = find("Java", "class C implements $$$A { }", text.as_bytes()).unwrap().matches;
    assert_eq!(&text[found[0].variables[0].clone()], "H, I");
}

/// Each sample has the matches of its pattern between `«` and `»`.
fn assert_matches(samples: &[(&str, &str, &str)]) {
    let mut wrong = Vec::new();
    for &(language, code, marked) in samples {
        let text = marked.replace(['«', '»'], "");
        let expected = Vec::from_iter(marked.split(['«', '»']).skip(1).step_by(2));
        let found = shape(language, code).map(|shape| {
            let found = shape.find(Language::from_name(language), text.as_bytes(), &[], &|| false);
            let ShapeMatches { matches, has_gaps } = found.unwrap();
            (Vec::from_iter(matches.into_iter().map(|one| &text[one.range])), has_gaps)
        });
        if found != Ok((expected, false)) {
            wrong.push(format!("{language} `{code}`: {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn readings_are_described() {
    let go = shape("Go", "a.B").unwrap();
    let expected = "Go: qualified_type, selector_expression, other nodes with the same tokens";
    assert_eq!(Vec::from_iter(go.readings()), [expected]);
    assert!(!go.is_incomplete() && shape("Python", "class $A").unwrap().is_incomplete());
}

#[test]
fn an_invalid_pattern_has_a_position() {
    let error = shape("Python", "f($A, ? )").map(drop).unwrap_err();
    assert!(error.message.starts_with("the pattern is not valid Python"), "{error}");
    assert_eq!(&"f($A, ? )"[error.position], "?");
    for code in ["f($A", "a; b;", "$$$", &format!("{}a{}", "(".repeat(200), ")".repeat(200))] {
        assert!(shape("JavaScript", code).is_err(), "{code}");
    }
    assert!(shape("Python", "get_$A()").map(drop).unwrap_err().message.contains("whole name"));
    assert!(shape("YAML", "a").map(drop).unwrap_err().message.contains("no grammar"));
}

#[test]
fn literals_are_the_names_and_keywords() {
    assert_eq!(shape("Rust", "$A.lock().unwrap()").unwrap().literals(), ["unwrap", "lock"]);
    assert_eq!(shape("Rust", "unsafe { $$$ }").unwrap().literals(), ["unsafe"]);
    let anywhere = Shape::new("ioutil.ReadAll($A)", &[]).unwrap();
    assert_eq!(anywhere.literals(), ["ReadAll", "ioutil"]);
}

#[test]
fn files_that_cannot_be_searched_are_told_apart() {
    let deep = format!("{}a{}", "(".repeat(20_000), ")".repeat(20_000));
    let text = format!("{deep} == {deep}");
    assert_eq!(find("Python", "$A == $A", text.as_bytes()).unwrap_err(), Unparsed::TooComplex);
    assert_eq!(find("Python", "$A == $B", text.as_bytes()).unwrap().matches.len(), 1);
    assert!(find("Python", "send($A)", b"f()\nx = send(a ] [ (").unwrap().has_gaps);
    let found = find("Python", "send($A)", b"# \xff\nsend(a)\nx = ? 1\n").unwrap();
    assert_eq!((found.matches[0].range.clone(), found.has_gaps), (4..11, false));
}
