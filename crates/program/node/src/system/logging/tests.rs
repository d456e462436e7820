use std::io::{self, Write};
use std::sync::Arc;

use parking_lot::Mutex;

use super::*;

const HOSTILE: &str = "a\nERROR b\x1b[2J\u{9b}\u{202e}\x7f";

/// A log in memory.
#[derive(Clone, Default)]
pub(super) struct Sheet(Arc<Mutex<Vec<u8>>>);

impl Sheet {
    pub(super) fn text(&self) -> String {
        String::from_utf8(self.0.lock().clone()).unwrap()
    }
}

impl Write for Sheet {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Sheet {
    type Writer = Sheet;

    fn make_writer(&'a self) -> Sheet {
        self.clone()
    }
}

/// The one line that `log` writes.
fn line(form: LogForm, is_terminal: bool, log: impl FnOnce()) -> String {
    let sheet = Sheet::default();
    let layer = events(form, sheet.clone(), is_terminal);
    tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), log);
    let text = sheet.text();
    assert_eq!(text.matches('\n').count(), 1, "{text}");
    text.strip_suffix('\n').unwrap().to_owned()
}

#[test]
fn values_cannot_begin_a_line_or_control_a_terminal() {
    let log = || tracing::warn!(shown = %HOSTILE, "{HOSTILE}");
    let text = line(LogForm::Text, false, log);
    assert!(text.bytes().all(|byte| matches!(byte, b' '..=b'~')), "{text:?}");
    assert!(text.ends_with(r"shown=a\nERROR b\u001b[2J\u009b\u202e\u007f"), "{text}");

    let coloured = line(LogForm::Text, true, log);
    assert!(coloured.contains("\x1b[33m WARN\x1b[0m a"), "{coloured:?}");
    assert_eq!(coloured.matches('\x1b').count(), 4, "{coloured:?}");

    let json = line(LogForm::Json, true, log);
    assert!(json.bytes().all(|byte| matches!(byte, b' '..=b'~')), "{json:?}");
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["fields"]["shown"], HOSTILE);
}

#[test]
fn a_panic_is_one_line_and_is_counted() {
    let ours = std::thread::current().id();
    // The hook is for the whole process, in which other tests run.
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| match std::thread::current().id() == ours {
        true if panic.payload_as_str() == Some("one\ntwo") => panics::report(panic),
        _ => usual(panic),
    }));
    let before = panics::count();
    let panic = || assert!(std::panic::catch_unwind(|| panic!("one\ntwo")).is_err());
    let text = line(LogForm::Text, false, panic);
    assert!(text.contains(&format!("ERROR panicked at {}:", file!())), "{text}");
    assert!(text.contains(r"one\ntwo"), "{text}");
    assert_eq!(panics::count(), before + 1);
}
