//! Tests that the checked-in code is what the `.proto` files generate.

#[path = "../examples/generate.rs"]
#[allow(dead_code, reason = "its `main` is for the command line")]
mod generate;

#[test]
fn the_generated_code_is_current() {
    for (contract, package, file) in generate::CONTRACTS {
        let written = std::fs::read_to_string(format!("src/{file}")).unwrap_or_default();
        assert!(
            generate::generate(contract, package).is_ok_and(|code| code == written),
            "proto/src/{file} is outdated: proto/examples/generate.rs has the command"
        );
    }
}
