//! Enforces the limit on the length of Rust files.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

const MAX_LINES: usize = 650;

pub(super) fn check(root: &Path) -> Result<()> {
    let files = super::files(root, ".rs")?;
    let mut problems = Vec::new();
    for file in &files {
        let text = fs::read_to_string(root.join(file))
            .with_context(|| format!("cannot read {}", file.display()))?;
        let lines = text.lines().count();
        let is_generated = text.lines().next().is_some_and(|line| line.contains("@generated"));
        if lines > MAX_LINES && !is_generated {
            problems.push(format!(
                "{} has {lines} lines, more than {MAX_LINES}: split it by idea",
                file.display()
            ));
        }
    }
    println!("{} files", files.len());
    super::no_problems(&problems)
}
