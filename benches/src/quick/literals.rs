//! The rows that compare the cost and the size of each literal's first page with Zoekt's.

use std::fmt::Write;
use std::time::Duration;

use aeterna_xtask::http::Answer;
use aeterna_xtask::paths;
use anyhow::Result;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::table::Figure::{Bytes, Count, Milliseconds};
use super::table::Table;
use crate::engines::zoekt::Zoekt;
use crate::measure::{milliseconds, to_f64};
use crate::patterns::Pattern;
use crate::turns::{Request, Target, schedule};

/// Smaller differences change their sign from run to run.
const MARGIN: Duration = Duration::from_millis(1);
/// Text that is common in Linux, but not in the names of its symbols.
const SYMBOL_QUERIES: [&str; 2] = ["sym:endif", "sym:x000003ce"];

/// The figures of one request to one server.
#[derive(Default)]
struct Sample {
    processor: Vec<Duration>,
    elapsed: Vec<Duration>,
    files: u64,
    matches: u64,
    bytes: u64,
}

#[derive(Deserialize)]
struct ZoektAnswer {
    #[serde(rename = "Result")]
    page: Page,
}

/// The aliases are Zoekt's names.
#[derive(Deserialize)]
struct Page {
    #[serde(alias = "Files")]
    results: Option<Vec<File>>,
}

#[derive(Deserialize)]
struct File {
    #[serde(alias = "ChunkMatches")]
    chunks: Option<Vec<Chunk>>,
}

#[derive(Deserialize)]
struct Chunk {
    #[serde(alias = "Ranges")]
    ranges: Vec<IgnoredAny>,
}

impl Sample {
    fn untimed(target: &Target, answer: &Answer) -> Result<Self> {
        let page: Page =
            if target.is_zoekt() { answer.read::<ZoektAnswer>()?.page } else { answer.read()? };
        let files = page.results.unwrap_or_default();
        let chunks = files.iter().flat_map(|file| file.chunks.iter().flatten());
        let matches = chunks.map(|chunk| chunk.ranges.len() as u64).sum();
        Ok(Self {
            files: files.len() as u64,
            matches,
            bytes: answer.body.len() as u64,
            ..Self::default()
        })
    }

    fn mean_processor(&self) -> f64 {
        milliseconds(self.processor.iter().sum()) / to_f64(self.processor.len() as u64)
    }
}

fn least(times: &[Duration]) -> Duration {
    times.iter().min().copied().unwrap_or_default()
}

/// Adds rows for each server, which begin with its prefix, and writes the figures of each literal to a file.
pub(crate) fn compare(
    servers: &[(&str, &Target)],
    zoekt: &Zoekt,
    literals: &[Pattern],
    passes: usize,
    table: &mut Table,
) -> Result<()> {
    let zoekt = Target::zoekt(zoekt);
    let mut targets: Vec<&Target> = servers.iter().map(|(_, target)| *target).collect();
    let symbol_requests =
        |_: &Target| Vec::from(SYMBOL_QUERIES.map(|query| Request::Page(query.to_owned())));
    let symbols = measure(&targets, &symbol_requests, passes)?;
    targets.push(&zoekt);
    let samples = measure(&targets, &|target| target.requests(literals), passes)?;
    for (number, (prefix, _)) in servers.iter().enumerate() {
        add_rows(prefix, &samples[number], &samples[servers.len()], table);
        for (query, sample) in SYMBOL_QUERIES.iter().zip(&symbols[number]) {
            let [processor, elapsed] = [&sample.processor, &sample.elapsed]
                .map(|times| Milliseconds(milliseconds(least(times))));
            table.state(
                &format!("{prefix}`{query}`, processor and elapsed time"),
                format!("{processor}, {elapsed}"),
            );
        }
    }
    table.explain(format!(
        "**Literals**: means are over {passes} passes after a warm-up. Single literals and `sym:` count with their best pass."
    ));
    let prefixes: Vec<&str> =
        servers.iter().map(|(prefix, _)| *prefix).chain(["Zoekt: "]).collect();
    write_details(&prefixes, literals, &samples)
}

/// Returns a sample for each target and request.
fn measure(
    targets: &[&Target],
    requests_of: &dyn Fn(&Target) -> Vec<Request>,
    passes: usize,
) -> Result<Vec<Vec<Sample>>> {
    let requests: Vec<Vec<Request>> = targets.iter().copied().map(requests_of).collect();
    let mut samples: Vec<Vec<Sample>> = Vec::new();
    for (target, requests) in targets.iter().zip(&requests) {
        let answers = target.turn(requests, 0)?.answers;
        samples.push(
            answers.iter().map(|answer| Sample::untimed(target, answer)).collect::<Result<_>>()?,
        );
    }
    for _ in 0..passes {
        for (side, range) in schedule(targets.len(), requests[0].len()) {
            for (request, sample) in
                requests[side][range.clone()].chunks(1).zip(&mut samples[side][range])
            {
                let turn = targets[side].turn(request, 0)?;
                sample.processor.push(turn.used.iter().sum());
                sample.elapsed.push(turn.answers[0].elapsed);
            }
        }
    }
    Ok(samples)
}

fn add_rows(prefix: &str, ours: &[Sample], zoekt: &[Sample], table: &mut Table) {
    let count = ours.len() as u64;
    let means = |figure: fn(&Sample) -> f64| {
        [ours, zoekt].map(|samples| samples.iter().map(figure).sum::<f64>() / to_f64(count))
    };
    for (what, [ours, zoekt]) in [
        ("processor time", means(Sample::mean_processor).map(Milliseconds)),
        ("files returned", means(|sample| to_f64(sample.files)).map(Count)),
        ("matches returned", means(|sample| to_f64(sample.matches)).map(Count)),
        ("size of the answer", means(|sample| to_f64(sample.bytes)).map(|mean| Bytes(mean as u64))),
    ] {
        table.compare(&format!("{prefix}literals, mean {what}"), ours, "Zoekt", zoekt);
    }
    let longer = |time: fn(&Sample) -> Duration| {
        ours.iter().zip(zoekt).filter(|(ours, zoekt)| time(ours) > time(zoekt) + MARGIN).count()
    };
    for (what, longer) in [
        ("elapsed", longer(|sample| least(&sample.elapsed))),
        ("processor", longer(|sample| least(&sample.processor))),
    ] {
        let what = format!(
            "{prefix}literals that take over {} ms longer than in Zoekt, {what} time",
            MARGIN.as_millis()
        );
        table.state(&what, format!("{longer} of {count}"));
    }
}

fn write_details(prefixes: &[&str], literals: &[Pattern], samples: &[Vec<Sample>]) -> Result<()> {
    let mut text = "literal".to_owned();
    for prefix in prefixes {
        for column in ["processor ms", "elapsed ms", "files", "matches", "bytes"] {
            write!(text, "\t{prefix}{column}")?;
        }
    }
    for (number, literal) in literals.iter().enumerate() {
        write!(text, "\n{:?}", literal.text)?;
        for of_server in samples {
            let Sample { processor, elapsed, files, matches, bytes } = &of_server[number];
            let [processor, elapsed] = [least(processor), least(elapsed)].map(milliseconds);
            write!(text, "\t{processor:.3}\t{elapsed:.3}\t{files}\t{matches}\t{bytes}")?;
        }
    }
    let file = paths::cache()?.join("bench/literals.tsv");
    std::fs::write(&file, text + "\n")?;
    println!("{} has the figures of each literal", file.display());
    Ok(())
}
