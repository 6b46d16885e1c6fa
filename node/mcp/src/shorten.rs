//! Shortens files with many matching lines, so that results of other files fit as well: the best
//! lines come first, and a cursor leads to the rest.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use aeterna_node_api::search::SearchResult;

use super::answer::{Group, Row};
use super::cursor::Cursor;

/// Returns whether enough rows exceed `cap` to justify a cursor, which itself takes the space of one or two rows.
fn exceeds(rows: &[Row], cap: usize) -> bool {
    rows.len() > cap.saturating_add((cap / 2).clamp(1, 5))
}

/// Moves the best `cap` lines of a long file to the front: those with the most words of the query, then definitions.
pub fn best_first(result: &SearchResult, rows: Vec<Row>, cap: usize) -> Vec<Row> {
    if !exceeds(&rows, cap) {
        return rows;
    }
    let weights = weights(result);
    let weight = |index: &usize| rows[*index].line.and_then(|line| weights.get(&line)).copied();
    let mut order: Vec<usize> = (0..rows.len()).collect();
    order.sort_by_key(|index| Reverse(weight(index)));
    let best: HashSet<usize> = order.into_iter().take(cap).collect();
    let mut numbered: Vec<(usize, Row)> = rows.into_iter().enumerate().collect();
    numbered.sort_by_key(|(index, _)| !best.contains(index));
    numbered.into_iter().map(|(_, row)| row).collect()
}

/// Keeps the rows of `cap` matches with their context. `cursor` builds the cursor that continues at a row index.
pub fn shorten(rows: &mut Vec<Row>, cap: usize, context: u64, cursor: impl Fn(usize) -> Cursor) {
    let around = usize::try_from(context).unwrap_or(usize::MAX).saturating_mul(2);
    let kept = cap.saturating_mul(around.saturating_add(1));
    if exceeds(rows, kept) {
        let more = rows.len() - kept;
        rows.truncate(kept);
        rows.push(Row::plain(format!("+{more} lines in this file: cursor {}", cursor(kept))));
    }
}

/// Reduces a passage to its best line and its range.
pub fn best_line(result: &SearchResult, Group { title, rows }: Group<Vec<Row>>) -> Group<Vec<Row>> {
    let weights = weights(result);
    let best = rows.iter().min_by_key(|row| Reverse(row.line.and_then(|line| weights.get(&line))));
    let mut lines = rows.iter().filter_map(|row| row.line);
    let (Some(best), Some(line), Some(first), Some(last)) =
        (best, best.and_then(|row| row.line), lines.next(), lines.next_back())
    else {
        return Group { title, rows };
    };
    let text = best.text.get(line.to_string().len() + 1..).unwrap_or_default().trim_start();
    Group {
        title: format!("{title}:{first}-{last}"),
        rows: vec![Row::numbered(line, format!("{line}:{text}"))],
    }
}

/// Keeps the lines of the definitions that have most of a query's words. Rare words count more, so that a common word
/// does not bring all of its functions.
pub fn with_most_words(
    result: &SearchResult,
    mut lines: Vec<u32>,
    owner: impl Fn(u32) -> Option<usize>,
) -> Vec<u32> {
    let (mut frequency, mut words) =
        (HashMap::<&str, usize>::new(), HashMap::<_, HashSet<&str>>::new());
    let (texts, place) = (matched_texts(result), |line| owner(line).ok_or(line));
    for (line, text) in
        texts.iter().flat_map(|(line, all)| all.iter().map(move |text| (*line, text)))
    {
        *frequency.entry(text).or_default() += 1;
        words.entry(place(line)).or_default().insert(text);
    }
    let rank = |words: &HashSet<&str>| {
        (words.len(), Reverse(words.iter().map(|word| frequency[word]).min()))
    };
    let best = words.values().map(rank).max();
    lines.retain(|line| words.get(&place(*line)).map(rank) == best);
    lines
}

/// Returns, for each line, the number of distinct matched texts, and whether any match is the name of a definition.
fn weights(result: &SearchResult) -> HashMap<u32, (usize, bool)> {
    let symbols = result.chunks.iter().flat_map(|chunk| &chunk.symbols);
    let defining: HashSet<u32> = symbols.map(|symbol| symbol.range.start.line).collect();
    let weights = matched_texts(result).into_iter();
    weights.map(|(line, texts)| (line, (texts.len(), defining.contains(&line)))).collect()
}

fn matched_texts(result: &SearchResult) -> HashMap<u32, HashSet<String>> {
    let mut texts: HashMap<u32, HashSet<String>> = HashMap::new();
    for chunk in &result.chunks {
        let chunk = chunk.readable();
        for range in &chunk.ranges {
            let index = |offset: u64| offset.saturating_sub(chunk.start.offset) as usize;
            let text = chunk.content.get(index(range.start.offset)..index(range.end.offset));
            texts
                .entry(range.start.line)
                .or_default()
                .insert(text.unwrap_or_default().to_lowercase());
        }
    }
    texts
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::matches;

    /// Returns a file in which `a` matches in each line, `b` in line `both`, and line `defining` defines `a`.
    fn long_file(lines: u32, both: u32, defining: u32) -> SearchResult {
        let chunks: Vec<serde_json::Value> = (1..=lines)
            .map(|line| {
                let at = |column| json!({"offset": column - 1, "line": line, "column": column});
                let mut ranges = vec![json!({"start": at(1), "end": at(2)})];
                if line == both {
                    ranges.push(json!({"start": at(3), "end": at(4)}));
                }
                let name = json!({"name": "a", "kind": "function", "range": ranges[0]});
                let symbols = if line == defining { vec![name] } else { Vec::new() };
                json!({"content": "a b\n", "start": at(1), "ranges": ranges, "symbols": symbols})
            })
            .collect();
        serde_json::from_value(json!({
            "type": "content", "repository": "o/r", "repositoryId": "", "commit": "c", "branches": [], "path": "a",
            "pathRanges": [], "language": null, "indexedAt": "", "chunks": chunks, "matchCount": lines, "score": 1.0,
        }))
        .unwrap()
    }

    fn numbers(rows: Vec<Row>) -> Vec<u32> {
        rows.into_iter().filter_map(|row| row.line).collect()
    }

    #[test]
    fn the_best_lines_come_first_and_none_is_lost() {
        let file = long_file(40, 30, 35);
        let all = numbers(best_first(&file, matches(&file, 0).rows, 10));
        assert_eq!(all[..10], [1, 2, 3, 4, 5, 6, 7, 8, 30, 35]);
        assert!(all[10..].is_sorted() && all.len() == 40);
        let short = long_file(15, 9, 12);
        assert!(numbers(best_first(&short, matches(&short, 0).rows, 10)).is_sorted());
    }

    #[test]
    fn a_cursor_leads_to_the_omitted_rows() {
        let file = long_file(40, 0, 0);
        let cursor = |rows| Cursor { results: 7, rows, digest: 1, is_for_one_file: true };
        let shown = |context| {
            let mut rows = matches(&file, 0).rows;
            shorten(&mut rows, 10, context, cursor);
            rows.pop().unwrap().text
        };
        assert_eq!(shown(0), "+30 lines in this file: cursor f7.10.00000001");
        assert_eq!(shown(1), "+10 lines in this file: cursor f7.30.00000001");
        assert_eq!(shown(2), "40:a b");
    }
}
