//! Recognizes the files of any node on this machine, whoever serves the folder that has them.

use std::io;
use std::path::Path;

use crate::stamp::metadata;

/// The file that marks a node's data directory.
pub const DATA_MARKER: &str = ".shoal-data";
/// The file that marks the directory of a disk cache. It hides only the cache's own file, since the
/// directory may have others.
pub const CACHE_MARKER: &str = ".shoal-cache";
/// The same for a directory with access logs.
pub const LOGS_MARKER: &str = ".shoal-logs";

/// The data directory that `path` is in, or `path` itself if it is one or is a node's file that may
/// lie elsewhere. `path` has no links.
pub(crate) fn node_data(path: &Path) -> io::Result<Option<&Path>> {
    if is_private_key(path)? || is_disk_cache(path)? || is_access_log(path)? {
        return Ok(Some(path));
    }
    for directory in path.ancestors() {
        if is_data_directory(directory)? {
            return Ok(Some(directory));
        }
    }
    Ok(None)
}

/// The end of an error about `path`, if a marker makes that private.
pub(crate) fn marker_advice(path: &Path) -> String {
    match path.join(DATA_MARKER).exists() {
        true => format!(". If no node uses it any more, delete its file {DATA_MARKER}"),
        false => String::new(),
    }
}

fn is_data_directory(path: &Path) -> io::Result<bool> {
    // Releases before 0.6 leave no marker.
    Ok(metadata(&path.join(DATA_MARKER))?.is_some()
        || metadata(&path.join("instance"))?.is_some_and(|it| it.is_file())
            && metadata(&path.join("raft"))?.is_some_and(|it| it.is_dir()))
}

/// That of a node in its `tls_dir`, or of a CA. Such a directory may be read-only.
fn is_private_key(path: &Path) -> io::Result<bool> {
    Ok(path.extension().is_some_and(|it| it == "key")
        && metadata(&path.with_file_name("ca.pem"))?.is_some())
}

fn is_disk_cache(path: &Path) -> io::Result<bool> {
    Ok(path.file_name().is_some_and(|it| it == "objects")
        && metadata(&path.with_file_name(CACHE_MARKER))?.is_some())
}

fn is_access_log(path: &Path) -> io::Result<bool> {
    if path.extension().is_some_and(|it| it == "log" || it == "gz") {
        for directory in path.ancestors().skip(1) {
            if metadata(&directory.join(LOGS_MARKER))?.is_some() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
