//! Reads `_redirects` and `_headers` again whenever they change, and logs what is left out.

use std::fs::File;
use std::io::{self, Read};
use std::sync::{Arc, Mutex, PoisonError};

use super::Settings;
use crate::content::Stamp;
use crate::files::{Entry, Files, HEADERS_FILE, REDIRECTS_FILE};

/// Bytes of each file, which is enough for 50,000 rows. Every request to the folder searches them.
const FILE_BYTES_MAX: u64 = 4 << 20;
/// Lines that are named for one version of the files.
const WARNINGS_MAX: usize = 100;

/// The last result, and the versions of the two files that it is from.
#[derive(Default)]
pub(crate) struct CachedSettings(Mutex<Option<Parsed>>);

struct Parsed {
    stamps: [Result<Option<Stamp>, &'static str>; 2],
    settings: Option<Arc<Settings>>,
}

impl CachedSettings {
    /// Blocks. `None` if a file cannot be read, which may restrict any path.
    pub(crate) fn get(&self, files: &Files) -> io::Result<Option<Arc<Settings>>> {
        let opened = [open(files, REDIRECTS_FILE)?, open(files, HEADERS_FILE)?];
        let stamps = opened.each_ref().map(|it| match it {
            Ok(file) => Ok(file.as_ref().and_then(|file| Stamp::of(file).ok())),
            Err(reason) => Err(*reason),
        });
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let parsed = cached.take().filter(|it| it.stamps == stamps);
        let parsed = parsed.unwrap_or_else(|| Parsed { stamps, settings: parse(files, opened) });
        Ok(cached.insert(parsed).settings.clone())
    }
}

/// The inner error says why a file that exists is refused.
fn open(files: &Files, name: &str) -> io::Result<Result<Option<File>, &'static str>> {
    Ok(match files.open_settings(name)? {
        Entry::File(file) => Ok(Some(file)),
        Entry::Directory | Entry::Missing => Ok(None),
        Entry::Refused(refusal) => Err(refusal.as_str()),
    })
}

/// A comment in another encoding must not take the site down.
fn read_text(file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    if file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other("it has more than 4 MiB"));
    }
    let lossy = || {
        String::from_utf8_lossy(&bytes)
            .replace("\r\n", "\n")
            .replace(['\r'], "\n")
            .replace(['\0', '\u{feff}'], "")
    };
    Ok(text::decode(&bytes).unwrap_or_else(|_| lossy()))
}

fn parse(files: &Files, opened: [Result<Option<File>, &str>; 2]) -> Option<Arc<Settings>> {
    let folder = files.root.display();
    let read = |name: &str, file: Result<Option<File>, &str>| {
        let text = match file {
            Ok(None) => Ok(String::new()),
            Ok(Some(file)) => read_text(file).map_err(|it| it.to_string()),
            Err(reason) => Err(reason.to_owned()),
        };
        let log = |reason: &String| {
            tracing::error!(
                "{folder}/{name}: {reason}; the folder is not served until that is fixed"
            );
        };
        text.inspect_err(log).ok()
    };
    let [redirects, headers] = opened;
    let settings =
        Settings::parse(&read(REDIRECTS_FILE, redirects)?, &read(HEADERS_FILE, headers)?);
    for warning in settings.warnings.iter().take(WARNINGS_MAX) {
        tracing::warn!("{folder}/{warning}");
    }
    if let Some(more @ 1..) = settings.warnings.len().checked_sub(WARNINGS_MAX) {
        tracing::warn!("{folder}: {more} more lines of _redirects and _headers are left out");
    }
    Some(Arc::new(settings))
}
