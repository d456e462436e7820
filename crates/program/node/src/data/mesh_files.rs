//! The files of which the log has only the digest: the keys of buckets, and the database of
//! countries. They are known by their content, so a damaged one is simply not found.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt;
use manage::Upload;
use model::Moment;
use model::limits::COUNTRIES_BYTES_MAX;
use model::purging::Digest;
use origins::BucketKeys;
use parking_lot::Mutex;
use policy::sigv4::AccessKey;
use tempfile::NamedTempFile;
use wire::files::PART_BYTES;

use crate::data::{THREADS, directory};

const DIRECTORY: &str = "mesh-files";
/// The database that is in use. It stays until its successor is here.
const COUNTRIES: &str = "countries";
/// A longer file is no key.
const KEY_BYTES_MAX: u64 = 1024;
/// How long a file stays that the log does not name, so that a change can be rolled back.
const KEPT_UNUSED: Duration = Duration::from_hours(24);

/// The files that this node has. All calls but `receive` and `has` block.
pub(crate) struct MeshFiles {
    directory: PathBuf,
    held: Mutex<BTreeMap<Digest, Held>>,
    /// Those of them that are keys.
    pub(crate) keys: BucketKeys,
}

struct Held {
    path: PathBuf,
    unused_since: Option<Moment>,
}

/// Where the node in `data_dir` has the mesh's database of countries.
pub(crate) fn countries_path(data_dir: &Path) -> PathBuf {
    data_dir.join(DIRECTORY).join(COUNTRIES)
}

impl MeshFiles {
    pub(crate) fn open(data_dir: &Path) -> io::Result<MeshFiles> {
        let directory = data_dir.join(DIRECTORY);
        let files = MeshFiles { directory, held: Mutex::default(), keys: BucketKeys::default() };
        match fs::read_dir(&files.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            entries => {
                for entry in entries? {
                    let path = entry?.path();
                    files.add(hash(&path)?, path)?;
                }
            }
        }
        Ok(files)
    }

    pub(crate) fn has(&self, digest: Digest) -> bool {
        self.held.lock().contains_key(&digest)
    }

    /// Stores `content`, if `check` accepts the file.
    pub(crate) async fn receive(
        self: &Arc<Self>,
        mut content: Upload,
        check: fn(&Path) -> anyhow::Result<()>,
    ) -> anyhow::Result<Digest> {
        let files = self.clone();
        let mut draft = THREADS.call(move || files.draft()).await??;
        let mut bytes = 0;
        while let Some(part) = content.try_next().await? {
            bytes += part.len();
            let mib = COUNTRIES_BYTES_MAX >> 20;
            anyhow::ensure!(bytes <= COUNTRIES_BYTES_MAX, "too large: the limit is {mib} MiB");
            draft = THREADS.call(move || draft.write_all(&part).map(|()| draft)).await??;
        }
        drop(content);
        let files = self.clone();
        THREADS.call(move || check(draft.path()).and_then(|()| Ok(files.keep(draft)?))).await?
    }

    /// The part of a file that begins at `offset`.
    pub(crate) fn part(&self, digest: Digest, offset: u64) -> Option<Bytes> {
        let path = self.held.lock().get(&digest)?.path.clone();
        let mut file = File::open(path).ok()?;
        file.seek(SeekFrom::Start(offset)).ok()?;
        let mut part = Vec::new();
        file.take(PART_BYTES as u64).read_to_end(&mut part).ok()?;
        Some(part.into())
    }

    /// Puts the database `wanted` into use if it is here, or none. Returns whether that is a change.
    pub(crate) fn use_countries(&self, wanted: Option<Digest>) -> io::Result<bool> {
        let in_use = self.directory.join(COUNTRIES);
        let find = |(digest, it): (&Digest, &Held)| (it.path == in_use).then_some(*digest);
        let present = self.held.lock().iter().find_map(find);
        let next = wanted.and_then(|it| Some(self.held.lock().get(&it)?.path.clone()));
        match (&next, wanted) {
            _ if present == wanted => return Ok(false),
            (None, Some(_)) => return Ok(false),
            (Some(path), _) => fs::rename(path, &in_use)?,
            (None, None) => fs::remove_file(&in_use)?,
        }
        let mut held = self.held.lock();
        held.retain(|digest, _| Some(*digest) != present);
        held.extend(wanted.map(|it| (it, Held { path: in_use, unused_since: None })));
        Ok(true)
    }

    /// Deletes what has not been among the `used` files for a long time.
    pub(crate) fn sweep(&self, used: &BTreeSet<Digest>, now: Moment) {
        let is_due = |digest: &Digest, held: &mut Held| {
            held.unused_since = held.unused_since.or(Some(now)).filter(|_| !used.contains(digest));
            held.unused_since.is_some_and(|since| now.since(since) >= KEPT_UNUSED)
        };
        let due = Vec::from_iter(self.held.lock().extract_if(.., is_due));
        for (digest, held) in due {
            self.keys.lock().remove(&digest);
            // What stays is found again at the next start.
            drop(fs::remove_file(held.path));
        }
    }

    fn draft(&self) -> anyhow::Result<NamedTempFile> {
        directory::create(&self.directory)?;
        Ok(NamedTempFile::new_in(&self.directory)?)
    }

    fn keep(&self, draft: NamedTempFile) -> io::Result<Digest> {
        let digest = hash(draft.path())?;
        if let Some(held) = self.held.lock().get_mut(&digest) {
            held.unused_since = None;
            return Ok(digest);
        }
        let path = self.directory.join(String::from(digest));
        draft.as_file().sync_all()?;
        draft.persist(&path)?;
        File::open(&self.directory)?.sync_all()?;
        self.add(digest, path).map(|()| digest)
    }

    fn add(&self, digest: Digest, path: PathBuf) -> io::Result<()> {
        if path.metadata()?.len() <= KEY_BYTES_MAX
            && let Ok(text) = String::from_utf8(fs::read(&path)?)
            && let Some((id, secret)) = text.split_once(':')
        {
            let key = AccessKey { id: id.into(), secret: secret.into(), session_token: None };
            self.keys.lock().insert(digest, Arc::new(key));
        }
        self.held.lock().insert(digest, Held { path, unused_since: None });
        Ok(())
    }
}

/// [`Digest::of_file`], without holding the content in memory.
fn hash(path: &Path) -> io::Result<Digest> {
    Ok(Digest(blake3::Hasher::new().update_reader(File::open(path)?)?.finalize().into()))
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt, stream};

    use super::*;

    async fn receive(files: &Arc<MeshFiles>, content: &'static str) -> Digest {
        let content = stream::iter([Ok(content.into())]).boxed();
        files.receive(content, |_| Ok(())).await.unwrap()
    }

    #[tokio::test]
    async fn a_key_outlasts_a_restart_but_not_a_day_without_use() {
        let home = tempfile::tempdir().unwrap();
        let files = Arc::new(MeshFiles::open(home.path()).unwrap());
        let [old, new] = [receive(&files, "A:a").await, receive(&files, "B:b:c").await];
        assert_eq!(new, Digest::of_file(b"B:b:c"));
        let files = MeshFiles::open(home.path()).unwrap();
        assert_eq!(files.keys.lock()[&new].secret, "b:c");
        files.sweep(&[new].into(), Moment::START);
        assert!(files.has(old));
        files.sweep(&[new].into(), Moment::START.plus(KEPT_UNUSED));
        assert!(!files.keys.lock().contains_key(&old));
        let files = MeshFiles::open(home.path()).unwrap();
        assert_eq!((files.has(old), files.has(new)), (false, true));
    }

    #[tokio::test]
    async fn the_last_database_stays_until_the_next_one_is_here() {
        let home = tempfile::tempdir().unwrap();
        let in_use = || fs::read_to_string(countries_path(home.path())).ok();
        let files = Arc::new(MeshFiles::open(home.path()).unwrap());
        let first = receive(&files, "first").await;
        assert!(files.use_countries(Some(first)).unwrap());
        let second = Digest::of_file(b"second");
        assert!(!files.use_countries(Some(second)).unwrap());
        assert_eq!(in_use().unwrap(), "first");
        receive(&files, "second").await;
        assert!(files.use_countries(Some(second)).unwrap());
        assert_eq!((files.part(first, 0), files.part(second, 3).unwrap()), (None, "ond".into()));
        fs::write(countries_path(home.path()), "damaged").unwrap();
        let files = MeshFiles::open(home.path()).unwrap();
        assert!(!files.has(second));
        assert!(files.use_countries(None).unwrap() && in_use().is_none());
    }
}
