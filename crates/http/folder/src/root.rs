//! The open directory of one release, which is the only way to its files.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::fs::{self, File, Metadata, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use parking_lot::Mutex;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use walkdir::{DirEntry, WalkDir};

use crate::access::{self, Access};
use crate::files::{Files, Refusal, SETTINGS_FILES};
use crate::private::node_data;
use crate::stamp::{FileId, Stamp, is_missing, metadata};

/// Files that are known to be no node's data, with about 10 bytes each.
const PUBLIC_MAX: usize = 100_000;

/// Where a path leads.
enum Place {
    Open(File),
    /// The real path, which is only opened if it may be served.
    BehindLink(PathBuf),
}

pub(crate) struct Root {
    files: Arc<Files>,
    directory: File,
    is_local: bool,
    /// They stay open, which saves two system calls. A file that is renamed, replaced or deleted gets
    /// another stamp too.
    settings_files: [OnceLock<File>; 2],
    pub(crate) id: FileId,
    /// Where it was opened, without links.
    pub(crate) path: PathBuf,
    /// Hashes of the stamps of complete files that were in no node's data. The search for that takes
    /// two system calls for each directory above a file.
    public: Mutex<HashSet<u64>>,
    hasher: RandomState,
    has_moved: AtomicBool,
    /// That of the directory itself, and so of all that is reached without a link.
    refusal: Option<Refusal>,
}

/// What is at a path.
pub(crate) enum Entry {
    File(File, Stamp),
    Directory,
    Missing,
    Refused(Refusal),
}

/// For whom a file is opened.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reader {
    Viewer(Access),
    /// Nobody gets the settings, so their links may lead anywhere, as those of Nix and Bazel do.
    Settings,
}

impl Reader {
    fn access(self) -> Access {
        match self {
            Reader::Viewer(access) => access,
            Reader::Settings => Access::Blocking,
        }
    }
}

impl Root {
    /// The directory to which the folder's path leads now. Blocks, as other methods do unless they say
    /// otherwise.
    pub(crate) fn open(files: &Arc<Files>) -> io::Result<Root> {
        let path = files.root.canonicalize()?;
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let directory = File::from(rustix::fs::open(&path, flags, Mode::empty())?);
        Ok(Root {
            files: files.clone(),
            id: FileId::of(&directory.metadata()?),
            is_local: access::is_local(&directory),
            settings_files: Default::default(),
            directory,
            refusal: files.refusal(&path, &path),
            path,
            public: Mutex::default(),
            hasher: RandomState::new(),
            has_moved: AtomicBool::new(false),
        })
    }

    /// What viewers may have at the `path` of a URL.
    pub(crate) fn entry(
        &self,
        path: &model::Path,
        now: SystemTime,
        access: Access,
    ) -> io::Result<Entry> {
        let path = model::percent::decode(path.without_query().as_bytes());
        let names = path.split(|byte| *byte == b'/').filter(|name| !matches!(*name, b"" | b"."));
        let mut within = PathBuf::with_capacity(path.len());
        within.extend(names.map(OsStr::from_bytes));
        if path.contains(&0) || within.iter().any(|name| name == "..") {
            return Ok(Entry::Missing);
        }
        self.entry_for(Reader::Viewer(access), &within, now)
    }

    /// The same for one of the [`SETTINGS_FILES`], which viewers may not have.
    pub(crate) fn settings(&self, name: &str, now: SystemTime) -> io::Result<Entry> {
        self.entry_for(Reader::Settings, Path::new(name), now)
    }

    /// The stamp of the one of the [`SETTINGS_FILES`] at `index`, if it exists. Fails instead of blocking.
    pub(crate) fn cached_stamp(&self, index: usize) -> io::Result<Option<Stamp>> {
        let held = &self.settings_files[index];
        let file = match held.get() {
            Some(file) => file,
            None => match self.open_beneath(Path::new(SETTINGS_FILES[index]), Access::Cached) {
                Err(Errno::NOENT) => return Ok(None),
                opened => {
                    let file = opened?;
                    held.get_or_init(|| file)
                }
            },
        };
        Ok(Some(Stamp::of(&file.metadata()?)))
    }

    /// Whether it has neither been deleted nor moved.
    pub(crate) fn is_in_place(&self) -> io::Result<bool> {
        let is_same = metadata(&self.path)?.is_some_and(|it| FileId::of(&it) == self.id)
            && self.path.canonicalize().is_ok_and(|it| it == self.path);
        self.has_moved.fetch_or(!is_same, Ordering::Relaxed);
        Ok(is_same)
    }

    /// Whether that was found not to be so. This does not block.
    pub(crate) fn has_moved(&self) -> bool {
        self.has_moved.load(Ordering::Relaxed)
    }

    /// Its path, for what cannot be done beneath the open directory.
    fn confirmed_path(&self) -> io::Result<&Path> {
        let path = self.is_in_place()?.then_some(self.path.as_path());
        path.ok_or_else(|| io::Error::other("the folder has moved"))
    }

    /// The time of any change in it after `since`. Without a file, it is still being deployed `now`.
    pub(crate) fn change_after(
        &self,
        since: SystemTime,
        now: SystemTime,
    ) -> io::Result<Option<SystemTime>> {
        let mut has_files = false;
        let is_served = |it: &DirEntry| it.depth() == 0 || !self.files.is_hidden(it.file_name());
        for entry in WalkDir::new(self.confirmed_path()?).into_iter().filter_entry(is_served) {
            let stat = match entry.and_then(|it| it.metadata()) {
                Ok(stat) => stat,
                // Such as `lost+found`, whose files are not served either.
                Err(error)
                    if error
                        .io_error()
                        .is_some_and(|it| it.kind() == ErrorKind::PermissionDenied) =>
                {
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            has_files |= !stat.is_dir();
            let changed = Stamp::of(&stat).changed;
            if changed > since {
                return Ok(Some(changed.min(now)));
            }
        }
        Ok((!has_files).then_some(now))
    }

    fn entry_for(&self, reader: Reader, within: &Path, now: SystemTime) -> io::Result<Entry> {
        match self.find(reader, within, now) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                Ok(Entry::Refused(Refusal::Unreadable))
            }
            // A link that leads to itself is no file.
            Err(error)
                if is_missing(&error) || Errno::from_io_error(&error) == Some(Errno::LOOP) =>
            {
                Ok(Entry::Missing)
            }
            other => other,
        }
    }

    fn open_beneath(&self, within: &Path, access: Access) -> rustix::io::Result<File> {
        if access == Access::Cached && !self.is_local {
            return Err(Errno::AGAIN);
        }
        access.open(&self.directory, if within.is_empty() { Path::new(".") } else { within })
    }

    fn find(&self, reader: Reader, within: &Path, now: SystemTime) -> io::Result<Entry> {
        let access = reader.access();
        let place = match self.open_beneath(within, access) {
            Ok(file) => Place::Open(file),
            Err(Errno::NOENT | Errno::NOTDIR) => return Ok(Entry::Missing),
            // Mostly a link. Linux before 5.6 lacks the call, and other errors come again.
            Err(_) => {
                access.permit_blocking()?;
                Place::BehindLink(self.confirmed_path()?.join(within).canonicalize()?)
            }
        };
        let (stat, real) = match &place {
            Place::Open(file) => (file.metadata()?, None),
            Place::BehindLink(real) => (real.metadata()?, Some(real.as_path())),
        };
        if let Some(refusal) = self.refusal(reader, within, real, &stat, now)? {
            return Ok(Entry::Refused(refusal));
        }
        Ok(match place {
            _ if stat.is_dir() => Entry::Directory,
            _ if !stat.is_file() => Entry::Refused(Refusal::NoRegularFile),
            Place::Open(file) => Entry::File(file, Stamp::of(&stat)),
            Place::BehindLink(real) => Entry::File(open_unchanged(&real, &stat)?, Stamp::of(&stat)),
        })
    }

    /// That of the path `within`. If it has a link, it leads to `real`.
    fn refusal(
        &self,
        reader: Reader,
        within: &Path,
        real: Option<&Path>,
        stat: &Metadata,
        now: SystemTime,
    ) -> io::Result<Option<Refusal>> {
        let is_settings =
            |name: &OsStr| SETTINGS_FILES.iter().any(|it| name.eq_ignore_ascii_case(it));
        let refusal = if self.is_hidden(within) {
            Some(Refusal::DotName)
        } else if real.unwrap_or(within).file_name().is_some_and(is_settings) && !stat.is_dir() {
            Some(Refusal::Settings)
        } else {
            real.map_or(self.refusal, |real| self.files.refusal(&self.path, real))
        };
        let refusal = refusal.filter(|it| reader != Reader::Settings || *it == Refusal::NodeData);
        if refusal.is_some() {
            return Ok(refusal);
        }
        let stamp = Stamp::of(stat);
        let key = self.hasher.hash_one(stamp);
        let public = || self.public.lock();
        if public().contains(&key) {
            return Ok(None);
        }
        reader.access().permit_blocking()?;
        let direct = self.confirmed_path()?.join(within);
        if node_data(real.unwrap_or(&direct))?.is_some() {
            return Ok(Some(Refusal::NodeData));
        }
        // While a data directory is copied, its marker may be the last file to arrive.
        if stat.is_file() && stamp.is_complete_at(now) {
            let mut public = public();
            if public.len() >= PUBLIC_MAX {
                public.clear();
            }
            public.insert(key);
        }
        Ok(None)
    }

    fn is_hidden(&self, within: &Path) -> bool {
        within.iter().any(|name| self.files.is_hidden(name))
    }
}

/// Opens the file that had `stat` at `real`. A directory on the way may have become a link since.
fn open_unchanged(real: &Path, stat: &Metadata) -> io::Result<File> {
    let flags = (OFlags::NONBLOCK | OFlags::NOFOLLOW).bits().cast_signed();
    let file = OpenOptions::new().read(true).custom_flags(flags).open(real)?;
    let opened = fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()));
    if opened.is_ok_and(|it| it != real) || FileId::of(&file.metadata()?) != FileId::of(stat) {
        return Err(io::Error::other("the file has moved"));
    }
    Ok(file)
}
