//! Tests of the parts of a file that the tools for coding agents choose.

use serde_json::json;

use crate::mcp_answers::Shop;

const SAMPLER: &str = "package log

// Options say how the sampler drops an entry. The sampler may drop any entry,
// and counts each entry that the sampler has dropped.
type Options struct{}

const defaultBurstLimit = 128

func (s *sampler) Check(entry Entry) {
\tif s.seen%s.thereafter != 0 {
\t\ts.drop(entry)
\t}
}
";

#[test]
fn a_question_gets_the_code_that_decides() {
    let steps = "    take_one_more_step()\n".repeat(100);
    let long = format!("def run():\n{steps}    if voucher.expired:\n        cancel()\n{steps}");
    let manual = "Parcels are weighed at the depot.\n";
    let shop = Shop::with(&[("log.go", SAMPLER), ("run.py", &*long), ("manual.txt", manual)]);
    let answer = shop.search("when does the sampler drop an entry");
    assert!(answer.contains("s.thereafter") && !answer.contains("Options say"), "{answer}");
    assert!(shop.search("what is the default burst limit").contains("= 128"));
    assert!(shop.search("where are parcels weighed").contains("at the depot"));

    let question = "what happens to an expired voucher";
    let part = shop.search(question);
    assert!(part.contains("in run 1-203 (excerpt)\n") && part.contains("cancel()"), "{part}");
    assert!(part.len() < 1_500, "{part}");
    let whole = shop.call("search", &json!({"query": question, "then": "definitions"}));
    assert_eq!(whole.matches("take_one_more_step").count(), 200);
}

#[test]
fn a_question_names_few_files_and_selected_files_have_no_lines() {
    let paths = ["a.go", "b.go", "c.go", "d.go", "e.go"];
    let texts = paths.map(|path| format!("{SAMPLER}// {path}\n"));
    let shop = Shop::with(&Vec::from_iter(paths.into_iter().zip(texts.iter().map(String::as_str))));
    let answer = shop.search("when does the sampler drop an entry");
    assert_eq!(answer.matches("(related").count(), 3, "{answer}");
    assert_eq!(shop.search("thereafter path:a.go select:file"), "owner/shop:\na.go");
}

#[test]
fn excluded_tests_are_left_out_of_rust_files_and_implementations() {
    let rust = "#[cfg(not(test))]\nfn pay() {\n    charge();\n}\n#[tokio::test]\nasync fn pays() {\n    charge();\n}\n\
                #[cfg(test)]\nmod tests {\n    fn helper() {\n        charge();\n    }\n}\n";
    let disk =
        "class Disk implements Store {\n  int blocks;\n  void save() {\n    blocks++;\n  }\n}\n";
    let shop = Shop::with(&[
        ("pay.rs", rust),
        ("Store.java", "interface Store {}\n"),
        ("Disk.java", disk),
        ("StoreTest.java", "class StoreTest implements Store {}\n"),
    ]);
    let own = "owner/shop:pay.rs\nin pay 2-4\n3:charge();\nNote: `-is:test` hides matches in inline tests";
    assert_eq!(shop.search("charge -is:test"), own);
    assert_eq!(shop.call("references", &json!({"name": "charge", "filter": "-is:test"})), own);
    for query in ["charge", "charge (-is:test OR lang:rust)"] {
        assert_eq!(shop.search(query).matches("charge();").count(), 3, "{query}");
    }
    let filter = "repo:owner/shop -is:test";
    let arguments = json!({"name": "Store", "filter": filter, "then": "implementations"});
    let found = shop.call("definitions", &arguments);
    assert!(found.contains("\nDisk.java\n") && !found.contains("StoreTest"), "{found}");
    assert_eq!(
        shop.search("blocks"),
        "owner/shop:Disk.java\n2:int blocks;\nin save 3-5\n4:blocks++;"
    );
}
