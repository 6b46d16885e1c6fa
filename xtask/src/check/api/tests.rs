//! These tests run the real rustdoc, so that a change of its format fails them.

use std::fs;
use std::process::Command;

use serde_json::json;

use super::signatures::changes;
use super::surface::Workspace;
use super::{PROGRAM, Package, RUSTDOC_FLAGS, libraries};
use crate::children;

const CART: &str = "
    #[derive(Clone)] pub struct Cart { pub items: u8, pub next: Option<Box<Self>> }
    impl Cart { pub const MOST: u16 = 1; pub fn add(&self, _: i8) -> State { loop {} } fn own() {} }
    pub enum State { Open, Paid(i16) }
    pub struct Lock(u64);
    pub trait Till { fn ring(&self) {} }
    pub const fn weigh<T: Copy>(_: T) -> f32 { 0. }";

/// A folder with the crate `shop` and its internal dependency `stock`.
struct Crates(tempfile::TempDir);

impl Crates {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn with_stock(source: &str) -> Self {
        let crates = Self::new();
        crates.document_stock(source);
        crates.run("rustc", "stock.rs", "--emit=metadata --cap-lints=allow");
        crates
    }

    fn document_stock(&self, source: &str) -> &Self {
        let source = format!("//! An internal crate.\n{source}");
        fs::write(self.0.path().join("stock.rs"), source).unwrap();
        self.run("rustdoc", "stock.rs", RUSTDOC_FLAGS);
        self
    }

    fn document_shop(&self, source: &str) -> &Self {
        fs::write(self.0.path().join("shop.rs"), source).unwrap();
        self.run("rustdoc", "shop.rs", &format!("{RUSTDOC_FLAGS} --extern=stock"));
        self
    }

    fn run(&self, program: &str, file: &str, flags: &str) {
        let (folder, mut command) = (self.0.path(), Command::new(program));
        command.env("RUSTC_BOOTSTRAP", "1").args(flags.split_whitespace());
        command.args(["--edition=2024", "--crate-type=lib", "--out-dir"]).arg(folder);
        children::run(command.arg("-L").arg(folder).arg(folder.join(file))).unwrap();
    }

    fn read(&self) -> Workspace {
        Workspace::read(self.0.path()).unwrap()
    }
}

fn documented(shop: &str) -> Workspace {
    Crates::new().document_shop(shop).read()
}

fn changed(released: &str, current: &str) -> Vec<String> {
    changes(&documented(released), &documented(current))
}

fn closed(released: &str, current: &str) -> Vec<String> {
    let found = documented(current).types_that_cannot_grow(&documented(released));
    found.iter().map(|problem| problem.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn a_new_type_must_be_able_to_grow() {
    let current = "
        pub mod moved { pub struct Old { pub a: u8 } }
        mod hidden { pub enum Exported { A } pub enum Unreachable { A } pub struct Globbed(pub u8); }
        pub use hidden::Exported;
        pub mod all { pub use crate::hidden::Globbed; pub use crate::more::*; pub use crate::all as again; }
        mod more { pub struct Unit; }
        pub struct Open { pub a: u8 }
        pub struct Private { pub a: u8, b: u8 }
        pub struct Wrapper(u8);
        pub(crate) enum OfTheCrate { A }
        #[non_exhaustive] pub enum Growing { A }";
    let found = closed("pub struct Old { pub a: u8 }", current);
    assert_eq!(found, ["shop::Exported", "shop::all::Globbed", "shop::Open", "shop::all::Unit"]);
}

#[test]
fn an_internal_crate_promises_nothing() {
    assert_eq!(closed("", "//! An internal crate: carts.\npub enum A { B }"), [""; 0]);
    assert_eq!(
        closed("", "//! Carts.\n//!\n//! No internal crate.\npub enum A { B }"),
        ["shop::A"]
    );
}

#[test]
fn items_and_modules_may_move_to_an_internal_crate() {
    let kept =
        "pub struct Kept; impl From<Kept> for cart::Cart { fn from(_: Kept) -> Self { loop {} } }";
    let stock = format!(
        "mod private {{ {CART} }} pub use private::*; pub mod inner {{ pub use crate::private::*; }}"
    );
    let (before, now) = (Crates::new(), Crates::with_stock(&stock));
    before.document_shop(&format!("pub mod cart {{ {CART} }} {kept}"));
    for export in [
        "pub use stock as cart;",
        "pub use stock::inner as cart;",
        "pub mod cart { pub use stock::*; }",
        "pub mod cart { pub use stock::{Cart, Lock, State, Till, weigh}; }",
    ] {
        let released = before.read();
        let current = now.document_shop(&format!("{export} {kept}")).read();
        assert_eq!(changes(&released, &current), [""; 0], "{export}");
        assert_eq!(current.types_that_cannot_grow(&released), [""; 0], "{export}");

        let folder = tempfile::tempdir().unwrap();
        let baseline = released.into_baselines(&current)["shop"].to_string();
        fs::write(folder.path().join("shop.json"), baseline).unwrap();
        let left = Workspace::read(folder.path()).unwrap().exports.into_keys();
        let left = left.filter(|name| name.kind != "module").map(|name| name.path);
        assert_eq!(Vec::from_iter(left), ["shop::Kept"], "{export}");
    }
}

#[test]
fn changes_of_moved_items_are_reported() {
    let (released, crates) = (documented(CART), Crates::with_stock(CART));
    // rustdoc does not expand the glob, so the items of `shop` are the same after each change.
    crates.document_shop("pub use stock::*;");
    for (before, now, problem) in [
        ("i8", "i32", "shop::Cart::add: parameter 2 was `i8`, and is `i32`"),
        ("f32", "f64", "shop::weigh: the result was `f32`, and is `f64`"),
        ("u8", "u32", "shop::Cart: field items: the type was `u8`, and is `u32`"),
        ("u16", "u32", "shop::Cart::MOST: the type was `u16`, and is `u32`"),
        ("i16", "i32", "shop::State::Paid: field 0: the type was `i16`, and is `i32`"),
        ("Copy", "Copy + Send", "shop::weigh: a use now requires `T1: Send`"),
        ("const fn", "fn", "shop::weigh: `const` is missing"),
        ("pub fn add", "fn add", "shop::Cart::add is missing"),
        ("Open,", "", "shop::State::Open is missing"),
        ("Open,", "Open, Lost,", "shop::State: the exhaustive pattern now requires `Lost`"),
        ("u8,", "u8, own: u8,", "shop::Cart: the exhaustive pattern is missing"),
        ("(&self) {}", "(&self);", "shop::Till: an implementation now requires `ring`"),
        ("#[derive(Clone)]", "", "impl core::clone::Clone for stock::Cart is missing"),
        (
            "u64",
            "std::sync::MutexGuard<'static, u8>",
            "impl core::marker::Send for stock::Lock is missing",
        ),
    ] {
        let current = crates.document_stock(&CART.replace(before, now)).read();
        assert_eq!(changes(&released, &current), [problem]);
    }
}

#[test]
fn other_spellings_and_wider_bounds_are_compatible() {
    let released = "
        #[derive(Clone)] pub struct Cart { pub items: u8 }
        #[derive(Clone)] struct Private;
        mod a { pub struct Unnamed; }
        impl Cart {
            pub async fn pay(&self, _: &str) -> Result<Cart, u8> { loop {} }
            pub fn add<A: Copy + Send>(_: A, _: a::Unnamed) {}
            fn private() {}
            #[doc(hidden)] pub fn hidden() {}
        }";
    let current = "
        #[derive(Clone)] pub struct Basket<N = u8> { pub items: N }
        pub use Basket as Cart;
        mod b { pub struct Unnamed; }
        type Outcome<T, E = u8> = Result<T, E>;
        impl<N> Basket<N> {
            pub fn pay<'f>(&'f self, _: &'f str)
                -> std::pin::Pin<Box<dyn Future<Output = Outcome<Self>> + Send + 'f>> { loop {} }
            pub fn add<B>(_: B, _: b::Unnamed) where B: Copy {}
        }";
    assert_eq!(changed(released, current), [""; 0]);
}

#[test]
fn names_behind_a_hidden_glob_are_promised() {
    let hidden = "mod compat { pub const OLD: u8 = 0; } #[doc(hidden)] pub use compat::*;";
    assert_eq!(changed("pub const OLD: u8 = 0;", hidden), [""; 0]);
    assert_eq!(changed(hidden, ""), ["shop::OLD is missing"]);
}

#[test]
fn a_namesake_is_another_type() {
    let source = |module| {
        format!(
            "pub mod a {{ pub struct Id; }} pub mod b {{ pub struct Id; }} pub fn f(_: {module}::Id) {{}}"
        )
    };
    assert_eq!(
        changed(&source("a"), &source("b")),
        ["shop::f: parameter 1 was `shop::a::Id`, and is `shop::b::Id`"]
    );
}

#[test]
fn a_removed_private_type_is_not_its_moved_namesake() {
    let released =
        "mod a { pub struct Id; } pub use a::Id; mod b { #[derive(Default)] struct Id; }";
    assert_eq!(changed(released, "mod c { pub struct Id; } pub use c::Id;"), [""; 0]);
}

#[test]
fn exports_of_dependencies_must_stay() {
    assert_eq!(changed("pub use std::time::Instant;", ""), ["shop::Instant is missing"]);
}

#[test]
fn only_listed_changes_of_parameters_are_accepted() {
    let source = |caller: &str| {
        format!(
            "pub struct Caller; pub trait AsActor {{}} pub trait ToActor<K: ?Sized> {{}}
            pub trait Inferred {{ type As; }} pub fn decide(_: &({caller})) {{}}"
        )
    };
    let any = source("impl ToActor<dyn Inferred<As = impl Sized>> + ?Sized");
    assert_eq!(changed(&source("Caller"), &any), [""; 0]);
    assert_eq!(
        changed(&source("Caller"), &source("dyn AsActor")),
        ["shop::decide: parameter 1 was `&Caller`, and is `&dyn AsActor`"]
    );
}

#[test]
fn libraries_that_only_tests_use_are_not_part_of_the_program() {
    let package = |name: &str, kind: &str, dependencies| {
        json!({"name": name, "dependencies": dependencies,
            "targets": [{"name": name.replace('-', "_"), "kind": [kind]}]})
    };
    let packages = json!([
        package(PROGRAM, "bin", json!([{"name": "a-b"}, {"name": "kit", "kind": "dev"}])),
        package("a-b", "lib", json!([{"name": "macros"}, {"name": "serde"}])),
        package("macros", "proc-macro", json!([])),
        package("kit", "lib", json!([])),
    ]);
    let found = libraries(&serde_json::from_value::<Vec<Package>>(packages).unwrap());
    assert_eq!(Vec::from_iter(found.values()), ["a_b", "macros"]);
}
