//! Lists the cells of a Jupyter notebook, without its pictures and its JSON.

use std::ops::RangeInclusive;

use serde_json::Value;

use super::answer::Row;
use super::rows::{one_line, pieces};

/// Limits on the output that is shown of one cell.
const MAX_OUTPUT_LINES: usize = 5;
const MAX_OUTPUT_BYTES: usize = 200;
/// A notebook with more rows is read as a plain file.
const MAX_ROWS: usize = 200_000;

/// Returns the rows of the cells with source in these lines of the file; `None` if there are none, or the text is no
/// notebook. The source has the line numbers of the file, as in a search.
pub(crate) fn cells(text: &str, wanted: &RangeInclusive<usize>) -> Option<Vec<Row>> {
    let notebook = aeterna_syntax::json::parse(text.as_bytes())?;
    let mut starts =
        (1..).zip(text.lines()).filter(|(_, line)| line.trim_start().starts_with("\"source\":"));
    let mut rows = Vec::new();
    for (number, cell) in (1..).zip(notebook["cells"].as_array()?) {
        let (start, opening) = starts.next().unwrap_or((1, ""));
        let step = usize::from(opening.trim_end().ends_with('['));
        let source = joined(&cell["source"]);
        let lines = source.lines().zip(1..).map(|(line, offset)| (start + offset * step, line));
        let lines = Vec::from_iter(lines.filter(|(line, _)| wanted.contains(line)).take(MAX_ROWS));
        if rows.len() + lines.len() >= MAX_ROWS {
            return None;
        }
        if lines.is_empty() {
            continue;
        }
        let kind = one_line(cell["cell_type"].as_str().unwrap_or("raw"));
        rows.push(Row::plain(format!("cell {number}, {kind}")));
        rows.extend(lines.into_iter().flat_map(|(number, line)| pieces(number, line)));
        let outputs = cell["outputs"].as_array().into_iter().flatten().map(output);
        let outputs = Vec::from_iter(outputs).join("\n");
        let mut lines = outputs.lines().filter(|line| !line.is_empty());
        for line in lines.by_ref().take(MAX_OUTPUT_LINES) {
            let (shown, rest) = line.split_at(line.floor_char_boundary(MAX_OUTPUT_BYTES));
            rows.push(Row::plain(format!("> {shown}{}", if rest.is_empty() { "" } else { "…" })));
        }
        rows.extend(lines.next().map(|_| Row::plain("> …".to_owned())));
    }
    (!rows.is_empty()).then_some(rows)
}

fn output(output: &Value) -> String {
    let kinds = output["data"].as_object().into_iter().flat_map(|data| data.keys());
    match (kinds.into_iter().find(|kind| kind.starts_with("image/")), output["ename"].as_str()) {
        (Some(kind), _) => format!("({kind})"),
        (None, Some(name)) => format!("{name}: {}", joined(&output["evalue"])),
        (None, None) => joined(&output["text"]) + &joined(&output["data"]["text/plain"]),
    }
}

/// A text in a notebook is a string or a list of strings.
fn joined(text: &Value) -> String {
    let list = text.as_array().map_or(std::slice::from_ref(text), Vec::as_slice);
    list.iter().filter_map(Value::as_str).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notebook_with_too_many_lines_has_no_cells() {
        let rows = |lines: usize| {
            let text = format!(r#"{{"cells": [{{"source": "{}"}}]}}"#, "a\\n".repeat(lines));
            cells(&text, &(1..=1)).map(|rows| rows.len())
        };
        assert_eq!([2, MAX_ROWS].map(rows), [Some(3), None]);
    }
}
