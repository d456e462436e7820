//! The writer that every line of the log passes. Values come from viewers, origins and functions:
//! none of them may begin another line, or control the terminal of whoever reads the log.

use std::io::{self, Write};

use terminal::escape;
use tracing_subscriber::fmt::MakeWriter;

/// The levels as `tracing` pads them, and their ANSI colours.
const COLOURS: [(&str, u8); 5] =
    [("ERROR", 31), (" WARN", 33), (" INFO", 32), ("DEBUG", 34), ("TRACE", 35)];

/// Escapes each event, which the subscriber hands over in one write and without colours.
pub(super) struct Escaped<W> {
    pub(super) lines: W,
    /// Whether the level of a line of text gets a colour.
    pub(super) has_colours: bool,
}

impl<'a, W: MakeWriter<'a>> MakeWriter<'a> for Escaped<W> {
    type Writer = Escaped<W::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        Escaped { lines: self.lines.make_writer(), has_colours: self.has_colours }
    }
}

impl<W: Write> Write for Escaped<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let line = event.strip_suffix(b"\n").unwrap_or(event);
        // Without an early exit, the loop is vectorized.
        let is_plain = line.iter().fold(true, |all, byte| all & matches!(byte, b' '..=b'~'));
        if is_plain && !self.has_colours {
            self.lines.write_all(event)?;
        } else {
            let line = String::from_utf8_lossy(line);
            let line = escape::line(&line);
            let coloured = self.has_colours.then(|| with_colours(&line)).flatten();
            self.lines.write_all((coloured.unwrap_or_else(|| line.into()) + "\n").as_bytes())?;
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.lines.flush()
    }
}

fn with_colours(line: &str) -> Option<String> {
    let (time, rest) = line.split_once(' ')?;
    COLOURS.into_iter().find_map(|(level, colour)| {
        let message = rest.strip_prefix(level)?;
        Some(format!("\x1b[2m{time}\x1b[0m \x1b[{colour}m{level}\x1b[0m{message}"))
    })
}
