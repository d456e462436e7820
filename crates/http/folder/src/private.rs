//! Recognizes the files of any node on this machine, whoever serves the folder that has them.

use std::path::Path;

/// The file that marks a node's data directory.
pub const DATA_MARKER: &str = ".shoal-data";
/// The file that marks the directory of a disk cache. It hides only the cache's own file, since the
/// directory may have others.
pub const CACHE_MARKER: &str = ".shoal-cache";
/// The same for a directory with access logs.
pub const LOGS_MARKER: &str = ".shoal-logs";

/// The data directory that `path` is in, or `path` itself if it is one or is a node's file that may
/// lie elsewhere. `path` has no links.
pub(crate) fn node_data(path: &Path) -> Option<&Path> {
    let is_own_file = is_private_key(path) || is_disk_cache(path) || is_access_log(path);
    is_own_file.then_some(path).or_else(|| path.ancestors().find(|it| is_data_directory(it)))
}

/// The end of an error about `path`, if a marker makes that private.
pub(crate) fn marker_advice(path: &Path) -> String {
    match path.join(DATA_MARKER).exists() {
        true => format!(". If no node uses it any more, delete its file {DATA_MARKER}"),
        false => String::new(),
    }
}

fn is_data_directory(path: &Path) -> bool {
    // Releases before 0.6 leave no marker.
    let has_log = || path.join("instance").is_file() && path.join("raft").is_dir();
    path.join(DATA_MARKER).exists() || has_log()
}

/// That of a node in its `tls_dir`, or of a CA. Such a directory may be read-only.
fn is_private_key(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "key") && path.with_file_name("ca.pem").exists()
}

fn is_disk_cache(path: &Path) -> bool {
    path.file_name().is_some_and(|it| it == "objects") && path.with_file_name(CACHE_MARKER).exists()
}

fn is_access_log(path: &Path) -> bool {
    let has_marker = |directory: &Path| directory.join(LOGS_MARKER).exists();
    path.extension().is_some_and(|it| it == "log" || it == "gz")
        && path.ancestors().skip(1).any(has_marker)
}
