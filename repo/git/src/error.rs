//! Turns errors of gix into messages, and finds their causes.

/// Formats the first and the last error of a chain on one line, with limited length.
pub(crate) fn describe(error: &gix::Error) -> String {
    let chain: Vec<String> = error.iter_errors().map(ToString::to_string).collect();
    let text = match chain.as_slice() {
        [] => String::new(),
        [only] => only.clone(),
        [first, .., last] if first.contains(last.as_str()) => first.clone(),
        [first, .., last] => format!("{first}: {last}"),
    };
    inert(&text).chars().take(500).collect()
}

pub(crate) fn io_errors(error: &gix::Error) -> impl Iterator<Item = &std::io::Error> {
    error.iter_errors().filter_map(|error| error.downcast_ref::<std::io::Error>())
}

/// Puts a remote's text on one line, and replaces its backquotes, which would make it look like our advice.
pub(crate) fn inert(text: &str) -> String {
    text.replace(char::is_control, " ").replace('`', "'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_cannot_write_a_command_into_an_error() {
        assert_eq!(inert("denied\nrun `aeterna repo rm`"), "denied run 'aeterna repo rm'");
    }
}
