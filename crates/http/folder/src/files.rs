//! What of a folder may be served, and why the rest is not.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

pub(crate) const REDIRECTS_FILE: &str = "_redirects";
pub(crate) const HEADERS_FILE: &str = "_headers";
pub(crate) const SETTINGS_FILES: [&str; 2] = [REDIRECTS_FILE, HEADERS_FILE];

/// Where a folder is, and what of it may be served.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Files {
    /// A deploy may replace it, or a link in it.
    pub(crate) root: PathBuf,
    pub(crate) private: Vec<PathBuf>,
    /// Names that begin with a dot, and are served nevertheless.
    pub(crate) dot_names: Vec<OsString>,
    /// Files and directories outside, to which links may lead.
    pub(crate) link_targets: Vec<PathBuf>,
}

/// Why something that exists is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    DotName,
    LinkOutside,
    NodeData,
    Settings,
    NoRegularFile,
    Unreadable,
    Unauthenticated,
    UnreadableSettings,
}

impl Refusal {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Refusal::DotName => "a name begins with a dot: allow it with --allow .NAME",
            Refusal::LinkOutside => "a link leads out of the folder: allow it with --allow PATH",
            Refusal::NodeData => "it belongs to a node's data, keys or logs",
            Refusal::Settings => "it has the folder's settings",
            Refusal::NoRegularFile => "it is no regular file",
            Refusal::Unreadable => "the user who serves the folder may not read it",
            Refusal::UnreadableSettings => {
                "the new _headers or _redirects is refused: see the log of the folder's server"
            }
            Refusal::Unauthenticated => {
                "_headers or _redirects restricts it: add a rule that authenticates its viewers"
            }
        }
    }
}

/// One of the `private` paths that is in `folder`, or around it.
pub(crate) fn overlap<'a>(folder: &Path, private: &'a [PathBuf]) -> Option<&'a PathBuf> {
    private.iter().find(|it| it.starts_with(folder) || folder.starts_with(it))
}

impl Files {
    /// Why a `real` path, which has no links, is not served by its name and place alone.
    pub(crate) fn refusal(&self, root: &Path, real: &Path) -> Option<Refusal> {
        let targets = self.link_targets.iter().filter_map(|it| it.canonicalize().ok());
        let Some(base) =
            [root.to_owned()].into_iter().chain(targets).find(|it| real.starts_with(it))
        else {
            return Some(Refusal::LinkOutside);
        };
        let is_hidden = |path: &Path| {
            path.file_name().is_some_and(|name| self.is_hidden(name)) && !is_kubernetes_data(path)
        };
        if real.ancestors().take_while(|it| *it != base).any(is_hidden) {
            return Some(Refusal::DotName);
        }
        overlap(&base, &self.private).map(|_| Refusal::NodeData)
    }

    pub(crate) fn is_hidden(&self, name: &OsStr) -> bool {
        name.as_bytes().starts_with(b".")
            && name != ".well-known"
            && !self.dot_names.iter().any(|it| it == name)
    }
}

/// Whether the kubelet keeps the files of a volume in `directory`. Its links lead there.
fn is_kubernetes_data(directory: &Path) -> bool {
    directory.file_name().is_some_and(|name| name.as_bytes().starts_with(b".."))
        && directory.with_file_name("..data").is_symlink()
}
