//! Tests that blanking removes what the C++ grammar cannot parse, and keeps definitions in place.

use super::blank;

#[track_caller]
fn assert_blanked(code: &str, expected: &str) {
    let text = blank(code.as_bytes(), 100).text;
    assert_eq!(text.len(), code.len());
    let text = String::from_utf8_lossy(&text).into_owned();
    let squeezed: Vec<&str> = text.split_whitespace().collect();
    assert_eq!(squeezed.join(" "), expected);
}

#[test]
fn bodies_and_initialisers() {
    assert_blanked("int f() { return 1; }", "int f() { }");
    assert_blanked(
        "class A { int f() const { x(); } int b; };",
        "class A { int f() const { } int b; };",
    );
    assert_blanked("void f() { struct S { int a; }; }", "void f() { struct S { int a; }; }");
    assert_blanked("A::A() : a(1), b{2} { x; }", "A::A() : a(1), b{ } { }");
    assert_blanked(
        "namespace { template <class T> T f(T a) noexcept { g; } }",
        "namespace { template < > T f(T a) noexcept { } }",
    );
    assert_blanked(
        "auto f() -> T { x; } int g() requires A<T> { y; }",
        "auto f() -> T { } int g() requires A<T> { }",
    );
    assert_blanked("auto f = [](int a) { return a; };", "auto f = [](int a) { };");
    assert_blanked("enum class E : int { A, B };", "enum class E : int { A, B };");
    assert_blanked("struct S f() { x; }", "struct S f() { }");
    assert_blanked("extern \"C\" { int f() { x; } }", "extern \"C\" { int f() { } }");
    assert_blanked("struct S s = { 1 };", "struct S s = { };");
    assert_blanked("auto s = R\"x(} )\" {)x\"; int f() { y; }", "auto s = \"\" ; int f() { }");
    assert_blanked("int f() { int a = 1'000; } int b;", "int f() { } int b;");
}

#[test]
fn templates() {
    let class = |header: &str| format!("{header} class A {{ int f() {{ x; }} }};");
    for header in [
        "template <typename K, typename H = std::hash<K>>",
        "template <class A = void, int B = (1 > 2), int C = 1 << 2>",
        "template <template <class> class A = B>",
    ] {
        assert_blanked(&class(header), "template < > class A { int f() { } };");
    }
    assert_blanked(
        &class("template <class T> requires (B<T>)"),
        "template < > requires (B<T>) class A { int f() { } };",
    );
    assert_blanked("template <class T> LIB_API void f();", "template < > void f();");
    assert_blanked(
        "template <class T> struct A<T, (B == 1), C<T>::d != 2> { int f() { x; } };",
        "template < > struct A<T, (B == 1), C<T>::d != 2> { int f() { } };",
    );
    assert_blanked("template class A<int>; int b;", "template class A<int>; int b;");
    assert_blanked("template <class A; int b;", "template <class A; int b;");
}

#[test]
fn attributes() {
    assert_blanked("struct alignas(8) A final { int a; };", "struct A final { int a; };");
    assert_blanked("class A<B(C)> final { int a; };", "class A<B(C)> final { int a; };");
    assert_blanked("class [[nodiscard(\"}\")]] A { };", "class A { };");
    assert_blanked("class wxDLL_CORE A : public B { };", "class A : public B { };");
    assert_blanked("class wxDLL_CORE A final { };", "class A final { };");
    assert_blanked("struct LibAPI A { int a; };", "struct A { int a; };");
    assert_blanked("enum class A : int { B };", "enum class A : int { B };");
}

#[test]
fn modules() {
    assert_blanked("module; import std; import <a/b.h>; module c.d:e;", "; ; ; ;");
    assert_blanked(
        "export module a; export class B { }; export template <class T> void f() { x; }",
        "; class B { }; template < > void f() { }",
    );
    assert_blanked("export { class A { }; } int b;", "class A { }; int b;");
    assert_blanked("module a = b; int import;", "module a = b; int import;");
}

#[test]
fn functions_that_a_macro_names() {
    assert_blanked("void F77(name)(int a) { x; }", "void F77(name)(int a) { }");
    assert_blanked("unsigned int F77(name)(int a) { x; }", "unsigned int F77(name)(int a) { }");
    assert_blanked("CASE(name, *a::b(1, c)) { x; }", "CASE(name ) { }");
    assert_blanked("CASE(\"a, b\") { x; }", "{ }");
    assert_blanked("ABC(Type a, int b = 1) { x; }", "ABC(Type a, int b = 1) { }");
}

#[test]
fn macros_in_declarations() {
    assert_blanked("class LIB_EXPORT A : public B { };", "class A : public B { };");
    assert_blanked("class LIB_ALIGN(8) A { };", "class A { };");
    assert_blanked("LIB_BEGIN\nnamespace a { }\n", "namespace a { }");
    assert_blanked("class A { Q_OBJECT\n int a; };", "class A { int a; };");
    assert_blanked("LIB_API void f();", "void f();");
    assert_blanked("BOOL f();", "BOOL f();");
    assert_blanked("typedef LIB_BARE(A<b>) a; LIB_OF(b) *c;", "typedef LIB_BARE a; LIB_OF *c;");
    assert_blanked(
        "class A { LIB_FAST A(int a) { } template <class T> LIB_FAST A(T a); };",
        "class A { A(int a) { } template < > A(T a); };",
    );
    assert_blanked(
        "class A { LIB_FAST operator B*() const { } };",
        "class A { operator B*() const { } };",
    );
    assert_blanked("class A { BOOL operator==(A a); };", "class A { BOOL operator==(A a); };");
    assert_blanked("void f() LOCKS_EXCLUDED(a) { x; }", "void f() { }");
    assert_blanked(
        "class A { int a GUARDED_BY(b); T* c GUARDED_BY(b) = 1; };",
        "class A { int a ; T* c = 1; };",
    );
    assert_blanked("const Type LIMIT = 1; int SIZE(3);", "const Type LIMIT = 1; int SIZE(3);");
    assert_blanked("TEST(A, b) { x; }", "TEST(A, b) { }");
    assert_blanked("enum E { ONE,\n TWO\n};", "enum E { ONE, TWO };");
}

#[test]
fn the_preprocessor() {
    assert_blanked("#if A || \\\n B\nint a;\n#else\nint b; // c\n#endif\n", "int a; int b;");
    assert_blanked(
        "enum E { A = 1,\n#if X\n B = 2,\n#else\n B = 3,\n#endif\n};",
        "enum E { A = 1, B = 2, B = 3, };",
    );
    assert_blanked(
        "#ifdef A\nclass B : public C {\n#else\nclass B {\n#endif\n int d;\n};\n",
        "class B : public C { int d; };",
    );
    assert_blanked("int f(int a\n#ifdef A\n, int b\n#endif\n);", "int f(int a , int b );");
    assert_blanked("#if 0\nint a;\n#endif\nint b;", "int b;");
}

#[test]
fn macros_before_types() {
    assert_blanked("LIB_API std::string f();", "std::string f();");
    assert_blanked("LIB_API Type* f(); static LIB_API Type f();", "Type* f(); static Type f();");
    assert_blanked("LIB_A LIB_B Type f();", "Type f();");
    assert_blanked("BOOL A::f() { x; }", "BOOL A::f() { }");
    assert_blanked("DWORD WINAPI f(int a) { x; }", "WINAPI f(int a) { }");
    assert_blanked("DWORD LIMIT = a * b; BOOL a, b;", "DWORD LIMIT = a * b; BOOL a, b;");
    assert_blanked("int f() const LIB_LOCKS(a); int b;", "int f() const ; int b;");
    assert_blanked("LIB_CHECK(long long, 0); DEFINE_MUTEX(a);", "; DEFINE_MUTEX(a);");
    assert_blanked("enum E { A = b * c, D };", "enum E { A = b * c, D };");
    assert_blanked(
        "enum { ONE }; class A { int a; LIB_END() };",
        "enum { ONE }; class A { int a; };",
    );
    assert_blanked("typedef struct TAG NAME; int a;", "typedef struct TAG NAME; int a;");
    assert_blanked(
        "class A { signals: void a(); public slots: void b(); };",
        "class A { void a(); public : void b(); };",
    );
}
