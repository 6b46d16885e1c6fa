mod formats;
mod locks;
mod mentions;
mod questions;
mod references;
mod versions;

use crate::{Entry, Question, Reader, Unread};

/// Asks about the first file, and returns `LINE VERSION [direct|indirect] [LOCK]` for each entry.
/// A byte order mark and CR LF must not change the answer.
#[track_caller]
fn ask(question: &str, files: &[(&str, &str)]) -> String {
    let question = Question::parse(question).unwrap();
    let answer = |save: fn(&str) -> String| {
        let mut read = |path: &str| {
            files.iter().find(|file| file.0 == path).map(|file| save(file.1).into_bytes())
        };
        describe(Reader::new(&question).find(
            files[0].0,
            save(files[0].1).as_bytes(),
            &mut read,
            &|| true,
        ))
    };
    let plain = answer(str::to_owned);
    assert_eq!(answer(|text| format!("\u{feff}{}", text.replace('\n', "\r\n"))), plain);
    plain
}

fn describe(answer: Result<Vec<Entry>, Unread>) -> String {
    let line = |entry: &Entry| {
        let direct = entry.direct.map_or("", |direct| if direct { " direct" } else { " indirect" });
        let lock = entry.locked_by.as_deref().unwrap_or_default();
        format!("{} {}{direct} {lock}", entry.line, entry.version).trim_end().to_owned()
    };
    match answer {
        Ok(entries) => entries.iter().map(line).collect::<Vec<_>>().join("; "),
        Err(error) => error.to_string(),
    }
}
