//! Reads `_redirects` and `_headers` of a release, and logs the lines that do not do what they say.

use std::io::{self, Read};
use std::time::SystemTime;

use super::{Parsed, RefusedFile};
use crate::files::{HEADERS_FILE, REDIRECTS_FILE};
use crate::root::{Entry, Root};

/// Bytes of each file. All requests to the folder wait while it is parsed.
const FILE_BYTES_MAX: u64 = 8 << 20;
/// Lines that are named for one version of the files.
const WARNINGS_MAX: usize = 100;

/// A file of the release cannot be obeyed.
#[derive(Debug, thiserror::Error)]
#[error("{file}")]
pub(crate) struct Refused {
    file: RefusedFile,
    /// Whether it may keep viewers from files.
    pub(crate) may_restrict: bool,
}

/// Blocks. Of a file beyond a limit, only the start is parsed. Unlike an error, a refusal lasts until it changes.
pub(crate) fn read(root: &Root, now: SystemTime) -> io::Result<(Parsed, Option<Refused>)> {
    let mut parsed = Parsed::default();
    let mut refused: Option<Refused> = None;
    for (name, restrictions) in
        [(REDIRECTS_FILE, &["!", "role="][..]), (HEADERS_FILE, &["basic-auth"])]
    {
        let text = read_text(root, name, now)?;
        let may_restrict = |text: String| restrictions.iter().any(|it| text.contains(it));
        let (file, may_restrict) = match text {
            Ok(text) => match parsed.add(name, &text) {
                Ok(()) => continue,
                Err(file) => (file, may_restrict(text.to_ascii_lowercase())),
            },
            Err(file) => (file, true),
        };
        refused.get_or_insert(Refused { file, may_restrict }).may_restrict |= may_restrict;
    }
    let warnings = std::mem::take(&mut parsed.warnings);
    let folder = root.path.display();
    for warning in warnings.iter().take(WARNINGS_MAX) {
        tracing::warn!("{folder}/{warning}");
    }
    if let Some(more @ 1..) = warnings.len().checked_sub(WARNINGS_MAX) {
        tracing::warn!("{folder}: {more} more lines of _redirects and _headers have a warning");
    }
    Ok((parsed, refused))
}

/// A comment in another encoding must not take the site down.
fn read_text(
    root: &Root,
    name: &'static str,
    now: SystemTime,
) -> io::Result<Result<String, RefusedFile>> {
    let refuse = |problem: String| Ok(Err(RefusedFile { name, problem }));
    let file = match root.settings(name, now)? {
        Entry::File(file, _) => file,
        Entry::Directory | Entry::Missing => return Ok(Ok(String::new())),
        Entry::Refused(refusal) => return refuse(format!("{}: correct that", refusal.as_str())),
    };
    let mut bytes = Vec::new();
    if file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return refuse("it has more than 8 MiB: shorten it".into());
    }
    Ok(text::decode(&bytes).map_err(|error| RefusedFile { name, problem: error.to_string() }))
}
