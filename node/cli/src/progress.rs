//! Shows the progress of a repository's job: a bar on a terminal, one line per phase elsewhere.

use std::io::IsTerminal;
use std::time::Duration;

use aeterna_node_api::repos::{Phase, Progress, Repository};
use aeterna_node_system::bars::{above_bars, bars};
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};

use crate::terminal::printable;

const TICK: Duration = Duration::from_millis(120);

/// State of a job that a command waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Working,
    /// The repository is searchable.
    Ready,
    Failed(String),
}

/// `before` is the repository's `updatedAt` when the job was requested. Until `updatedAt` changes, the state belongs to
/// an earlier job.
pub fn outcome(repository: &Repository, before: Option<&str>) -> Outcome {
    let busy = repository.progress.is_some() || repository.queue_position.is_some();
    let settled = !busy && before != Some(repository.updated_at.as_str());
    match repository.state.as_str() {
        "ready" if settled => Outcome::Ready,
        "archived" | "rejected" => Outcome::Failed(format!("it is {}", repository.state)),
        "error" if settled => {
            let reason = repository.last_error.clone().unwrap_or_else(|| "no reason given".into());
            let again = repository
                .next_attempt_at
                .as_ref()
                .map(|at| format!(" (next attempt at {at}; `repo sync` tries now)"))
                .unwrap_or_default();
            Outcome::Failed(format!("{reason}{again}"))
        }
        // The pause may last an hour.
        _ if settled && repository.last_error_code.as_deref() == Some("forge-limited") => {
            let reason = repository.last_error.as_deref().unwrap_or_default();
            Outcome::Failed(format!("{reason}; the server then tries again"))
        }
        _ => Outcome::Working,
    }
}

#[derive(Debug)]
pub struct ProgressDisplay {
    bar: Option<ProgressBar>,
    last_line: String,
}

impl Default for ProgressDisplay {
    fn default() -> Self {
        Self::new()
    }
}

impl ProgressDisplay {
    pub fn new() -> Self {
        let bar = std::io::stderr().is_terminal().then(|| {
            let bar = bars().add(ProgressBar::new_spinner());
            bar.enable_steady_tick(TICK);
            bar
        });
        Self { bar, last_line: String::new() }
    }

    pub fn update(&mut self, repository: &Repository) {
        let name = printable(repository.name.as_bytes());
        let activity = describe(repository);
        match &self.bar {
            Some(bar) => draw(bar, &name, &activity, repository.progress.as_ref()),
            None => self.show(format!("{name}: {activity}")),
        }
    }

    /// Shows a text in place of a repository's progress.
    pub fn show(&mut self, line: String) {
        match &self.bar {
            Some(bar) => bar.set_message(line),
            None if line == self.last_line => {}
            None => {
                eprintln!("{line}");
                self.last_line = line;
            }
        }
    }

    /// Prints a line above the bar.
    pub(crate) fn note(&self, text: &str) {
        above_bars(|| eprintln!("note: {}", printable(text.as_bytes())));
    }

    /// Replaces the bar with a final line.
    pub fn finish(self, line: &str) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
        above_bars(|| eprintln!("{line}"));
    }
}

/// Describes the current phase. The bar shows the numbers.
fn describe(repository: &Repository) -> String {
    match (&repository.progress, repository.queue_position) {
        (Some(progress), _) => progress.phase.as_str().to_owned(),
        (None, Some(0)) => "next in the queue".to_owned(),
        (None, Some(before)) => format!("waiting for {before} others"),
        // This state is from an earlier job; the new one is about to start.
        (None, None) if matches!(repository.state.as_str(), "ready" | "error") => {
            "starting".to_owned()
        }
        (None, None) if repository.state == "approved" => "queued".to_owned(),
        (None, None) => repository.state.clone(),
    }
}

fn draw(bar: &ProgressBar, name: &str, activity: &str, progress: Option<&Progress>) {
    let counted = progress.and_then(|progress| progress.total.map(|total| (progress, total)));
    let template = match counted {
        Some(_) => "{spinner} {msg} [{bar:20}] {percent}%",
        None => "{spinner} {msg}",
    };
    // The templates are constant and valid, so the fallback is never used.
    let style = ProgressStyle::with_template(template)
        .unwrap_or_else(|_| ProgressStyle::default_spinner())
        .progress_chars("=> ");
    bar.set_style(style);
    if let Some((progress, total)) = counted {
        bar.set_length(total);
        bar.set_position(progress.done);
    }
    let bytes = progress
        .filter(|progress| progress.bytes > 0 && progress.phase != Phase::Listing)
        .map(|progress| format!(" {}", HumanBytes(progress.bytes)))
        .unwrap_or_default();
    bar.set_message(format!("{name}: {activity}{bytes}"));
}
