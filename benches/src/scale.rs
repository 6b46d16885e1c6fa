//! Measures how time, memory and size grow with many repositories, up to many times the corpus.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;

use super::Bench;
use super::engines::aeterna::{Aeterna, Stage};
use super::engines::{Engine, Want};
use super::measure::Distribution;
use super::patterns::Pattern;
use super::results::Scale;
use super::{imports, indexing, questions};

const DEADLINE: Duration = Duration::from_secs(2 * 3600);
/// Total sizes at which the server is measured, as multiples of the corpus.
const POINTS: [usize; 5] = [1, 2, 3, 5, 10];

/// Adds copies of the corpus to one server, and measures it at each of [`POINTS`]. A final measurement has the corpus
/// split into thousands of repositories.
pub(super) fn measure(bench: &Bench<'_>, binary: &Path, times: usize) -> Result<Vec<Scale>> {
    let mut curve = Vec::new();
    let mut growing = Growing::start(bench, binary)?;
    for number in 1..=times {
        let folder = bench.folder.join(format!("copies/{number}"));
        let copy = imports::make_copy(&bench.corpus, number, &folder)?;
        growing.add(&owned_by(&format!("copy-{number}"), copy))?;
        if POINTS.contains(&number) || number == times {
            curve.push(growing.point(number)?);
        }
    }
    growing.stop()?;
    let folders = imports::make_folders(&bench.corpus, &bench.folder.join("copies/folders"))?;
    let mut growing = Growing::start(bench, binary)?;
    growing.add(&owned_by("folder", folders))?;
    curve.push(growing.point(1)?);
    growing.stop()?;
    Ok(curve)
}

fn owned_by(owner: &str, repositories: Vec<PathBuf>) -> Vec<(String, PathBuf)> {
    repositories.into_iter().map(|repository| (owner.to_owned(), repository)).collect()
}

pub(super) struct Growing<'a> {
    bench: &'a Bench<'a>,
    server: Aeterna,
    data: PathBuf,
    literals: Vec<Pattern>,
    repositories: usize,
    wall: Duration,
}

impl<'a> Growing<'a> {
    pub(super) fn start(bench: &'a Bench<'a>, binary: &Path) -> Result<Self> {
        let data = bench.folder.join("aeterna-scale");
        indexing::empty(&data)?;
        let literals = bench.sets()?.literals;
        let server = Aeterna::serve(binary, &data, None)?;
        Ok(Self { bench, server, data, literals, repositories: 0, wall: Duration::ZERO })
    }

    /// Indexes repositories, given as (owner, folder). Each is named after its folder.
    pub(super) fn add(&mut self, repositories: &[(String, PathBuf)]) -> Result<()> {
        let started = Instant::now();
        for (owner, repository) in repositories {
            let name = repository.file_stem().unwrap_or_default().to_string_lossy();
            self.server.add(repository, &format!("{owner}/{name}"))?;
        }
        self.repositories += repositories.len();
        self.server.wait_until(Stage::Symbols, self.repositories, DEADLINE)?;
        self.wall += started.elapsed();
        Ok(())
    }

    pub(super) fn point(&mut self, times: usize) -> Result<Scale> {
        // Merges in the background would slow down the searches.
        self.server.wait_until_idle(DEADLINE)?;
        // Each search's best time is used, as in the comparison of engines.
        let mut latencies = vec![Duration::MAX; self.literals.len()];
        for _ in 0..self.bench.options.repetitions.max(1) {
            for (pattern, best) in self.literals.iter().zip(&mut latencies) {
                *best = self.server.search(pattern, Want::FirstPage)?.elapsed.min(*best);
            }
        }
        let question = questions::time_first_pages(&self.server)?;
        let state = self.server.state()?;
        let point = Scale {
            times,
            repositories: self.repositories,
            bytes: self.bench.corpus.bytes * times as u64,
            wall: self.wall.as_secs_f64(),
            cpu: state.cpu,
            peak_memory: state.peak,
            anonymous: state.anonymous,
            index_size: indexing::sizes(&self.data)?.0,
            first_page: Distribution::of(&latencies),
            question,
        };
        println!(
            "{times} times, {} repositories: {:.1} s, index {} B, p95 {:.1} ms",
            point.repositories, point.wall, point.index_size, point.first_page.p95
        );
        Ok(point)
    }

    pub(super) fn stop(self) -> Result<()> {
        self.server.stop()?;
        std::fs::remove_dir_all(&self.data)?;
        Ok(())
    }
}
