//! Output for people: results on standard output, errors on standard error, and colours only on a
//! terminal (handled by anstream).
//!
//! All that is printed passes [`escape`], since much of it comes from viewers, origins, functions
//! and other users. The colours of [`paint`] get through by a mark that nobody else knows.

use std::fmt::Display;
use std::hash::{BuildHasher, RandomState};
use std::io::{IsTerminal, Write};
use std::sync::LazyLock;

use anstyle::{AnsiColor, Style};

use crate::escape;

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
/// Moves to the top of the screen, and clears it.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";
/// How a control sequence begins (ECMA-48 §5.4).
const CSI: &str = "\x1b[";

/// Stands for [`CSI`] in our own sequences until they are printed. It adds a random parameter, so
/// the sequence is still one for those who measure or strip it.
static MARK: LazyLock<String> =
    LazyLock::new(|| format!("{CSI}{};", RandomState::new().hash_one(0)));

/// `text` in `style`, for the functions of this module.
pub fn paint(style: Style, text: impl Display) -> String {
    let [start, end] = [format!("{style}"), format!("{style:#}")].map(|it| it.replace(CSI, &MARK));
    format!("{start}{text}{end}")
}

/// `text` with its line ends escaped too: for a value that must not pass for further lines.
pub fn inline(text: impl Display) -> String {
    let text = text.to_string();
    text.split(MARK.as_str()).map(escape::line).collect::<Vec<_>>().join(&MARK)
}

/// Prints one line. It is no error if the reader has closed the pipe (`| head`).
pub fn line(text: impl Display) {
    drop(writeln!(anstream::stdout().lock(), "{}", printable(text)));
}

/// Prints text that already has its newlines.
pub fn text(text: impl Display) {
    drop(write!(anstream::stdout().lock(), "{}", printable(text)));
}

/// Prints the content of a file, or a value for another program: byte for byte, except to a
/// terminal.
pub fn content(content: impl Display) {
    let mut out = std::io::stdout().lock();
    drop(match out.is_terminal() {
        true => write!(out, "{}", escape::lines(&content.to_string())),
        false => write!(out, "{content}"),
    });
}

/// Prints JSON likewise, and a newline. On a terminal it has the same value.
pub fn json(json: impl Display) {
    content(format_args!("{json}\n"));
}

/// Prints a note that is not the result: progress, hints.
pub fn note(text: impl Display) {
    drop(writeln!(anstream::stderr().lock(), "{}", printable(text)));
}

/// Whether to show progress: only if standard error is a terminal.
pub fn has_audience() -> bool {
    std::io::stderr().is_terminal()
}

/// Replaces the progress line, if there is a terminal.
pub fn progress(text: impl Display) {
    if has_audience() {
        let text = printable(paint(DIM, inline(text)));
        drop(write!(anstream::stderr().lock(), "{CLEAR_LINE}{text}"));
    }
}

/// Clears the progress line.
pub fn clear_progress() {
    if has_audience() {
        drop(write!(anstream::stderr().lock(), "{CLEAR_LINE}"));
    }
}

/// Clears the screen, for output that is redrawn.
pub fn clear_screen() {
    drop(write!(anstream::stdout().lock(), "{CLEAR_SCREEN}"));
}

/// Prints an error with its causes, as one sentence.
pub fn error(error: &anyhow::Error) {
    note(format!("{}: {error:#}", paint(BAD, "error")));
}

fn printable(text: impl Display) -> String {
    let text = text.to_string();
    text.split(MARK.as_str()).map(escape::lines).collect::<Vec<_>>().join(CSI)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_colours_are_printed_and_the_same_ones_of_others_are_escaped() {
        let foreign = format!("{BOLD}a\nb\x1b");
        let painted = paint(BAD, &foreign);
        assert_eq!(printable(&painted), format!("{BAD}\\u001b[1ma\nb\\u001b{BAD:#}"));
        assert_eq!(printable(inline(&painted)), format!("{BAD}\\u001b[1ma\\nb\\u001b{BAD:#}"));
    }
}
