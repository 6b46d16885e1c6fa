use std::collections::HashMap;

use parking_lot::Mutex;

use crate::caller::Caller;

const MAX_CALLERS: usize = 1024;

/// Caches one value for each caller. `B`, the basis, holds all other inputs of the value: when it changes, the value is
/// computed again.
pub struct PerCaller<B, V>(Mutex<HashMap<Caller, (B, V)>>);

impl<B: PartialEq, V: Clone> PerCaller<B, V> {
    /// Returns the cached value if it has the same basis, or computes it with `find`.
    pub fn get(&self, caller: &Caller, basis: B, find: impl FnOnce(&Caller, &B) -> V) -> V {
        let caller = caller.clone().in_request("");
        if let Some((_, value)) = self.0.lock().get(&caller).filter(|(known, _)| *known == basis) {
            return value.clone();
        }
        let value = find(&caller, &basis);
        let mut all = self.0.lock();
        if all.len() >= MAX_CALLERS {
            // Dropped values are computed again at the next request of their caller.
            all.clear();
        }
        all.insert(caller, (basis, value.clone()));
        value
    }
}

impl<B, V> Default for PerCaller<B, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_computed_once_per_caller_and_basis() {
        let (known, mut found) = (PerCaller::default(), 0);
        let mut get = |caller: &Caller, basis: u8| {
            known.get(caller, basis, |_, _| {
                found += 1;
                found
            })
        };
        let (ann, bob) =
            (Caller::local(), Caller { principal: "bob".to_owned(), ..Caller::local() });
        assert_eq!(get(&ann, 1), 1);
        assert_eq!(get(&ann.clone().in_request("another"), 1), 1);
        assert_eq!(get(&bob, 1), 2);
        assert_eq!(get(&ann, 2), 3);
    }
}
