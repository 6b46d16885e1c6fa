//! Measures indexing: time, processor time, peak memory and size.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use aeterna_xtask::children;
use anyhow::{Context, Result};

use super::Bench;
use super::engines::aeterna::{Aeterna, Stage};
use super::engines::ripgrep::Ripgrep;
use super::engines::{codesearch, zoekt};
use super::measure::{self, IDLE, Usage};
use super::results::{Indexing, Run};

pub(super) const DEADLINE: Duration = Duration::from_secs(3600);
/// Folders in the server's data that contain git mirrors instead of the index.
const MIRRORS: [&str; 1] = ["repositories"];

pub(super) fn measure(bench: &Bench<'_>, run: &mut Run) -> Result<()> {
    let corpus = &bench.corpus;
    warm_page_cache(&[&corpus.tree, &corpus.git_dir])?;
    run.indexing.clear();
    run.commands = vec![("ripgrep".to_owned(), Ripgrep::command_line())];
    let mut command = |name: &str, line: &str| run.commands.push((name.into(), line.into()));
    command("codesearch", "cindex -reset TREE; csearch -c PATTERN");
    if bench.aeterna.is_some() {
        let line = "aeterna serve --index CORPUS.git --data DATA; GET /api/v1/search?q=…&pageSize=50&context=1, or q=count:all …";
        command("Aeterna", line);
    }
    if bench.zoekt {
        command(
            "Zoekt",
            "zoekt-git-index -submodules=false -incremental=false [-disable_ctags|-require_ctags] CORPUS.git",
        );
        command("Zoekt, serving", "zoekt-webserver -rpc; POST /api/search");
    }
    if let Some(binary) = &bench.aeterna {
        run.indexing.extend(aeterna(bench, binary, &bench.aeterna_data())?);
    }
    let section = children::section("bench: indexing with cindex");
    let index = bench.codesearch_index();
    let usage = codesearch::index(&corpus.tree, &index, &bench.folder)?;
    run.indexing.push(row("codesearch (no content)", usage, fs::metadata(&index)?.len()));
    section.done();
    if bench.zoekt {
        for (name, folder, symbols) in [
            ("Zoekt, without symbols", bench.folder.join("zoekt"), zoekt::Symbols::Without),
            ("Zoekt, with ctags", bench.zoekt_index(), zoekt::Symbols::WithCtags),
        ] {
            let section = children::section(&format!("bench: indexing with {name}"));
            empty(&folder)?;
            let usage = zoekt::index(&corpus.git_dir, &folder, symbols, false, &bench.folder)?;
            run.indexing.push(row(name, usage, measure::folder_size(&folder)?));
            section.done();
        }
    }
    Ok(())
}

fn row(name: &str, usage: Usage, index_size: u64) -> Indexing {
    let Usage { wall, cpu, peak_memory } = usage;
    println!(
        "{name}: {wall:.1} s, processor {cpu:.1} s, peak {peak_memory} B, index {index_size} B"
    );
    let beside = BTreeMap::new();
    Indexing { name: name.to_owned(), wall, cpu, peak_memory, index_size, beside }
}

/// Returns a row for each stage of one run. All rows have the final size of the index.
pub(super) fn aeterna(bench: &Bench<'_>, binary: &Path, data: &Path) -> Result<Vec<Indexing>> {
    let section = children::section("bench: indexing with Aeterna");
    empty(data)?;
    let server = Aeterna::serve(binary, data, Some(&bench.corpus.git_dir))?;
    let mut reached = Vec::new();
    let mut record = |name, idle: Duration| {
        let wall = (server.started().elapsed() - idle).as_secs_f64();
        let state = server.state()?;
        reached.push((name, Usage { wall, cpu: state.cpu, peak_memory: state.peak }));
        anyhow::Ok(())
    };
    server.wait_until(Stage::Text, 1, DEADLINE)?;
    record("Aeterna, until text is searchable", Duration::ZERO)?;
    server.wait_until(Stage::Symbols, 1, DEADLINE)?;
    record("Aeterna, with symbols", Duration::ZERO)?;
    server.wait_until_idle(DEADLINE)?;
    record("Aeterna, with symbols and recompressed", IDLE)?;
    server.stop()?;
    let (index_size, beside) = sizes(data)?;
    section.done();
    let rows = reached
        .into_iter()
        .map(|(name, usage)| Indexing { beside: beside.clone(), ..row(name, usage, index_size) });
    Ok(rows.collect())
}

/// Returns the size of the index, and of each mirror folder.
pub(super) fn sizes(data: &Path) -> Result<(u64, BTreeMap<String, u64>)> {
    let (mut index, mut beside) = (0, BTreeMap::new());
    for entry in fs::read_dir(data).with_context(|| format!("cannot read {}", data.display()))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let metadata = entry.metadata()?;
        let size =
            if metadata.is_dir() { measure::folder_size(&entry.path())? } else { metadata.len() };
        if MIRRORS.contains(&name.as_str()) {
            beside.insert(name, size);
        } else {
            index += size;
        }
    }
    Ok((index, beside))
}

pub(super) fn empty(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)
            .with_context(|| format!("cannot remove {}", folder.display()))?;
    }
    Ok(fs::create_dir_all(folder)?)
}

/// Reads all files once, so that the first engine does not have to wait for the disk.
pub(super) fn warm_page_cache(folders: &[&Path]) -> Result<()> {
    let script = r#"find "$0" "$@" -type f -print0 | xargs -0 cat > /dev/null"#;
    children::run(std::process::Command::new("sh").args(["-c", script]).args(folders))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mirrors_are_not_the_index() {
        let data = tempfile::tempdir().unwrap();
        for folder in ["repositories", "index"] {
            fs::create_dir(data.path().join(folder)).unwrap();
            fs::write(data.path().join(folder).join("file"), "1234").unwrap();
        }
        fs::write(data.path().join("catalog.sqlite"), "12").unwrap();
        let (index, beside) = sizes(data.path()).unwrap();
        assert_eq!((index, beside["repositories"]), (6, 4));
    }
}
