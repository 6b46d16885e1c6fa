//! `cargo xtask bench agents`: replays tasks of a coding agent with the MCP tools and with `git grep`, and compares the
//! calls and characters that each needs. `docs/benchmarks.md` has the rules for tasks.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use super::engines::aeterna::{Aeterna, Stage};

const TASKS: &str = "benches/agents/tasks.json";
const INDEXING_DEADLINE: Duration = Duration::from_secs(1800);

#[derive(clap::Args)]
pub(super) struct Options {
    /// The folder with the checked-out repositories, as DIR/owner/name; missing ones are listed with their commits
    #[arg(long, value_name = "DIR")]
    repositories: PathBuf,
    /// The file with the tasks, from the root of the workspace
    #[arg(long, value_name = "FILE", default_value = TASKS)]
    tasks: PathBuf,
    /// The `aeterna` to start; the release binary is built when none is given
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
    /// The server's data folder, which is kept for the next run; by default in the cache
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Print each call with its output
    #[arg(long)]
    transcript: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Suite {
    /// Commit ids by repository name.
    repositories: BTreeMap<String, String>,
    tasks: Vec<Task>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Task {
    repository: String,
    question: String,
    /// Tool calls as (tool name, arguments).
    tools: Vec<(String, Value)>,
    /// Shell commands, which run in the repository.
    grep: Vec<String>,
    /// Strings that both the tools' output and grep's output must contain.
    facts: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Cost {
    calls: usize,
    characters: usize,
}

pub(super) fn run(options: &Options) -> Result<()> {
    let file = paths::workspace()?.join(&options.tasks);
    let name = options.tasks.display();
    let text = fs::read_to_string(file).with_context(|| format!("cannot read {name}"))?;
    let suite: Suite = serde_json::from_str(&text).with_context(|| format!("in {name}"))?;
    let folder = std::path::absolute(&options.repositories)?;
    check_repositories(&suite, &folder)?;
    let server = serve(options, &suite, &folder)?;
    let client = Client::new(server.address());
    let mut rows = Vec::new();
    for task in &suite.tasks {
        let costs = replay(task, &client, &folder.join(&task.repository), options.transcript);
        rows.push((task, costs.with_context(|| format!("in the task \"{}\"", task.question))?));
    }
    print!("{}", table(&rows));
    server.stop()
}

/// Fails with a list of the repositories that are missing, modified or at another commit.
fn check_repositories(suite: &Suite, folder: &Path) -> Result<()> {
    let mut wanted = Vec::new();
    for (name, commit) in &suite.repositories {
        let path = folder.join(name);
        let state = || shell(&path, "git rev-parse HEAD && git status --porcelain -uno");
        if !state().is_ok_and(|state| state.trim() == commit) {
            wanted.push(format!("  https://github.com/{name} at {commit} in {}", path.display()));
        }
    }
    ensure!(
        wanted.is_empty(),
        "check out these repositories, each on a branch and without changes:\n{}",
        wanted.join("\n")
    );
    Ok(())
}

/// Starts a server and adds the repositories that its data folder lacks.
fn serve(options: &Options, suite: &Suite, folder: &Path) -> Result<Aeterna> {
    let data = match &options.data {
        Some(data) => data.clone(),
        None => paths::cache()?.join("bench/agents"),
    };
    let server = Aeterna::serve(&build::release(options.aeterna.as_deref())?, &data, None)?;
    let known = server.repositories()?;
    for name in suite.repositories.keys() {
        if !known.iter().any(|repository| repository["name"] == *name) {
            server.add(&folder.join(name), name)?;
        }
    }
    server.wait_until(Stage::Symbols, server.repositories()?.len(), INDEXING_DEADLINE)?;
    let client = Client::new(server.address());
    for (name, commit) in &suite.repositories {
        let query = format!("type:repo repo:{name}");
        let found = client.get("/api/v1/search", &[("q", &query)])?.json()?;
        let is_current = found["results"][0]["commit"] == *commit;
        ensure!(is_current, "{} has another commit of {name}: remove it", data.display());
    }
    Ok(server)
}

fn replay(task: &Task, client: &Client, tree: &Path, transcript: bool) -> Result<[Cost; 2]> {
    let show = |call: String, output: String| {
        if transcript {
            println!("> {call}\n{}\n", output.trim_end());
        }
        output
    };
    let tools = task.tools.iter().map(|(tool, arguments)| {
        Ok(show(format!("{tool} {arguments}"), call(client, tool, arguments)?))
    });
    let tools: Vec<String> = tools.collect::<Result<_>>()?;
    let grep = task.grep.iter().map(|command| Ok(show(command.clone(), shell(tree, command)?)));
    let grep: Vec<String> = grep.collect::<Result<_>>()?;
    Ok([
        cost(&tools, &task.facts).context("with the tools")?,
        cost(&grep, &task.facts).context("with grep")?,
    ])
}

/// Returns the cost of the outputs. Fails unless each of `facts` occurs in at least one output.
fn cost(outputs: &[String], facts: &[String]) -> Result<Cost> {
    let is_missing = |fact: &&String| !outputs.iter().any(|output| output.contains(*fact));
    let missing: Vec<&String> = facts.iter().filter(is_missing).collect();
    ensure!(missing.is_empty(), "the output lacks {missing:?}; `--transcript` prints it");
    let characters = outputs.iter().map(|output| output.trim_end().chars().count()).sum();
    Ok(Cost { calls: outputs.len(), characters })
}

fn call(client: &Client, tool: &str, arguments: &Value) -> Result<String> {
    let request = json!({
        "jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments},
    });
    let accept = ("Accept", "application/json, text/event-stream");
    let response = client.post_with("/mcp", &request, &[accept])?.json()?;
    match response["result"]["content"][0]["text"].as_str() {
        Some(text) if response["result"]["isError"] != true => Ok(text.to_owned()),
        _ => bail!("`{tool}` with {arguments} failed: {response}"),
    }
}

/// Runs a command with git's default settings, and returns its output. Finding nothing is not a failure.
fn shell(tree: &Path, command: &str) -> Result<String> {
    let mut shell = Command::new("sh");
    shell.current_dir(tree).args(["-c", command]);
    shell.envs([("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_CONFIG_NOSYSTEM", "1")]);
    let output = children::any_output(&mut shell)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(errors.is_empty(), "`{command}` failed: {errors}");
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn table(rows: &[(&Task, [Cost; 2])]) -> String {
    let line = |repository: &str, question: &str, [tools, grep]: [Cost; 2]| {
        let share = (100 * tools.characters + grep.characters / 2) / grep.characters.max(1);
        format!(
            "| {repository} | {question} | {} | {} | {} | {} | {share} % |\n",
            tools.calls, grep.calls, tools.characters, grep.characters
        )
    };
    let mut text =
        "| repository | task | calls: tools | grep | characters: tools | grep | tools ÷ grep |\n\
                    |---|---|--:|--:|--:|--:|--:|\n"
            .to_owned();
    let mut total = [Cost::default(); 2];
    for (task, costs) in rows {
        text.push_str(&line(&task.repository, &task.question, *costs));
        for (sum, cost) in total.iter_mut().zip(costs) {
            sum.calls += cost.calls;
            sum.characters += cost.characters;
        }
    }
    text.push_str(&line("", "**total**", total));
    let compare = |name: &str, of: fn(&Cost) -> usize| {
        let orders = rows.iter().map(|(_, [tools, grep])| of(tools).cmp(&of(grep)));
        let fewer = orders.clone().filter(|order| order.is_lt()).count();
        let more = orders.filter(|order| order.is_gt()).count();
        let equal = rows.len() - fewer - more;
        format!(
            "{name}: fewer with the tools in {fewer} tasks, as many in {equal}, more in {more}.\n"
        )
    };
    let calls = compare("Calls", |cost| cost.calls);
    format!("{text}\n{calls}{}", compare("Characters", |cost| cost.characters))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_without_a_fact_has_no_cost() {
        let outputs = ["größe\n".to_owned(), "b".to_owned()];
        let of = |fact: &str| cost(&outputs, &[fact.to_owned()]);
        assert_eq!(of("b").unwrap(), Cost { calls: 2, characters: 6 });
        assert!(of("c").unwrap_err().to_string().contains("lacks [\"c\"]"));
    }

    #[test]
    fn each_task_has_facts_and_a_listed_repository() {
        let text = fs::read_to_string(paths::workspace().unwrap().join(TASKS)).unwrap();
        let suite: Suite = serde_json::from_str(&text).unwrap();
        assert!(suite.tasks.len() >= 12 && suite.repositories.len() >= 6);
        for task in &suite.tasks {
            let is_listed = suite.repositories.contains_key(&task.repository);
            assert!(is_listed && !task.facts.is_empty(), "{}", task.question);
        }
    }
}
