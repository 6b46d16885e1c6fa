//! Computes, bottom-up over a pattern's syntax tree, the prefixes, suffixes and trigrams that all its matches have.

use regex_syntax::hir::{Hir, HirKind, Repetition};

use super::classes;
use super::expr::{GramExpr, MAX_GRAMS};
use super::strings::StringSet;

/// Maximum number of copies for which a repetition is expanded.
const MAX_COPIES: u32 = 16;

/// Maximum number of unbounded repetitions that are expanded in one sequence.
const MAX_WRITTEN_OUT: u32 = 2;

/// A repetition is expanded only if its operand matches at most this many strings. This admits Unicode's white space,
/// but not letters, whose expansion would gain nothing.
const MAX_FORMS: usize = 25;

/// A trigram that spans two subexpressions has at most this many bytes in each.
const BORDER: usize = 2;

/// Properties of all matches of a subexpression, in folded text.
#[derive(Clone, Debug)]
pub(super) struct Info {
    /// The set of all strings that match, if it is small enough to list.
    exact: Option<StringSet>,
    /// Every match begins with one of these strings.
    prefix: StringSet,
    /// Every match ends with one of these strings.
    suffix: StringSet,
    /// Condition on the grams of a text that contains a match, besides the grams of `exact`.
    grams: GramExpr,
}

/// Returns the trigram expression of a whole pattern. The parser's limit on nesting also limits the recursion.
pub(super) fn grams(syntax: &Hir) -> GramExpr {
    analyse(syntax).opened().grams.limited(MAX_GRAMS)
}

fn analyse(syntax: &Hir) -> Info {
    match syntax.kind() {
        HirKind::Empty | HirKind::Look(_) => Info::empty(),
        HirKind::Literal(literal) => classes::literal(&literal.0),
        HirKind::Class(class) => classes::class(class),
        HirKind::Repetition(repetition) => repeat(repetition),
        HirKind::Capture(capture) => analyse(&capture.sub),
        HirKind::Concat(parts) => concat(parts, MAX_WRITTEN_OUT),
        HirKind::Alternation(parts) => {
            parts.iter().map(analyse).reduce(Info::or).unwrap_or_else(Info::nothing)
        }
    }
}

/// Analyses a sequence of parts. Up to `write_out` unbounded repetitions, such as ` *` in `name *\(`, are split into
/// the cases of [`forms`], so that the trigrams that span the repetition are known for each case.
fn concat(parts: &[Hir], write_out: u32) -> Info {
    // The letters of a word are joined first, which spares a product with the strings before them for each letter.
    let mut info = Info::empty();
    let mut word = Vec::new();
    // The parts up to the last word that follows several strings. No trigram spans a word, so the strings on its two
    // sides need not be multiplied.
    let mut head: Option<Info> = None;
    for (place, part) in parts.iter().enumerate() {
        if classes::push_letter(part, &mut word) {
            continue;
        }
        let end = word.last_chunk::<BORDER>().copied();
        info = info.then_text(std::mem::take(&mut word));
        if let Some(end) = end
            && info.exact.as_ref().is_some_and(|all| all.len() > 1)
        {
            head = Some(info.continuing(head));
            info = Info::exact(StringSet::one(end.to_vec()));
        }
        let forms = if write_out > 0 { forms(part) } else { None };
        let Some(forms) = forms else {
            info = info.then(analyse(part));
            continue;
        };
        let rest = concat(&parts[place + 1..], write_out - 1);
        return forms
            .into_iter()
            .map(|form| info.clone().then(form).then(rest.clone()))
            .reduce(Info::or)
            .unwrap_or_else(Info::nothing)
            .continuing(head);
    }
    info.then_text(word).continuing(head)
}

/// Splits an unbounded repetition into cases: zero copies if allowed, one copy, and two or more. Returns `None` if that
/// gains nothing, or if the operand is not a literal or a class, since nested groups would take unbounded work.
fn forms(part: &Hir) -> Option<Vec<Info>> {
    let HirKind::Repetition(repetition) = part.kind() else { return None };
    let is_plain = matches!(repetition.sub.kind(), HirKind::Literal(_) | HirKind::Class(_));
    if !is_plain || repetition.max.is_some() || repetition.min > 1 {
        return None;
    }
    let one = analyse(&repetition.sub);
    let strings = one.exact.as_ref()?;
    if strings.shortest() == 0 || strings.len() > MAX_FORMS {
        return None;
    }
    let none = (repetition.min == 0).then(Info::empty);
    let some = match strings.product(strings) {
        Some(two) => vec![one, Info::between(two.starts(BORDER), two.ends(BORDER))],
        // Without the pairs, as for `\s`, the case of several copies would admit all that the case of one does.
        None => vec![Info::between(strings.starts(1), strings.ends(1))],
    };
    Some(none.into_iter().chain(some).collect())
}

fn repeat(repetition: &Repetition) -> Info {
    let one = analyse(&repetition.sub);
    let required = repetition.min.min(MAX_COPIES);
    let mut info = Info::empty();
    for _ in 0..required {
        info = info.then(one.clone());
    }
    let most = match repetition.max {
        Some(max) if required == repetition.min && max <= MAX_COPIES => max,
        _ => return info.opened(),
    };
    // Each number of copies is an alternative. If there are too many, only the required copies are known.
    let mut longer = info.clone();
    let mut union = info.clone();
    for _ in required..most {
        longer = longer.then(one.clone());
        union = union.or(longer.clone());
        if union.exact.is_none() {
            return info.opened();
        }
    }
    union
}

impl Info {
    /// Matches only the empty text.
    pub(super) fn empty() -> Self {
        Self::exact(StringSet::empty_string())
    }

    pub(super) fn exact(set: StringSet) -> Self {
        Self { prefix: set.clone(), suffix: set.clone(), exact: Some(set), grams: GramExpr::All }
    }

    /// Every match starts with a string in `prefix` and ends with one in `suffix`. The text in between is unknown.
    pub(super) fn between(prefix: StringSet, suffix: StringSet) -> Self {
        Self { exact: None, prefix, suffix, grams: GramExpr::All }
    }

    pub(crate) fn anything() -> Self {
        Self::between(StringSet::empty_string(), StringSet::empty_string())
    }

    /// Never matches, not even the empty text.
    pub(super) fn nothing() -> Self {
        Self { grams: GramExpr::Nothing, ..Self::anything() }
    }

    /// Returns the properties of `self` followed by `next`. Exact strings are multiplied out while the set stays small.
    pub(super) fn then(self, next: Self) -> Self {
        if let (Some(first), Some(second)) = (&self.exact, &next.exact)
            && let Some(both) = first.product(second)
        {
            return Self { grams: GramExpr::and([self.grams, next.grams]), ..Self::exact(both) };
        }
        let prefix = self.exact.as_ref().and_then(|first| first.product(&next.prefix));
        let suffix = next.exact.as_ref().and_then(|second| self.suffix.product(second));
        let border = self.border_with(&next);
        let first = self.opened();
        let second = next.opened();
        let prefix = prefix.unwrap_or(first.prefix);
        let suffix = suffix.unwrap_or(second.suffix);
        Self {
            exact: None,
            grams: GramExpr::and([
                first.grams,
                border,
                second.grams,
                GramExpr::of_strings(&prefix),
                GramExpr::of_strings(&suffix),
            ])
            .limited(MAX_GRAMS),
            prefix: prefix.starts(BORDER),
            suffix: suffix.ends(BORDER),
        }
    }

    /// Returns the properties of `head` followed by `self`, which begins with the last bytes of `head`.
    fn continuing(self, head: Option<Self>) -> Self {
        let Some(head) = head.map(Self::opened) else { return self };
        let Self { suffix, grams, .. } = self.opened();
        Self { suffix, grams: GramExpr::and([head.grams, grams]).limited(MAX_GRAMS), ..head }
    }

    fn then_text(self, text: Vec<u8>) -> Self {
        if text.is_empty() { self } else { self.then(Self::exact(StringSet::one(text))) }
    }

    /// Returns a condition on the grams that span the boundary between `self` and `next`.
    fn border_with(&self, next: &Self) -> GramExpr {
        let ends = self.suffix.ends(BORDER);
        let starts = next.prefix.starts(BORDER);
        if let Some(across) = ends.product(&starts) {
            return GramExpr::of_strings(&across);
        }
        // The product is too large. Shortening one side to a single byte gives fewer strings, which may fit.
        GramExpr::and(
            [(BORDER, 1), (1, BORDER)]
                .into_iter()
                .filter_map(|(left, right)| ends.ends(left).product(&starts.starts(right)))
                .map(|across| GramExpr::of_strings(&across)),
        )
    }

    pub(super) fn or(self, other: Self) -> Self {
        if matches!(self.grams, GramExpr::Nothing) {
            return other;
        }
        if matches!(other.grams, GramExpr::Nothing) {
            return self;
        }
        if let (Some(first), Some(second), GramExpr::All, GramExpr::All) =
            (&self.exact, &other.exact, &self.grams, &other.grams)
            && let Some(union) = first.union(second)
        {
            return Self::exact(union);
        }
        let first = self.opened();
        let second = other.opened();
        let merge = |a: &StringSet, b: &StringSet| a.union(b);
        Self {
            exact: None,
            prefix: merge(&first.prefix, &second.prefix)
                .map_or_else(StringSet::empty_string, |set| set.starts(BORDER)),
            suffix: merge(&first.suffix, &second.suffix)
                .map_or_else(StringSet::empty_string, |set| set.ends(BORDER)),
            grams: GramExpr::or([first.grams, second.grams]).limited(MAX_GRAMS),
        }
    }

    /// Moves the grams of the exact strings to `grams`, and keeps only the prefixes and suffixes of these strings.
    fn opened(self) -> Self {
        let Some(exact) = self.exact else { return self };
        Self {
            exact: None,
            prefix: exact.starts(BORDER),
            suffix: exact.ends(BORDER),
            grams: GramExpr::and([self.grams, GramExpr::of_strings(&exact)]),
        }
    }
}
