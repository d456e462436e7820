//! Output for people: results on standard output, errors on standard error, and colours only on a
//! terminal (handled by anstream).

use std::fmt::Display;
use std::io::{IsTerminal, Write};

use anstyle::{AnsiColor, Style};

/// For emphasis.
pub const BOLD: Style = Style::new().bold();
/// For good results.
pub const GOOD: Style = AnsiColor::Green.on_default();
/// For errors and bad results.
pub const BAD: Style = AnsiColor::Red.on_default().bold();
/// For less important text.
pub const DIM: Style = Style::new().dimmed();

/// Returns to the start of the line, and clears it.
const CLEAR_LINE: &str = "\r\x1b[2K";

/// `text` in `style`.
pub fn paint(style: Style, text: impl Display) -> String {
    format!("{style}{text}{style:#}")
}

/// Prints one line. It is no error if the reader has closed the pipe (`| head`).
pub fn line(text: impl Display) {
    drop(writeln!(anstream::stdout().lock(), "{text}"));
}

/// Prints text that already has its newlines.
pub fn text(text: impl Display) {
    drop(write!(anstream::stdout().lock(), "{text}"));
}

/// Prints a note that is not the result: progress, hints.
pub fn note(text: impl Display) {
    drop(writeln!(anstream::stderr().lock(), "{text}"));
}

/// Whether to show progress: only if standard error is a terminal.
pub fn has_audience() -> bool {
    std::io::stderr().is_terminal()
}

/// Replaces the progress line, if there is a terminal.
pub fn progress(text: impl Display) {
    if has_audience() {
        drop(write!(anstream::stderr().lock(), "{CLEAR_LINE}{DIM}{text}{DIM:#}"));
    }
}

/// Clears the progress line.
pub fn clear_progress() {
    drop(write!(anstream::stderr().lock(), "{CLEAR_LINE}"));
}

/// Prints an error with its causes, as one sentence.
pub fn error(error: &anyhow::Error) {
    note(format!("{}: {error:#}", paint(BAD, "error")));
}
