//! Tests of text that is pasted from a log.

use serde_json::{Value, json};

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::harness::{Cluster, Git, Server, escape, wait_until_whole};
use crate::questions::on_terminal;

const LOG: &str = "10:22:31 ERROR cannot lease volume vol-7 to node 12";
const LEASE: &str = "package store

// We cannot lease a volume to a node twice.
var ErrFull = errors.New(\"store: disk quota reached\")

func lease() error {
\tlog.Printf(\"cannot lease volume %s\", v)
\treturn fmt.Errorf(\"cannot lease volume %s to node %d\", v, n)
}
";
const FILES: [(&str, &str); 6] = [
    ("lease.go", LEASE),
    ("lease_test.go", "want := \"cannot lease volume vol-7 to node 12\"\n"),
    ("NEWS.md", "store: fewer errors when the disk is full or the quota is reached\n"),
    ("shop.py", "def current():\n    raise Failure(\"There is no open shop session.\")\n"),
    (
        "session_error.py",
        "class SessionError:\n    \"\"\"There is a shop session: no, open.\"\"\"\n",
    ),
    (
        "Cart.java",
        "// größer\nthrow new Full(\"The cart of \" + user.name()\n    + \" holds more than \" + max + \" items\");\n",
    ),
];

fn repository() -> Git {
    let git = Git::with_files("store", &FILES.map(|(path, text)| (path, text.as_bytes())));
    // More files than one search returns have the value of this message.
    git.write("web/client/status.py", b"fail(f'{code} Client Error: {reason} for url: {url}')\n");
    for number in 0..25 {
        git.write(&format!("{number}.py"), format!("# {number}: not found for now\n").as_bytes());
    }
    git.commit("common words");
    git
}

/// Returns `path:line` of each related result, if the answer says that they print a message.
fn lines(answer: &Value) -> Vec<String> {
    let alerts = answer["alerts"].as_array().unwrap_or_else(|| panic!("{answer}"));
    let is_message = alerts.iter().any(|alert| alert["code"] == "related-message");
    if !is_message {
        return Vec::new();
    }
    let related = answer["related"].as_array().into_iter().flatten();
    let place = |one: &Value| {
        let line = &one["chunks"][0]["ranges"][0]["start"]["line"];
        format!("{}:{line}", one["path"].as_str().unwrap())
    };
    related.map(place).collect()
}

#[test]
fn a_message_leads_to_the_line_that_prints_it() {
    let server = Server::shared("pasted", repository);
    let ask = |query: &str, mode: &str| {
        server.post("/api/v1/search", &json!({"q": query, "mode": mode})).json()
    };
    let trace = format!("{LOG}\n{}", "\tat gone.Away.run(Away.java:12)\n".repeat(400));
    for (query, expected) in [
        (LOG, "lease.go:8"),
        ("cannot lease volume data to node alpha", "lease.go:8"),
        (r#"{"level":"error","msg":"cannot lease volume \"a b\" to node 3"}"#, "lease.go:8"),
        ("level=warn msg=\"cannot lease volume a to node 3\" type:retry", "lease.go:8"),
        ("sync (again): cannot lease volume status:late to node 3", "lease.go:8"),
        ("sync: cannot lease volume context:deadline to node 3", "lease.go:8"),
        ("10:22:31 ERROR cannot lease volume set:none to node 3", "lease.go:8"),
        (trace.as_str(), "lease.go:8"),
        ("ERROR 404 Client Error: Not Found for url: /a", "web/client/status.py:1"),
        ("store: disk quota reached", "lease.go:4"),
        ("SessionError: There is no open shop session.", "shop.py:2"),
        ("[warn] The cart of ann holds more than 99 items", "Cart.java:2"),
    ] {
        let answer = ask(query, "auto");
        let exact = ask(query, "exact");
        assert_eq!(lines(&answer).first().map(String::as_str), Some(expected), "{query}: {answer}");
        assert_eq!((&answer["results"], exact.get("related")), (&exact["results"], None));
        assert_eq!(answer["stats"]["matchCount"], exact["stats"]["matchCount"]);
    }

    let chunk =
        &ask("ERROR The cart of ann holds more than 9 items", "auto")["related"][0]["chunks"][0];
    let source = FILES[5].1;
    let offset = |position: &Value| position["offset"].as_u64().unwrap() as usize;
    let ranges = chunk["ranges"].as_array().unwrap().iter();
    let marked: Vec<_> =
        ranges.map(|one| &source[offset(&one["start"])..offset(&one["end"])]).collect();
    assert_eq!(marked, ["The cart of", "holds more than", "items"]);
    assert_eq!(chunk["content"], source[offset(&chunk["start"])..]);

    let wrapped = "cannot lease volume a to node 3: store: disk quota reached";
    assert_eq!(lines(&ask(wrapped, "auto"))[..2], ["lease.go:8", "lease.go:4"]);
    assert_eq!(lines(&ask(&format!("{wrapped} count:1"), "auto")), ["lease.go:8"]);
    for query in
        [&format!("{LOG} lang:java"), &format!("repo:other {LOG}"), "lease volume node twice"]
    {
        assert_eq!(lines(&ask(query, "auto")), [""; 0], "{query}");
    }
    for (query, code) in [
        ("cannot lease the volume lnag:go", "unknown-qualifier"),
        ("error: bad status:late here patterntype:exact", "unknown-qualifier"),
        ("error: cannot lease lang:goo", "unknown-language"),
        ("error: cannot lease set:none", "set-not-found"),
    ] {
        server.search(query, "").assert_problem(400, code);
    }
}

fn shop() -> Git {
    let steps = "    step();\n".repeat(60);
    let stock = format!(
        "package shop;\nclass Stock {{\n  void open() {{\n    LOG.info(\"{{}} - Refill completed.\", name);\n\
         {steps}    LOG.info(\"{{}} - Refill completed.\", name);\n    LOG.info(\"CLOSED\");\n    \
         throw new Late(\"the voucher has expired for customer \" + id);\n  }}\n}}\n"
    );
    let files = [
        ("src/shop/Stock.java", stock.as_str()),
        (
            "cmd/main.go",
            "package main\nvar flag = 1\nvar Refused = errors.New(\"connection refused\")\n",
        ),
        ("start.go", "logger.Info(\"Opening the till for customers\", \"lane\", lane)\n"),
        (
            "door.rb",
            "class Door\n  def initialize\n  end\n  def listen\n    Socket(1)\n  end\nend\n",
        ),
        ("runner.rb", "log \"Till is starting in #{mode} mode now\"\n"),
        ("docs/setup.md", "    Till is starting in single mode now\n"),
        ("locale/de/shop.po", "msgid \"Removing stale basket file: %s\"\n"),
        ("sweep.py", "LOG.info(_(\"Removing stale basket file: %s\"), path)\n"),
        ("Order.java", "log.severe(\"订单{}发货失败，仓库{}库存不足\", id, depot);\n"),
        ("discount.py", "def round_discount(voucher):\n    return round(voucher.rate, 2)\n"),
        ("console.py", "def session():\n    exec(\"from shop import *\")\n"),
        ("queue.c", "int depth; /* in bytes */\n"),
    ];
    Git::with_files("shop", &files.map(|(path, text)| (path, text.as_bytes())))
}

fn has_alert(answer: &Value, code: &str) -> bool {
    answer["alerts"].as_array().unwrap().iter().any(|alert| alert["code"] == code)
}

#[test]
fn the_best_evidence_comes_first_in_the_api_and_on_the_page() {
    let server = Server::shared("pasted-shop", shop);
    let noise = ('a'..='z').map(|c| format!("10:22:31 INFO Till is starting in {c}{c} mode now\n"));
    let log = noise.collect::<String>() + "10:22:39 ERROR the voucher has expired for customer 17";
    let stock = "src/shop/Stock.java";
    let mut wrong = Vec::new();
    for (text, kind, path, line) in [
        (
            "shop.LateException: the voucher has expired for customer 17\n\tat shop.Stock.open(Stock.java:21)",
            "frames",
            stock,
            67,
        ),
        (
            "level=info caller=main.go:2 msg=\"Opening the till for customers\"",
            "message",
            "start.go",
            1,
        ),
        (
            "door.rb:5:in 'Socket#initialize': busy\n\tfrom door.rb:5:in 'Door#listen'",
            "frames",
            "door.rb",
            5,
        ),
        (
            "File \"console.py\", line 2, in session\nFile \"discount.py\", line 2, in round_discount\nKeyError: 'rate'",
            "frames",
            "discount.py",
            2,
        ),
        ("File \"console.py\", line 9, in round_discount", "frames", "discount.py", 1),
        (
            "09:54:36  INFO 12 --- [Shop] [   main] com.acme.shop.Stock   : Pool-1 - Refill completed.",
            "message",
            stock,
            4,
        ),
        ("09:54:36 - INFO [main:Stock@58] - Pool-1 - Refill completed.", "message", stock, 65),
        ("09:54:36 - INFO [main:Stock@58] - CLOSED", "message", stock, 66),
        (
            "\x1b[2m10:22:31\x1b[0m \x1b[33mWARN\x1b[0m \x1b[1mRefill completed.\x1b[0m",
            "message",
            stock,
            4,
        ),
        (log.as_str(), "message", stock, 67),
        ("Removing stale basket file: /srv/4711", "message", "sweep.py", 1),
        ("Till is starting in single mode now", "message", "runner.rb", 1),
        ("订单4711发货失败，仓库12库存不足", "message", "Order.java", 1),
        ("10:22:31 ERROR 订单甲发货失败，仓库上海库存不足", "message", "Order.java", 1),
        ("10:22:31 ERROR mail could not be sent: connection refused", "similar", "cmd/main.go", 3),
        (
            "The discount of a voucher is NOT rounded\n```\nfrom shop import *\nlang:none /(/\n```\nI expected less.",
            "report",
            "discount.py",
            1,
        ),
    ] {
        let answer = server.search(text, "").json();
        let first = &answer["related"][0];
        let page = server.get(&format!("/search?q={}", escape(text))).text();
        let link = page.split("<h3><a href=\"").nth(1).and_then(|rest| rest.split('"').next());
        if first["path"] != path
            || first["chunks"][0]["ranges"][0]["start"]["line"] != line
            || !has_alert(&answer, &format!("related-{kind}"))
            || !link.is_some_and(|link| link.contains(path) && link.ends_with(&format!("#L{line}")))
        {
            wrong.push(format!("{text}\ngave {first}, {}, and {link:?}", answer["alerts"]));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

const RECEIPT: &str = "def greet(customer):
    return 'Grüß Gott, ' + customer

def round_voucher(voucher):
    return ('größer', round(voucher.cents))

def mean(items):
    return price(items, exact=True)

def print_receipt(paper):
";

fn till() -> Git {
    let receipt =
        format!("{RECEIPT}{}    paper.write(round(voucher.cents))\n", "    feed()\n".repeat(30));
    let files = [
        ("till/receipt.py", receipt.as_str()),
        ("till/cart.py", "def checkout(items):\n    return mean(items)\n"),
        ("till/scale.py", "def weigh(load):\n    raise Full('the scale cannot carry this load')\n"),
        (
            "till/Lane.java",
            "package till;\nclass Lane {\n  int last() {\n    return all.get(3);\n  }\n}\n",
        ),
        ("till/lane.go", "package till\nfunc Open() {\n\tlanes[1] = true\n}\n"),
        ("till/lane.js", "function close(lane) {\n  return lane.light;\n}\n"),
        ("till/door.py", "def lock():\n    raise Stuck()\n\ndef unlock():\n    raise Stuck()\n"),
        ("till/belt.rs", "fn start() {\n    run();\n}\nfn stop() {\n    halt().unwrap();\n}\n"),
        ("till/sign.go", "package till\nfunc New(it *ui.Lamp) {\n\tOpen()\n}\nfunc Lamp() {\n}\n"),
        ("vouchers.yaml", "voucher:\n  cents: rounded\n"),
        (
            "emulator/errors.py",
            "fail(\"%s() got an unexpected keyword argument '%s'\" % (name, key))\n\
             fail('Index %d out of bounds for length %d' % (at, size))\n\
             fail('assignment to entry in nil map')\n\
             fail(\"Cannot read properties of undefined (reading '%s')\" % key)\n",
        ),
    ];
    Git::with_files("checkout", &files.map(|(path, text)| (path, text.as_bytes())))
}

#[test]
fn frames_that_fit_come_before_other_code_with_the_words_of_the_error() {
    let server = Server::shared("pasted-till", till);
    let outer = "Traceback (most recent call last):\n  File \"/srv/till/cart.py\", line 2, in checkout\n    return mean(items)";
    let source = "    return price(items, exact=True)";
    let error = "TypeError: price() got an unexpected keyword argument 'exact'";
    let python =
        format!("{outer}\n  File \"/srv/till/receipt.py\", line 8, in mean\n{source}\n{error}");
    let notebook = format!(
        "File ~/till/cart.py:2, in checkout(items)\n      1 def checkout(items):\n----> 2     return mean(items)\n\n\
         File ~/till/receipt.py:5, in mean(items)\n      4 def mean(items):\n----> 5 {source}\n\n{error}"
    );
    let pytest = format!(
        "till/cart.py:2: in checkout\n    return mean(items)\ntill/receipt.py:8: in mean\n{source}\nE   {error}"
    );
    let renamed = format!(
        "{outer}\n  File \"/srv/till/balance.py\", line 7, in weigh\nFullError: the scale cannot carry this load"
    );
    let without_words = python.replace(error, "KeyError: 3");
    let long_statement =
        python.replace("mean(items)", "mean(\n        items,\n        **options,\n    )");
    for (text, path, line) in [
        (without_words.as_str(), "till/receipt.py", 8),
        (long_statement.as_str(), "till/receipt.py", 8),
        ("File \"/srv/till/door.py\", line 3, in unlock\n    raise Stuck()", "till/door.py", 5),
        (
            "thread 'main' panicked at till/belt.rs:2:9:\nstack backtrace:\n   0: core::panicking::panic\n      \
             at /rustc/a1/library/core/src/panicking.rs:7:5\n   1: till::belt::stop\n      at ./till/belt.rs:2:9",
            "till/belt.rs",
            4,
        ),
        ("goroutine 1 [running]:\ntill.Lamp()\n\t/src/till/sign.go:3 +0x2b", "till/sign.go", 5),
        (python.as_str(), "till/receipt.py", 8),
        (notebook.as_str(), "till/receipt.py", 8),
        (pytest.as_str(), "till/receipt.py", 8),
        (renamed.as_str(), "till/scale.py", 2),
        (
            "Stack (most recent call first):\n  File \"/srv/till/receipt.py\", line 8 in mean\n  \
             File \"/srv/till/cart.py\", line 2 in checkout",
            "till/receipt.py",
            8,
        ),
        (
            "java.lang.IndexOutOfBoundsException: Index 3 out of bounds for length 3\n\
             \tat java.base/java.util.ArrayList.get(ArrayList.java:427)\n\tat till.Lane.last(Lane.java:4)",
            "till/Lane.java",
            4,
        ),
        (
            "panic: assignment to entry in nil map\n\ngoroutine 1 [running]:\ntill.Open()\n\t/src/till/lane.go:3 +0x2b",
            "till/lane.go",
            3,
        ),
        (
            "TypeError: Cannot read properties of undefined (reading 'light')\n    at close (/srv/till/lane.js:2:15)",
            "till/lane.js",
            2,
        ),
    ] {
        let answer = server.search(text, "").json();
        let first = &answer["related"][0];
        let number = &first["chunks"][0]["ranges"][0]["start"]["line"];
        assert!(first["path"] == path && *number == line, "{text}: {answer}");
    }
}

#[test]
fn a_report_leads_to_several_functions_of_a_file_and_keeps_the_other_files() {
    let server = Server::shared("pasted-till", till);
    let report = "The cents of a voucher are rounded down\nI expected more of them.";
    let answer = server.search(report, "").json();
    let related = answer["related"].as_array().unwrap();
    let receipts: Vec<_> = related.iter().filter(|one| one["path"] == "till/receipt.py").collect();
    assert_eq!(receipts.len(), 1, "{answer}");
    let chunks = receipts[0]["chunks"].as_array().unwrap();
    let names: Vec<_> = chunks.iter().filter_map(|it| it["symbols"][0]["name"].as_str()).collect();
    assert_eq!(names, ["round_voucher", "print_receipt"]);
    assert!(related.iter().any(|one| one["path"] == "vouchers.yaml"), "{answer}");
    assert!(related.is_sorted_by(|a, b| a["score"].as_f64() >= b["score"].as_f64()), "{answer}");

    let offset = |position: &Value| position["offset"].as_u64().unwrap() as usize;
    let ranges = chunks[0]["ranges"].as_array().unwrap().iter();
    let marked: Vec<_> =
        ranges.map(|one| &RECEIPT[offset(&one["start"])..offset(&one["end"])]).collect();
    assert_eq!(marked, ["round_voucher", "round", "voucher", "cents"]);

    assert_eq!(chunks[1]["content"], "def print_receipt(paper):\n");
    assert_eq!(chunks[2]["ranges"][0]["start"]["line"], 41);

    let report = "The cents of a voucher are rounded on paper\nI saw it when the till writes them.";
    let page = server.get(&format!("/search?q={}", escape(report))).text();
    let file = page.split("<article").skip(1).find(|it| it.contains("receipt.py")).unwrap();
    let places = [10, 41, 4].map(|line| file.find(&format!("#L{line}\"")));
    assert!(places[0].is_some() && places.is_sorted(), "{file}");
}

#[test]
fn doubts_about_a_position_are_reported_and_syntax_is_not() {
    let server = Server::shared("pasted-shop", shop);
    for (text, code, expected) in [
        ("09:54:36 INFO [main:Stock@58] - CLOSED", "frame-moved", true),
        ("09:54:36 INFO [main:Stock@66] - CLOSED", "frame-moved", false),
        ("level=info caller=main.go:2 msg=\"nobody prints this\"", "frame-unconfirmed", true),
        ("main.go:2", "frame-unconfirmed", false),
        ("thread 'main' panicked at main.go:2:5:", "frame-unconfirmed", true),
        ("10:22:31 ERROR the mail could not be sent", "lowercase-operator", false),
        ("the mail could not be sent", "lowercase-operator", false),
        ("mail not sent", "lowercase-operator", true),
    ] {
        let answer = server.search(text, "").json();
        assert_eq!(has_alert(&answer, code), expected, "{text}: {answer}");
    }
    for text in ["/* in bytes */", "int depth; /* in bytes */"] {
        let answer = server.search(text, "").json();
        assert_eq!(answer["results"][0]["path"], "queue.c", "{answer}");
    }
}

#[test]
fn pages_and_terminals_show_the_line_first() {
    let server = Server::shared("pasted", repository);
    for (query, line) in [
        (LOG, "fmt.Errorf"),
        ("store: disk quota reached", "ErrFull"),
        ("SessionError: There is no open shop session.", "raise Failure"),
    ] {
        let page = server.get(&format!("/search?q={}", escape(query))).text();
        let first = page.split("<article").nth(1).unwrap_or_else(|| panic!("{page}"));
        let text: String =
            first.split('<').filter_map(|part| Some(part.split_once('>')?.1)).collect();
        assert!(text.contains(line), "{query}: {text}");

        let shown = on_terminal(&server, &format!("'{query}'"));
        let first = shown.stdout.lines().find(|line| line.starts_with(char::is_numeric));
        assert!(shown.code == 0 && first.is_some_and(|first| first.contains(line)), "{shown:?}");
    }
    let report =
        on_terminal(&server, "'No shop session is open\nI expected one after signing in.'");
    assert!(
        report.stdout.contains("fit this report") && report.stdout.contains("shop.py"),
        "{report:?}"
    );
    let piped = server.cli(&["search", "error: bad status:late here"]);
    assert_eq!((piped.code, piped.stdout.as_str()), (1, ""));
    assert!(piped.stderr.contains("text from a log"), "{piped:?}");
    let exact = server.cli(&["search", "--exact", LOG]);
    assert!(!exact.stderr.contains("text from a log"), "{exact:?}");
}

#[test]
fn a_message_does_not_lead_into_a_hidden_repository() {
    let guarded = Guarded::start();
    let git = repository();
    guarded.with_policy(
        "forbid (principal, action, resource is CodeSearch::Repository)
            when { resource.owner == \"secret\" };",
    );
    let ann = guarded.token("default", "ann", "developer");
    let get = |token: &str, target: &str| signed("GET", target, token).send(guarded.server.address);
    let name = "secret/store";
    let added = guarded.cli(ADMINISTRATOR, &["repo", "add", &git.url(), "--name", name, "--wait"]);
    assert_eq!(added.code, 0, "{added:?}");
    wait_until_whole(&escape(name), |target| get(ADMINISTRATOR, target));
    let target = format!("/api/v1/search?q={}", escape(LOG));
    assert_eq!(lines(&get(ADMINISTRATOR, &target).json())[0], "lease.go:8");
    let hidden = get(&ann, &target);
    assert!(hidden.status == 200 && !hidden.text().contains("lease.go"), "{}", hidden.text());
}

#[test]
fn every_node_of_a_cluster_finds_the_line() {
    let cluster = Cluster::start(2, &[]);
    let git = repository();
    cluster.settled(0, 2);
    cluster.add_whole(0, &git.url());
    for node in 0..2 {
        let answer = cluster.search(node, "ERROR The cart of 7 holds more than 9 items", "").json();
        assert_eq!(lines(&answer), ["Cart.java:2"], "{answer}");
        let report = "Leasing a volume fails\nI expected that the node gets it.";
        let answer = cluster.search(node, report, "").json();
        assert_eq!(answer["related"][0]["chunks"][0]["symbols"][0]["name"], "lease", "{answer}");
    }
}
