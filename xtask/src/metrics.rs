//! Reads the metrics of a server.

/// Returns the sum of a metric over all labels, from Prometheus' text format.
pub fn sum_of(metric: &str, text: &[u8]) -> Option<f64> {
    let text = String::from_utf8_lossy(text);
    let values: Vec<f64> = text
        .lines()
        .filter_map(|line| line.strip_prefix(metric))
        .filter(|rest| rest.starts_with(['{', ' ']))
        .filter_map(|rest| rest.rsplit(' ').next()?.parse().ok())
        .collect();
    (!values.is_empty()).then(|| values.iter().sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_are_added_up() {
        let text =
            b"# TYPE a histogram\na_sum{kind=\"x y\"} 1.5\na_sum{kind=\"z\"} 2\na_summary 9\n";
        assert_eq!(sum_of("a_sum", text), Some(3.5));
        assert_eq!(sum_of("b_sum", text), None);
    }
}
