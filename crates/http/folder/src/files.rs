//! The only way to the files of a folder.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::OFlags;

use crate::private::node_data;

pub(crate) const REDIRECTS_FILE: &str = "_redirects";
pub(crate) const HEADERS_FILE: &str = "_headers";

/// Where a folder is, and what of it may be served.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Files {
    /// It is resolved for each file, since a deploy may replace it or a link in it.
    pub(crate) root: PathBuf,
    pub(crate) private: Vec<PathBuf>,
    /// Names that begin with a dot, and are served nevertheless.
    pub(crate) dot_names: Vec<OsString>,
    /// Files and directories outside, to which links may lead.
    pub(crate) link_targets: Vec<PathBuf>,
}

/// What is at a path.
pub(crate) enum Entry {
    File(File),
    Directory,
    Missing,
    Refused(Refusal),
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
                "_headers or _redirects cannot be read: see the node's log"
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
    /// What viewers may have at the `path` of a URL. Blocks.
    pub(crate) fn open(&self, path: &model::Path) -> io::Result<Entry> {
        let path = model::percent::decode(path.without_query().as_bytes());
        let names = path.split(|byte| *byte == b'/').filter(|name| !matches!(*name, b"" | b"."));
        let within = PathBuf::from_iter(names.map(OsStr::from_bytes));
        if within.iter().any(|name| name == "..") {
            return Ok(Entry::Missing);
        }
        self.open_within(&within, false)
    }

    /// The same for [`REDIRECTS_FILE`] or [`HEADERS_FILE`], which viewers may not have.
    pub(crate) fn open_settings(&self, name: &str) -> io::Result<Entry> {
        self.open_within(Path::new(name), true)
    }

    fn open_within(&self, within: &Path, may_be_settings: bool) -> io::Result<Entry> {
        // While a build replaces the folder, caches are to serve what they have.
        let root = self.root.canonicalize()?;
        let Ok(real) = root.join(within).canonicalize() else { return Ok(Entry::Missing) };
        // Nobody gets the settings, so their links may lead anywhere, as those of Nix and Bazel do.
        let is_refused = |refusal| !may_be_settings || refusal == Refusal::NodeData;
        let refusal = if within.iter().any(|name| self.is_hidden(name)) {
            Some(Refusal::DotName)
        } else if !may_be_settings && is_settings(&root, &real) {
            Some(Refusal::Settings)
        } else {
            self.refusal(&root, &real).filter(|it| is_refused(*it))
        };
        match refusal {
            Some(refusal) => return Ok(Entry::Refused(refusal)),
            None if real.is_dir() => return Ok(Entry::Directory),
            None if !real.is_file() => return Ok(Entry::Refused(Refusal::NoRegularFile)),
            None => {}
        }
        let flags = (OFlags::NONBLOCK | OFlags::NOFOLLOW).bits().cast_signed();
        let file = match OpenOptions::new().read(true).custom_flags(flags).open(&real) {
            Ok(file) => file,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Entry::Missing),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                return Ok(Entry::Refused(Refusal::Unreadable));
            }
            Err(error) => return Err(error),
        };
        // A directory on the way may have become a link meanwhile.
        let opened = fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()));
        if opened.is_ok_and(|it| it != real && self.refusal(&root, &it).is_some_and(is_refused)) {
            return Err(io::Error::other("the file has moved"));
        }
        Ok(Entry::File(file))
    }

    /// That of a `real` path, which has no links.
    fn refusal(&self, root: &Path, real: &Path) -> Option<Refusal> {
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
        let is_private = overlap(&base, &self.private).is_some() || node_data(real).is_some();
        is_private.then_some(Refusal::NodeData)
    }

    fn is_hidden(&self, name: &OsStr) -> bool {
        name.as_bytes().starts_with(b".")
            && name != ".well-known"
            && !self.dot_names.iter().any(|it| it == name)
    }
}

/// In any directory, and also by another name, since `_headers` may have passwords.
fn is_settings(root: &Path, real: &Path) -> bool {
    [REDIRECTS_FILE, HEADERS_FILE].iter().any(|name| {
        real.file_name().is_some_and(|own| own.eq_ignore_ascii_case(name)) && !real.is_dir()
            || root.join(name).canonicalize().is_ok_and(|it| it == real)
    })
}

/// Whether the kubelet keeps the files of a volume in `directory`. Its links lead there.
fn is_kubernetes_data(directory: &Path) -> bool {
    directory.file_name().is_some_and(|name| name.as_bytes().starts_with(b".."))
        && directory.with_file_name("..data").is_symlink()
}
