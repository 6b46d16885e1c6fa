//! Turns errors of gix into messages.

/// Formats the first and the last error of a chain on one line, with limited length.
pub(crate) fn describe(error: &gix::Error) -> String {
    let chain: Vec<String> = error.iter_errors().map(ToString::to_string).collect();
    let text = match chain.as_slice() {
        [] => String::new(),
        [only] => only.clone(),
        [first, .., last] if first.contains(last.as_str()) => first.clone(),
        [first, .., last] => format!("{first}: {last}"),
    };
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).take(500).collect()
}
