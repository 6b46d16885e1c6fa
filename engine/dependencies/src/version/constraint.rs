//! Comparisons such as `>=2,<2.17.1||^3`, independent of an ecosystem.

use super::{Cut, MAX_VERSION_BYTES, Point, Side, VersionSet, reference};
use crate::Ecosystem;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operator {
    Bare,
    Equal,
    NotEqual,
    Less,
    AtMost,
    Greater,
    AtLeast,
    Caret,
    Tilde,
    Compatible,
}

/// Longer spellings come before their prefixes.
const OPERATORS: [(&str, Operator); 12] = [
    ("===", Operator::Equal),
    ("==", Operator::Equal),
    ("=", Operator::Equal),
    ("!=", Operator::NotEqual),
    ("<=", Operator::AtMost),
    ("<", Operator::Less),
    (">=", Operator::AtLeast),
    (">", Operator::Greater),
    ("^", Operator::Caret),
    ("~=", Operator::Compatible),
    ("~", Operator::Tilde),
    ("", Operator::Bare),
];

/// The source of a constraint. A question reads it generously: `2` includes 2.0.0-beta and 2.1.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Question,
    Manifest,
}

/// Alternatives, each a list of comparisons that must all hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Constraint(Vec<Vec<Comparison>>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Comparison {
    operator: Operator,
    /// The leading numbers of the version.
    numbers: Vec<u64>,
    /// The rest of the version, such as `-rc.1`.
    suffix: String,
    wildcard: bool,
}

impl Constraint {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text.len() > 4 * MAX_VERSION_BYTES {
            return None;
        }
        let alternative = |text: &str| {
            let mut comparisons = Vec::new();
            let mut rest = text.trim();
            while !rest.is_empty() {
                let (spelling, operator) = OPERATORS.iter().find(|row| rest.starts_with(row.0))?;
                let tail = rest[spelling.len()..].trim_start();
                let (version, tail) = tail.split_at(tail.find([',', ' ']).unwrap_or(tail.len()));
                comparisons.push(Comparison::parse(*operator, version)?);
                rest = tail.trim_start_matches([',', ' ']);
            }
            (!comparisons.is_empty()).then_some(comparisons)
        };
        text.replace("||", "|").split('|').map(alternative).collect::<Option<_>>().map(Self)
    }

    pub(crate) fn is_satisfiable(&self) -> bool {
        [Ecosystem::Npm, Ecosystem::Python, Ecosystem::Maven]
            .into_iter()
            .any(|ecosystem| self.asked(ecosystem).is_some_and(|set| !set.0.is_empty()))
    }

    /// The versions that a question asks for, or `None` if a bound is invalid in the ecosystem.
    pub(crate) fn asked(&self, ecosystem: Ecosystem) -> Option<VersionSet> {
        self.evaluate(ecosystem, Origin::Question)
    }

    pub(super) fn declared(&self, ecosystem: Ecosystem) -> Option<VersionSet> {
        self.evaluate(ecosystem, Origin::Manifest)
    }

    fn evaluate(&self, ecosystem: Ecosystem, origin: Origin) -> Option<VersionSet> {
        let mut union = Vec::new();
        for comparisons in &self.0 {
            let mut set = VersionSet::between(Cut::Start, Cut::End);
            for comparison in comparisons {
                set = set.intersection(&comparison.evaluate(ecosystem, origin)?);
            }
            union.extend(set.0);
        }
        Some(VersionSet(union))
    }
}

impl Comparison {
    fn parse(operator: Operator, text: &str) -> Option<Self> {
        let is_digit = |c: char| c.is_ascii_digit();
        let text = format!(".{}", text.strip_prefix('v').unwrap_or(text));
        let mut rest = text.as_str();
        let mut numbers = Vec::new();
        while let Some(number) = rest.strip_prefix('.').filter(|tail| tail.starts_with(is_digit)) {
            rest = number.trim_start_matches(is_digit);
            numbers.push(number[..number.len() - rest.len()].parse().ok()?);
        }
        let is_wildcard = |part: &str| matches!(part, "*" | "x" | "X");
        let wildcard = rest.strip_prefix('.').is_some_and(|tail| tail.split('.').all(is_wildcard));
        let suffix = if wildcard { "" } else { rest };
        let valid = (wildcard || !numbers.is_empty())
            && suffix.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_+!".contains(&byte))
            && !suffix.ends_with('.')
            && !suffix.contains("..");
        valid.then(|| Self { operator, numbers, suffix: suffix.to_owned(), wildcard })
    }

    fn evaluate(&self, ecosystem: Ecosystem, origin: Origin) -> Option<VersionSet> {
        let count = self.numbers.len();
        if count == 0 {
            return Some(VersionSet::between(Cut::Start, Cut::End));
        }
        let asked = origin == Origin::Question;
        let suffix = match ecosystem {
            // Variants such as `-alpine` have no order, so they cannot be part of a bound.
            Ecosystem::Actions | Ecosystem::Docker => {
                let (pre_release, variant) = reference::split_suffix(&self.suffix)?;
                let is_one = matches!(self.operator, Operator::Bare | Operator::Equal);
                (is_one || variant.is_empty()).then_some(pre_release)?
            }
            _ => self.suffix.as_str(),
        };
        let version = point(ecosystem, &self.numbers, suffix)?;
        let is_short = count < 3;
        let is_bare_question = asked && self.operator == Operator::Bare;
        let implies_wildcard = match ecosystem {
            Ecosystem::Npm | Ecosystem::Go | Ecosystem::Cargo => is_short,
            Ecosystem::Actions | Ecosystem::Docker => is_short,
            Ecosystem::Python => is_short && is_bare_question,
            // Advisories omit qualifiers such as `-jre` and `.v20230217`.
            Ecosystem::Maven => is_bare_question,
        };
        let is_prefix = self.wildcard || suffix.is_empty() && implies_wildcard;
        let before = Cut::At(version.clone(), Side::Before);
        let includes_qualifiers = asked
            && ecosystem == Ecosystem::Maven
            && suffix.is_empty()
            && matches!(self.operator, Operator::AtMost | Operator::Equal);
        let after = if is_prefix {
            self.ceiling(ecosystem, count)?
        } else if includes_qualifiers {
            // Every qualifier ranks below a further number.
            Cut::At(point(ecosystem, &self.numbers, ".0.0.0.1")?, Side::Before)
        } else {
            Cut::At(version, Side::After)
        };
        let first = if is_prefix { floor(ecosystem, &self.numbers)? } else { before.clone() };
        let (start, end) = match self.operator {
            Operator::Bare | Operator::Equal => (if asked { first } else { before }, after),
            Operator::NotEqual => {
                return Some(VersionSet(vec![Cut::Start..first, after..Cut::End]));
            }
            Operator::Less if !asked && self.suffix.is_empty() && ecosystem != Ecosystem::Maven => {
                (Cut::Start, floor(ecosystem, &self.numbers)?)
            }
            Operator::Less => (Cut::Start, before),
            Operator::AtMost => (Cut::Start, after),
            Operator::Greater => (after, Cut::End),
            Operator::AtLeast => (before, Cut::End),
            Operator::Caret => {
                let fixed =
                    self.numbers.iter().position(|number| *number > 0).map_or(count, |at| at + 1);
                (before, self.ceiling(ecosystem, fixed)?)
            }
            Operator::Tilde => (before, self.ceiling(ecosystem, count.min(2))?),
            Operator::Compatible => (before, self.ceiling(ecosystem, (count - 1).max(1))?),
        };
        Some(VersionSet::between(start, end))
    }

    /// The place above all versions that share the first `fixed` numbers.
    fn ceiling(&self, ecosystem: Ecosystem, fixed: usize) -> Option<Cut> {
        // With an epoch, as in `1!2.0`, the leading number is not part of the release.
        if self.suffix.starts_with('!') {
            return None;
        }
        let mut numbers = self.numbers.get(..fixed)?.to_vec();
        let last = numbers.last_mut()?;
        *last = last.checked_add(1)?;
        floor(ecosystem, &numbers)
    }
}

fn is_semantic(ecosystem: Ecosystem) -> bool {
    matches!(ecosystem, Ecosystem::Npm | Ecosystem::Go | Ecosystem::Cargo)
}

fn point(ecosystem: Ecosystem, numbers: &[u64], suffix: &str) -> Option<Point> {
    let mut parts: Vec<_> = numbers.iter().map(u64::to_string).collect();
    if is_semantic(ecosystem) && parts.len() < 3 {
        parts.resize(3, "0".to_owned());
    }
    Point::parse(ecosystem, &(parts.join(".") + suffix))
}

/// The place below a release and all its pre-releases.
fn floor(ecosystem: Ecosystem, numbers: &[u64]) -> Option<Cut> {
    let lowest = match ecosystem {
        Ecosystem::Npm | Ecosystem::Go | Ecosystem::Cargo => "-0",
        Ecosystem::Python => ".dev0",
        Ecosystem::Maven | Ecosystem::Actions | Ecosystem::Docker => "-alpha-alpha",
    };
    Some(Cut::At(point(ecosystem, numbers, lowest)?, Side::Before))
}
