//! Finds the lines that belong to the same record as a name. Only their indentation tells.

use super::place::Place;

/// The lines on each side of a name that may have its version.
pub(super) const NEARBY_LINES: usize = 5;
/// The following fields of its own record that may have it, and the nested lines of those.
const MAX_FIELDS: usize = 10;

#[derive(Default)]
pub(super) struct Record<'t> {
    /// The first lines of the record's own fields.
    pub(super) fields: Vec<&'t str>,
    /// The further lines of those fields.
    pub(super) nested: Vec<&'t str>,
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The column of a line's first key, after the dash of an item in YAML.
fn key_column(line: &str) -> usize {
    let text = line.trim_start();
    line.len() - text.strip_prefix("- ").unwrap_or(text).trim_start().len()
}

fn is_field(line: &str) -> bool {
    !line.trim().is_empty() && !line.starts_with('[')
}

fn is_comment(line: &str) -> bool {
    ["#", "//", "<?"].iter().any(|mark| line.trim_start().starts_with(mark))
}

impl<'t> Place<'t> {
    /// Returns the record that has the name's line as a field.
    pub(super) fn record_around(&self) -> Record<'t> {
        let column = key_column(self.start);
        let mut record = self.record_below(column);
        let mut is_first = indent(self.start) < column || self.start.starts_with('[');
        for line in self.above.rsplit('\n').skip(1).take(NEARBY_LINES) {
            if is_first || !is_field(line) || key_column(line) < column {
                break;
            }
            is_first = indent(line) < column;
            if key_column(line) == column && !is_comment(line) {
                record.fields.push(line);
            }
        }
        record.fields.extend(self.further_items());
        record
    }

    /// The lines of a list that has one field or argument in each item, as in `- name: a` and `- version: 1.0`.
    fn further_items(&self) -> Vec<&'t str> {
        let column = key_column(self.start);
        if indent(self.start) == column {
            return Vec::new();
        }
        let key = self.start.split_once(':').map(|parts| parts.0);
        let is_further = |line: &&str| {
            let repeats_key = key.is_some() && line.split_once(':').map(|parts| parts.0) == key;
            indent(line) == indent(self.start) && key_column(line) == column && !repeats_key
        };
        self.lines_below().take(NEARBY_LINES).take_while(is_further).collect()
    }

    /// The block that the name's line begins.
    pub(super) fn record_within(&self) -> Record<'t> {
        let column = key_column(self.start);
        // YAML need not indent a list.
        let has_list =
            self.lines_below().next().is_some_and(|line| key_column(line) > indent(line));
        self.record_below(column + usize::from(!has_list))
    }

    /// The next lines at any depth, up to another item of a list or another section.
    pub(super) fn next_lines(&self) -> impl Iterator<Item = &'t str> {
        let lines = self.lines_below().filter(|line| !line.trim().is_empty()).take(NEARBY_LINES);
        lines.take_while(|line| {
            key_column(line) == indent(line) && !line.trim_start().starts_with(['{', '['])
        })
    }

    /// Returns the next line if its indentation continues the statement with the name.
    pub(super) fn continuation(&self) -> Option<&'t str> {
        self.lines_below().next().filter(|line| indent(line) > key_column(self.start))
    }

    fn lines_below(&self) -> impl Iterator<Item = &'t str> {
        self.below.lines().skip(1).filter(|line| !is_comment(line))
    }

    fn record_below(&self, column: usize) -> Record<'t> {
        let mut record = Record::default();
        // Without indentation or sections, an empty line is all that ends a record.
        let is_flat = column == 0 && !self.start.starts_with('[');
        let lines = self.lines_below().filter(|line| is_flat || !line.trim().is_empty());
        let lines = lines.take_while(|line| is_field(line) && indent(line) >= column);
        for line in lines {
            if record.fields.len() == MAX_FIELDS {
                break;
            }
            if record.fields.first().is_none_or(|first| indent(line) <= indent(first)) {
                record.fields.push(line);
            } else if record.nested.len() < MAX_FIELDS {
                record.nested.push(line);
            }
        }
        record
    }
}
