//! Selects the most frequent or the newest values of a facet.

use std::cmp::Ordering;

use crate::search::results::response::FacetValue;
use crate::sort::SharedSort;

/// Returns up to `most` values, the most frequent first. Ties are ordered by value.
pub(crate) fn most_frequent(
    values: impl IntoIterator<Item = (String, u64)>,
    most: usize,
) -> Vec<FacetValue> {
    listed(values, most, |a, b| b.count.cmp(&a.count).then_with(|| a.value.cmp(&b.value)))
}

/// Returns up to `most` values that sort last. For months, these are the newest.
pub(crate) fn newest(
    values: impl IntoIterator<Item = (String, u64)>,
    most: usize,
) -> Vec<FacetValue> {
    listed(values, most, |a, b| b.value.cmp(&a.value))
}

fn listed(
    values: impl IntoIterator<Item = (String, u64)>,
    most: usize,
    order: fn(&FacetValue, &FacetValue) -> Ordering,
) -> Vec<FacetValue> {
    let mut values: Vec<FacetValue> =
        values.into_iter().map(|(value, count)| FacetValue { value, count }).collect();
    values.order_by(order);
    values.truncate(most);
    values
}
