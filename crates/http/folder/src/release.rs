//! The current release of a folder: its open root, and its indexed `_redirects` and `_headers`.
//!
//! A request looks everything up in one release, and then confirms that this is still the current
//! one. If the root or one of the two files is another, the release is replaced as a whole.
//!
//! A deploy in place passes through states in which one of the files is missing or half-written. So
//! the restrictions of earlier releases hold until the file that lacks them is known to be complete.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;

use crate::access::{Access, cached_id};
use crate::files::{Files, SETTINGS_FILES};
use crate::root::Root;
use crate::settings::{Settings, file};
use crate::stamp::{FileId, Stamp, WRITE_PAUSE_MAX, metadata};

/// For how long a folder must stay unchanged before a file that is missing or empty counts as
/// removed on purpose. Until then, it may be the last of a copy.
const MISSING_WAIT: Duration = Duration::from_secs(60);
/// For how long a file must stay unchanged that has come by a rename or a switched link.
const PUT_IN_PLACE_WAIT: Duration = Duration::from_secs(1);
/// Lines that are logged for the requests to one release, each once.
const LOGGED_MAX: usize = 100;

/// What all requests to one folder share.
#[derive(Default)]
pub(crate) struct Releases {
    pub(crate) files: Arc<Files>,
    current: Mutex<Option<Arc<Release>>>,
}

#[derive(Clone)]
pub(crate) struct Release {
    /// What the folder was when this was read.
    version: Version,
    pub(crate) root: Arc<Root>,
    /// `None` if the folder has had no valid ones yet.
    settings: Option<Settings>,
    /// When the first valid ones were read. Older files are of no later release.
    served_since: SystemTime,
    /// Whether a file of `version` is refused. Root and settings are then the last valid ones.
    is_refused: bool,
    /// If that file may have restrictions: the files that have changed after this came with it.
    closed_after: Option<SystemTime>,
    /// Until then, `_headers` may be missing or half-written.
    headers_complete_at: SystemTime,
    /// When each of the [`SETTINGS_FILES`] may end restrictions, unless it changes. For a missing
    /// one, that is when the folder is next searched for changes.
    complete_at: Arc<Mutex<[SystemTime; 2]>>,
    logged: Arc<Mutex<BTreeSet<String>>>,
}

/// What tells one release from another.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Version {
    root: FileId,
    /// Those of the [`SETTINGS_FILES`].
    settings: [Option<Stamp>; 2],
}

impl Releases {
    pub(crate) fn of(files: Files) -> Releases {
        Releases { files: Arc::new(files), current: Mutex::default() }
    }

    /// The release that was current when that was last confirmed.
    pub(crate) fn last(&self, now: SystemTime, access: Access) -> io::Result<Arc<Release>> {
        if access == Access::Cached {
            // The lock is held while a release is read.
            let last = self.current.try_lock().and_then(|it| it.clone());
            return last.filter(|it| !it.is_refused).ok_or(ErrorKind::WouldBlock.into());
        }
        let last = self.current.lock().clone();
        last.map_or_else(|| self.current(now), Ok)
    }

    /// Whether the folder still is `release`.
    pub(crate) fn confirms(
        &self,
        release: &Arc<Release>,
        now: SystemTime,
        access: Access,
    ) -> io::Result<bool> {
        Ok(match access {
            Access::Blocking => Arc::ptr_eq(&self.current(now)?, release),
            Access::Cached => release.is(Version::cached(&self.files, &release.root)?),
        })
    }

    /// The release that the folder is now. Blocks.
    pub(crate) fn current(&self, now: SystemTime) -> io::Result<Arc<Release>> {
        let version = Version::of(&self.files)?;
        let mut current = self.current.lock();
        if let Some(release) = current.as_ref().filter(|it| it.is(version)) {
            return Ok(release.clone());
        }
        // Another request may have read a later version meanwhile.
        let version = Version::of(&self.files)?;
        let release = match current.as_ref() {
            Some(release) if release.is(version) => release.clone(),
            last => Arc::new(Release::read(&self.files, version, last.map(Arc::as_ref), now)?),
        };
        Ok(current.insert(release).clone())
    }

    /// Notices a release that no request has seen, and ends the restrictions of earlier ones. Blocks.
    pub(crate) fn check(&self, now: SystemTime) -> io::Result<()> {
        let release = self.current(now)?;
        let Some(settings) = release.settings.as_ref().filter(|_| !release.is_refused) else {
            return Ok(());
        };
        let mut is_complete = [false; 2];
        for file in (0..2).filter(|it| settings.has_earlier_restrictions(*it)) {
            is_complete[file] = release.is_complete(file, now)?;
        }
        // A search of the folder takes time.
        if is_complete.contains(&true) && self.confirms(&release, now, Access::Blocking)? {
            let settings = Some(settings.without_earlier(is_complete));
            let ended = Release { settings, ..Release::clone(&release) };
            if let Some(current) =
                self.current.lock().as_mut().filter(|it| Arc::ptr_eq(it, &release))
            {
                *current = Arc::new(ended);
            }
        }
        Ok(())
    }
}

impl Release {
    /// `None` if nothing may be served.
    pub(crate) fn settings(&self) -> io::Result<Option<&Settings>> {
        let is_gone = self.is_refused && !self.root.is_in_place()?;
        Ok(self.settings.as_ref().filter(|_| !is_gone))
    }

    /// Whether the file with `stamp` has come with settings that are refused, and may restrict it.
    pub(crate) fn is_of_refused_release(&self, stamp: &Stamp) -> bool {
        self.version.root == self.root.id && self.closed_after.is_some_and(|it| stamp.changed > it)
    }

    /// Whether its responses may lack headers that the rest of a deploy brings, such as `no-store`.
    pub(crate) fn may_lack_headers(&self, now: SystemTime) -> bool {
        now < self.headers_complete_at
    }

    /// Whether the file with `stamp` is one of the settings by another name. They may have passwords.
    pub(crate) fn is_settings(&self, stamp: &Stamp) -> bool {
        stamp.length > 0 && self.version.settings.iter().flatten().any(|it| it.id == stamp.id)
    }

    /// Logs a `problem` of the path `within` the folder.
    pub(crate) fn log_once(&self, within: &str, problem: &str) {
        let line = format!("{}: {problem}", within.trim_start_matches('/'));
        let mut logged = self.logged.lock();
        if logged.len() < LOGGED_MAX && !logged.contains(&line) {
            tracing::warn!("{}/{line}", self.root.path.display());
            logged.insert(line);
        }
    }

    /// Whether it stands for `version`. A root that was renamed must be opened by its new path.
    fn is(&self, version: Version) -> bool {
        self.version == version && (self.is_refused || !self.root.has_moved())
    }

    /// Reads the folder, which was just seen as `version`. If that has changed again, the next
    /// confirmation fails.
    fn read(
        files: &Arc<Files>,
        version: Version,
        last: Option<&Release>,
        now: SystemTime,
    ) -> io::Result<Release> {
        let root = Arc::new(Root::open(files)?);
        let version = Version { root: root.id, ..version };
        version.settings.iter().flatten().for_each(Stamp::wait_for_tick);
        let is_switched = last.is_some_and(|it| it.root.path != root.path);
        let complete_at = version.settings.map(|stamp| match stamp.filter(|it| it.length > 0) {
            None => now + MISSING_WAIT,
            Some(stamp) if is_switched || stamp.is_put_in_place() => now + PUT_IN_PLACE_WAIT,
            Some(_) => now + WRITE_PAUSE_MAX,
        });
        let headers_complete_at = match (version.headers(), last) {
            (Some(stamp), _) => stamp.changed + WRITE_PAUSE_MAX,
            (None, Some(last)) if last.version.headers().is_some() => now + MISSING_WAIT,
            (None, last) => last.map_or(SystemTime::UNIX_EPOCH, |it| it.headers_complete_at),
        };
        let (parsed, refused) = file::read(&root, now)?;
        let release = Release {
            version,
            root,
            settings: None,
            served_since: last.filter(|it| it.settings.is_some()).map_or(now, |it| it.served_since),
            is_refused: refused.is_some(),
            closed_after: None,
            headers_complete_at,
            complete_at: Arc::new(Mutex::new(complete_at)),
            logged: Arc::default(),
        };
        let earlier = last.and_then(|it| it.settings.as_ref());
        let Some(refused) = refused else {
            return Ok(Release { settings: Some(Settings::after(earlier, parsed)), ..release });
        };
        let outcome = earlier.map_or("the folder is not served", |_| "the last release stays");
        tracing::error!("{}/{refused}; {outcome} until then", release.root.path.display());
        let Some((last, settings)) = last.zip(earlier) else { return Ok(release) };
        // A copy may bring the files first, and the restrictions for them later.
        let copied_at = version.changes_since(last.version).min().unwrap_or(now);
        let began_at = last.served_since.clamp(copied_at - MISSING_WAIT, copied_at);
        Ok(Release {
            root: last.root.clone(),
            settings: Some(match version.root == last.root.id {
                true => settings.with_restrictions_of(parsed),
                false => settings.clone(),
            }),
            closed_after: last.closed_after.or(refused.may_restrict.then_some(began_at)),
            ..release
        })
    }

    /// Whether the one of the [`SETTINGS_FILES`] at the index `file` is as its author means it.
    fn is_complete(&self, file: usize, now: SystemTime) -> io::Result<bool> {
        let is_missing = self.version.settings[file].is_none_or(|it| it.length == 0);
        let complete_at = self.complete_at.lock()[file];
        if now < complete_at {
            let until = match is_missing {
                true => "the folder has been unchanged for a minute, or the file has a line",
                false => "it has been unchanged for up to ten seconds",
            };
            let problem = format!("its earlier restrictions hold until {until}");
            self.log_once(SETTINGS_FILES[file], &problem);
            return Ok(false);
        } else if is_missing
            && let Some(changed) = self.root.change_after(now - MISSING_WAIT, now)?
        {
            self.complete_at.lock()[file] = changed + MISSING_WAIT;
            return Ok(false);
        }
        Ok(true)
    }
}

impl Version {
    fn of(files: &Files) -> io::Result<Version> {
        // Without the folder, as during some builds, caches are to serve what they have.
        let root = files.root.metadata()?;
        if !root.is_dir() {
            return Err(ErrorKind::NotADirectory.into());
        }
        let mut settings = [None; 2];
        for (stamp, name) in settings.iter_mut().zip(SETTINGS_FILES) {
            let stat = metadata(&files.root.join(name))?;
            *stamp = stat.filter(|it| !it.is_dir()).as_ref().map(Stamp::of);
        }
        Ok(Version { root: FileId::of(&root), settings })
    }

    /// The same while the folder's path leads to `root`. Fails instead of blocking.
    fn cached(files: &Files, root: &Root) -> io::Result<Version> {
        // These fail first if the root is not local.
        let settings = [root.cached_stamp(0)?, root.cached_stamp(1)?];
        Ok(Version { root: cached_id(&files.root)?, settings })
    }

    fn headers(&self) -> Option<Stamp> {
        let [_, headers] = self.settings;
        headers
    }

    /// When those of its files have changed that the `last` version lacks.
    fn changes_since(self, last: Version) -> impl Iterator<Item = SystemTime> {
        let is_new = move |it: &Stamp| !last.settings.contains(&Some(*it));
        self.settings.into_iter().flatten().filter(is_new).map(|it| it.changed)
    }
}
