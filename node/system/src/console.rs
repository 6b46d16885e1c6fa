//! Replacements of `println!`, `print!` and `eprintln!` for the whole program. The macros of std
//! panic when the reader has closed the pipe, as in `aeterna search x 2>&1 | head`.

/// Writes a line to standard error, and ignores failures.
#[macro_export]
macro_rules! eprintln {
    ($($text:tt)+) => {{
        let line = format_args!("{}\n", format_args!($($text)+));
        let _ = std::io::Write::write_fmt(&mut std::io::stderr(), line);
    }};
}

/// Writes to standard output, and ends the program when the reader has closed it.
#[macro_export]
macro_rules! print {
    ($($text:tt)+) => {{
        let mut out = std::io::stdout();
        let written = std::io::Write::write_fmt(&mut out, format_args!($($text)+));
        if written.and_then(|()| std::io::Write::flush(&mut out)).is_err() {
            std::process::exit(0);
        }
    }};
}

/// Like [`print!`](crate::print), with a line end.
#[macro_export]
macro_rules! println {
    ($($text:tt)+) => { $crate::print!("{}\n", format_args!($($text)+)) };
}
