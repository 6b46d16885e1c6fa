//! The trigrams of definitions' names, by which a part of a name finds the blobs that may define it. The trigrams of
//! contents would lead to every use of the name.
//!
//! They are stored as a [table of names](super::names), in which each name is the three slots of a gram.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;

use super::names::{self, TableWriter};
use crate::IndexError;
use crate::bits::Bits;
use crate::plan::GramExpr;
use crate::rounds;
use crate::segment::file::SectionFile;
use crate::trigram::Gram;

/// Memory limit for the lists of one part while it is built.
const PART_MEMORY: usize = 32 << 20;
/// Estimated memory of an empty list, with its place in the map.
const LIST_BYTES: usize = 64;

/// The lists of a part that is being built in memory.
#[derive(Default)]
pub(super) struct GramLists {
    lists: HashMap<Gram, Vec<u32>, RandomState>,
    entries: usize,
    blobs: u32,
}

impl GramLists {
    pub(super) fn is_full(&self) -> bool {
        self.entries * size_of::<u32>() + self.lists.len() * LIST_BYTES > PART_MEMORY
    }

    /// Adds the numbers of the next blob's distinct grams.
    pub(super) fn add(&mut self, grams: &[u32]) {
        for gram in grams.iter().copied().filter_map(Gram::from_number) {
            self.lists.entry(gram).or_default().push(self.blobs);
        }
        self.entries += grams.len();
        self.blobs += 1;
    }

    pub(super) fn into_table(self) -> Vec<u8> {
        let mut lists = Vec::from_iter(self.lists);
        lists.sort_unstable_by_key(|(gram, _)| *gram);
        let mut table = TableWriter::default();
        for (gram, blobs) in lists {
            table.add(&gram.slots(), &blobs);
        }
        table.finish()
    }
}

/// Returns the blobs of a part whose names together satisfy `condition`. The part has `blobs` of them.
pub(super) async fn satisfying(
    file: &SectionFile,
    table: Range<usize>,
    condition: &GramExpr,
    blobs: u32,
) -> Result<Bits, IndexError> {
    match condition {
        // A cold table is asked for all grams at once.
        GramExpr::And(all) if !file.may_be_cold() => {
            let mut left = Bits::all(blobs);
            for one in all {
                left.and(&look_up(file, table.clone(), one, blobs).await?);
                if left.is_empty() {
                    break;
                }
            }
            Ok(left)
        }
        _ => look_up(file, table, condition, blobs).await,
    }
}

async fn look_up(
    file: &SectionFile,
    table: Range<usize>,
    condition: &GramExpr,
    blobs: u32,
) -> Result<Bits, IndexError> {
    let mut numbers = Vec::new();
    condition.list_grams(&mut numbers);
    numbers.sort_unstable();
    numbers.dedup();
    let grams: Vec<Gram> = numbers.into_iter().filter_map(Gram::from_number).collect();
    let keys: Vec<[u8; 3]> = grams.iter().map(|gram| gram.slots()).collect();
    let mut lookups = Vec::with_capacity(keys.len());
    for key in &keys {
        lookups.push(names::look_up(file, table.clone(), key, false));
    }
    let mut sets = HashMap::with_capacity(grams.len());
    for (gram, named) in grams.into_iter().zip(rounds::all(lookups).await) {
        let mut set = Bits::none(blobs);
        for blob in named?.exact {
            if blob >= blobs {
                return Err(file.damaged("its grams of names refer to a blob that it lacks"));
            }
            set.insert(blob);
        }
        sets.insert(gram, set);
    }
    Ok(evaluate(condition, &sets, blobs))
}

fn evaluate(condition: &GramExpr, sets: &HashMap<Gram, Bits>, blobs: u32) -> Bits {
    let combine = |children: &[GramExpr], mut all: Bits, with: fn(&mut Bits, &Bits)| {
        children.iter().for_each(|child| with(&mut all, &evaluate(child, sets, blobs)));
        all
    };
    match condition {
        GramExpr::All => Bits::all(blobs),
        GramExpr::Nothing => Bits::none(blobs),
        GramExpr::Gram(gram) => sets.get(gram).cloned().unwrap_or_else(|| Bits::all(blobs)),
        GramExpr::And(children) => combine(children, Bits::all(blobs), Bits::and),
        GramExpr::Or(children) => combine(children, Bits::none(blobs), Bits::or),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{BlobSymbols, SymbolFile, SymbolWriter};
    use crate::plan::plan_syntax;
    use crate::rounds::complete;
    use crate::segment::grams::Collector;

    #[test]
    fn a_part_of_a_name_selects_the_blobs_that_define_it() {
        let long = format!("{}_needle", "x".repeat(300));
        let blobs: [&[&str]; 6] = [
            &["kmalloc_array", "kmalloc_node"],
            &[],
            &["free_page", "allocate"],
            &["\u{212A}MALLOC"],
            &[&long],
            &["ab", "abc", "abcd"],
        ];
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("symbols");
        let mut writer = SymbolWriter::create(&path).unwrap();
        let mut collector = Collector::new();
        for (number, names) in blobs.iter().enumerate() {
            if number == 3 {
                writer.end_part().unwrap();
            }
            let names = names.iter().map(|name| name.as_bytes());
            writer.add(&BlobSymbols::with_names(names, &mut collector)).unwrap();
        }
        writer.finish().unwrap();
        let file = SymbolFile::open(&path).unwrap();
        for (pattern, expected) in [
            ("kmalloc", Some(vec![0, 3])),
            ("alloc", Some(vec![0, 2, 3])),
            ("c_node", Some(vec![0])),
            ("bcd", Some(vec![5])),
            ("needle", Some(vec![4])),
            ("_(page|array)$", Some(vec![0, 2])),
            ("SPDX", Some(vec![])),
            ("ab", None),
        ] {
            let (plan, _) = plan_syntax(&regex_syntax::parse(&format!("(?i){pattern}")).unwrap());
            assert_eq!(complete(file.may_define(&plan.expr)).unwrap(), expected, "{pattern}");
        }
    }
}
