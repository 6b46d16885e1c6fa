//! Parses dates in qualifiers, such as `>=2026-01-31`, `2026-01..2026-06` and `<30d`. All times are in UTC.

use time::util::days_in_year;
use time::{Date, Month, Time, UtcDateTime};

/// A range of time in seconds since 1970. `None` stands for an open end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DateRange {
    /// First second in the range.
    pub from: Option<i64>,
    /// First second after the range.
    pub to: Option<i64>,
}

impl DateRange {
    /// Returns whether the range contains a Unix time.
    #[must_use]
    pub fn contains(&self, second: i64) -> bool {
        self.from.is_none_or(|from| from <= second) && self.to.is_none_or(|to| second < to)
    }

    /// Returns whether the ranges do not overlap.
    #[must_use]
    pub fn is_disjoint(&self, other: &Self) -> bool {
        let before =
            |to: Option<i64>, from: Option<i64>| to.zip(from).is_some_and(|(to, from)| to <= from);
        before(self.to, other.from)
            || before(other.to, self.from)
            || before(self.to, self.from)
            || before(other.to, other.from)
    }

    fn since(from: i64) -> Self {
        Self { from: Some(from), to: None }
    }

    fn until(to: i64) -> Self {
        Self { from: None, to: Some(to) }
    }
}

/// A parsed date: the span of a year, month, day or second, or the instant that an age such as `30d` refers to.
#[derive(Clone, Copy)]
enum Moment {
    Span { start: i64, end: i64 },
    Ago(i64),
}

impl Moment {
    fn bounds(self) -> std::ops::Range<i64> {
        match self {
            Self::Span { start, end } => start..end,
            Self::Ago(second) => second..second,
        }
    }
}

pub(crate) const FORMS: &str = "`2026-01-31`, `2026-01`, `2026`, `2026-01-31T12:00:00Z`, an age \
     such as `30d` (h, d, w, m, y), `>`, `>=`, `<` or `<=` before one, or two with `..` between";

/// Parses a value of `updated:`. `<30d` means younger than 30 days.
pub(crate) fn parse_range(text: &str, now: i64) -> Option<DateRange> {
    if let Some((from, to)) = text.split_once("..") {
        return parse_between(from, to, now);
    }
    let comparison = [">=", "<=", ">", "<"].into_iter().find(|one| text.starts_with(one));
    let comparison = comparison.unwrap_or_default();
    Some(match (comparison, parse_moment(&text[comparison.len()..], now)?) {
        ("", Moment::Span { start, end }) => DateRange { from: Some(start), to: Some(end) },
        (">", Moment::Span { end, .. }) => DateRange::since(end),
        (">=", Moment::Span { start, .. }) => DateRange::since(start),
        ("<", Moment::Span { start, .. }) => DateRange::until(start),
        (_, Moment::Span { end, .. }) => DateRange::until(end),
        ("" | "<" | "<=", Moment::Ago(second)) => DateRange::since(second),
        (_, Moment::Ago(second)) => DateRange::until(second),
    })
}

/// Parses a value of `before:`, which excludes the date itself.
pub(crate) fn parse_before(text: &str, now: i64) -> Option<DateRange> {
    Some(DateRange::until(parse_moment(text, now)?.bounds().start))
}

/// Parses a value of `after:`, which includes the date itself, as in git and Sourcegraph.
pub(crate) fn parse_after(text: &str, now: i64) -> Option<DateRange> {
    Some(DateRange::since(parse_moment(text, now)?.bounds().start))
}

fn parse_between(from: &str, to: &str, now: i64) -> Option<DateRange> {
    let from = match from {
        "*" | "" => None,
        text => Some(parse_moment(text, now)?.bounds().start),
    };
    let to = match to {
        "*" | "" => None,
        text => Some(parse_moment(text, now)?.bounds().end),
    };
    (from.is_some() || to.is_some()).then_some(DateRange { from, to })
}

fn parse_moment(text: &str, now: i64) -> Option<Moment> {
    parse_age(text).map(|age| Moment::Ago(now.saturating_sub(age))).or_else(|| parse_date(text))
}

/// Reads `2w`, or `2 weeks ago` as git and Sourcegraph write it.
fn parse_age(text: &str) -> Option<i64> {
    if let Some((count, unit)) = text.strip_suffix(" ago").and_then(|age| age.split_once(' ')) {
        let units = ["hour", "day", "week", "month", "year"];
        let unit = units.into_iter().find(|one| *one == unit.trim_end_matches('s'))?;
        return parse_age(&format!("{count}{}", &unit[..1]));
    }
    let unit = match text.chars().last()? {
        'h' => 3_600,
        'd' => DAY,
        'w' => 7 * DAY,
        'm' => 30 * DAY,
        'y' => 365 * DAY,
        _ => return None,
    };
    digits(&text[..text.len() - 1], 1..=6).map(|count| count * unit)
}

fn parse_date(text: &str) -> Option<Moment> {
    let (date, time) = match text.split_once(['T', 't']) {
        Some((date, time)) => (date, Some(time)),
        None => (text, None),
    };
    let mut parts = date.split('-');
    let year = digits(parts.next()?, 4..=4)?;
    let month = parts.next().map(|part| digits(part, 2..=2));
    let day = parts.next().map(|part| digits(part, 2..=2));
    if parts.next().is_some() {
        return None;
    }
    let first = calendar_date(year, month.unwrap_or(Some(1))?, day.unwrap_or(Some(1))?)?;
    let start = UtcDateTime::new(first, Time::MIDNIGHT).unix_timestamp();
    let days = if day.is_some() {
        1
    } else if month.is_some() {
        i64::from(first.month().length(first.year()))
    } else {
        i64::from(days_in_year(first.year()))
    };
    match time {
        None => Some(Moment::Span { start, end: start + days * DAY }),
        Some(time) if day.is_some() => {
            let start = start + parse_time(time)?;
            Some(Moment::Span { start, end: start + 1 })
        }
        Some(_) => None,
    }
}

/// Returns the seconds since midnight UTC of `12:30`, `12:30:15`, `12:30:15Z` or `12:30:15+02:00`.
fn parse_time(text: &str) -> Option<i64> {
    let (clock, offset) = match text.find(['Z', 'z', '+', '-']) {
        None => (text, 0),
        Some(at) if matches!(&text[at..], "Z" | "z") => (&text[..at], 0),
        Some(at) => {
            let sign = if text[at..].starts_with('-') { -1 } else { 1 };
            (&text[..at], sign * parse_clock(text.get(at + 1..)?)?)
        }
    };
    parse_clock(clock).map(|seconds| seconds - offset)
}

fn parse_clock(text: &str) -> Option<i64> {
    let mut parts = text.split(':').map(|part| digits(part, 2..=2));
    let hours = parts.next()??;
    let minutes = parts.next()??;
    let seconds = parts.next().unwrap_or(Some(0))?;
    let valid = hours < 24 && minutes < 60 && seconds < 61 && parts.next().is_none();
    valid.then_some(hours * 3_600 + minutes * 60 + seconds)
}

fn digits(text: &str, length: std::ops::RangeInclusive<usize>) -> Option<i64> {
    (length.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit()))
        .then(|| text.parse().ok())
        .flatten()
}

/// Number of seconds in a day.
pub const DAY: i64 = 86_400;

/// Returns `None` if the day does not exist.
fn calendar_date(year: i64, month: i64, day: i64) -> Option<Date> {
    let month = Month::try_from(u8::try_from(month).ok()?).ok()?;
    Date::from_calendar_date(year.try_into().ok()?, month, day.try_into().ok()?).ok()
}

/// Formats a Unix time as a month, such as `2026-11`, which `updated:` accepts.
pub fn month(seconds: i64) -> String {
    let mut text = day(seconds);
    text.truncate(text.len() - "-31".len());
    text
}

/// Formats a Unix time as a day, such as `2026-11-21`. A commit can claim any time, so one beyond the year 9999 is
/// clamped.
pub fn day(seconds: i64) -> String {
    let limit = if seconds < 0 { UtcDateTime::MIN } else { UtcDateTime::MAX };
    let time = UtcDateTime::from_unix_timestamp(seconds).unwrap_or(limit);
    let (year, month, day) = time.to_calendar_date();
    format!("{year:04}-{:02}-{day:02}", u8::from(month))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-11-21 00:00:00 UTC, by `date -u -d`.
    const NOW: i64 = 1_795_219_200;

    fn range(text: &str) -> Option<(Option<i64>, Option<i64>)> {
        parse_range(text, NOW).map(|range| (range.from, range.to))
    }

    #[test]
    fn a_date_spans_its_whole_period() {
        assert_eq!(range("2026-11-21"), Some((Some(NOW), Some(NOW + DAY))));
        assert_eq!(range("1970"), Some((Some(0), Some(365 * DAY))));
        assert_eq!(range("2024-02"), Some((Some(1_706_745_600), Some(1_706_745_600 + 29 * DAY))));
        assert_eq!(range("2025-12"), Some((Some(1_764_547_200), Some(1_764_547_200 + 31 * DAY))));
        assert_eq!(range("2026-11-21T01:00:05+01:00"), Some((Some(NOW + 5), Some(NOW + 6))));
    }

    #[test]
    fn comparisons_include_or_exclude_the_whole_day() {
        assert_eq!(range(">2026-11-21"), Some((Some(NOW + DAY), None)));
        assert_eq!(range(">=2026-11-21"), Some((Some(NOW), None)));
        assert_eq!(range("<2026-11-21"), Some((None, Some(NOW))));
        assert_eq!(range("<=2026-11-21"), Some((None, Some(NOW + DAY))));
        assert_eq!(range("1970-01-02..2026-11-21"), Some((Some(DAY), Some(NOW + DAY))));
        assert_eq!(range("*..2026-11-20"), Some((None, Some(NOW))));
        assert_eq!(range("2026-11-21..*"), Some((Some(NOW), None)));
    }

    #[test]
    fn formatted_months_parse_as_ranges() {
        assert_eq!(
            (month(0), month(-1), month(NOW)),
            ("1970-01".to_owned(), "1969-12".to_owned(), "2026-11".to_owned(),)
        );
        for day in 0..40_000 {
            let (from, to) = range(&month(day * DAY)).unwrap();
            assert!(from.unwrap() <= day * DAY && day * DAY < to.unwrap(), "{day}");
        }
    }

    #[test]
    fn the_calendar_ends_with_the_year_9999() {
        let end = 253_402_300_800;
        assert_eq!(range("9999"), Some((Some(end - 365 * DAY), Some(end))));
        assert_eq!(range("9999-12"), Some((Some(end - 31 * DAY), Some(end))));
        assert_eq!(day(i64::MAX), "9999-12-31");
        assert_eq!(day(i64::MIN), "-9999-01-01");
    }

    #[test]
    fn ages_count_back_from_now() {
        assert_eq!(range("<30d"), Some((Some(NOW - 30 * DAY), None)));
        assert_eq!(range("30d"), Some((Some(NOW - 30 * DAY), None)));
        assert_eq!(range(">2w"), Some((None, Some(NOW - 14 * DAY))));
        assert_eq!(range("7d..24h"), Some((Some(NOW - 7 * DAY), Some(NOW - DAY))));
        assert_eq!(parse_before("1d", NOW), Some(DateRange::until(NOW - DAY)));
        assert_eq!(parse_after("2026-11-21", NOW), Some(DateRange::since(NOW)));
    }

    #[test]
    fn invalid_dates_are_refused() {
        for text in [
            "",
            "yesterday",
            "2026-13",
            "2026-02-29",
            "2026-1-1",
            "26-01-01",
            "<>2026",
            "=2026",
            "..",
            "*..*",
            "2026-01-01T25:00",
            "2026T10:00",
            "d",
            "-3d",
            "9999999d",
            "é",
            "2026-01-01T10:00:00+é",
            "2026..x",
        ] {
            assert_eq!(range(text), None, "{text}");
        }
    }

    #[test]
    fn disjoint_ranges_have_no_second_in_common() {
        let early = DateRange::until(10);
        let late = DateRange::since(10);
        assert!(early.is_disjoint(&late) && late.is_disjoint(&early));
        assert!(!early.is_disjoint(&DateRange::since(9)));
        assert!(early.contains(9) && !early.contains(10) && late.contains(10));
    }
}
