//! The directory with the files of access logs. A file that is complete is compressed, and when all
//! together are too large, the oldest ones are deleted.
//!
//! Other files may be in the directory, too: only those with names like ours are touched.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use flate2::Compression;
use flate2::write::GzEncoder;
use model::date::utc;

/// Levels of directories below it that prefixes can make.
const DEPTH_MAX: usize = 16;
const WRITTEN: &str = "log";
const PACKED: &str = "gz";

/// Where files are, and how large they may be together.
#[derive(Clone, Debug)]
pub struct Directory {
    /// The directory.
    pub path: PathBuf,
    /// Bytes of all files in it that are ours.
    pub bytes_max: u64,
}

struct Found {
    path: PathBuf,
    changed: SystemTime,
    bytes: u64,
}

impl Directory {
    /// The file of a log that begins with a line about a request that ended then. It has
    /// CloudFront's name, except for its ending.
    pub(crate) fn file(&self, (prefix, distribution): (&str, &str), ended: Duration) -> PathBuf {
        let (date, hour) = (utc(ended).date(), utc(ended).hour());
        let unique = ended.subsec_nanos();
        self.path.join(format!("{prefix}{distribution}.{date}-{hour:02}.{unique:08x}.{WRITTEN}"))
    }

    /// Compresses a complete file.
    pub(crate) fn pack(&self, written: &Path) -> io::Result<()> {
        let mut source = File::open(written)?;
        text::replace(&written.with_extension(PACKED), crate::sheet::MODE, &mut |target| {
            let mut encoder = GzEncoder::new(BufWriter::new(target), Compression::fast());
            io::copy(&mut source, &mut encoder)?;
            encoder.finish()?.flush()
        })?;
        fs::remove_file(written)
    }

    /// Files that an earlier process was writing.
    pub(crate) fn unpacked(&self) -> Vec<PathBuf> {
        let found = self.find().into_iter().map(|found| found.path);
        found.filter(|path| path.extension().is_some_and(|ending| ending == WRITTEN)).collect()
    }

    /// Deletes the oldest files until the others are small enough together. Returns how many.
    pub(crate) fn make_room(&self) -> usize {
        let mut found = self.find();
        found.sort_by_key(|file| file.changed);
        let mut bytes: u64 = found.iter().map(|file| file.bytes).sum();
        let mut deleted = 0;
        for file in found {
            if bytes <= self.bytes_max {
                break;
            }
            if fs::remove_file(&file.path).is_ok() {
                deleted += 1;
            }
            bytes -= file.bytes;
        }
        deleted
    }

    fn find(&self) -> Vec<Found> {
        let (mut found, mut left) = (Vec::new(), vec![(self.path.clone(), DEPTH_MAX)]);
        while let Some((directory, depth)) = left.pop() {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let (Ok(about), path) = (entry.metadata(), entry.path()) else { continue };
                if about.is_dir() && depth > 0 {
                    left.push((path, depth - 1));
                } else if about.is_file() && is_access_log(&path) {
                    let changed = about.modified().unwrap_or(SystemTime::UNIX_EPOCH);
                    found.push(Found { path, changed, bytes: about.len() });
                }
            }
        }
        found
    }
}

/// Whether a file is named as we name them: `DISTRIBUTION.2026-12-24-04.0a1b2c3d.gz`.
pub fn is_access_log(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let mut parts = name.rsplit('.');
    let (ending, unique, hour) = (parts.next(), parts.next(), parts.next());
    let is_hour = |hour: &str| {
        hour.len() == 13 && hour.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-')
    };
    ending.is_some_and(|ending| [WRITTEN, PACKED, "part"].contains(&ending))
        && unique.is_some_and(|unique| unique.len() == 8)
        && hour.is_some_and(is_hour)
        && parts.next().is_some()
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use flate2::read::GzDecoder;

    use super::*;

    #[test]
    fn files_are_packed_and_the_oldest_deleted_and_no_others() {
        let home = tempfile::tempdir().unwrap();
        let directory = Directory { path: home.path().into(), bytes_max: 100 };
        fs::write(home.path().join("mine.gz"), vec![0; 1_000]).unwrap();
        let hour = |hour: u64| Duration::new(hour * 3_600, 7);
        let path = directory.file(("a/b-", "shop"), hour(1));
        assert!(path.ends_with("a/b-shop.1970-01-01-01.00000007.log"), "{path:?}");
        fs::create_dir(home.path().join("a")).unwrap();
        fs::write(&path, "hello").unwrap();
        assert_eq!(directory.unpacked(), std::slice::from_ref(&path));
        directory.pack(&path).unwrap();
        let packed = path.with_extension("gz");
        let mut text = String::new();
        assert_eq!(std::os::unix::fs::MetadataExt::mode(&packed.metadata().unwrap()) & 0o007, 0);
        GzDecoder::new(File::open(&packed).unwrap()).read_to_string(&mut text).unwrap();
        assert_eq!((text.as_str(), path.exists()), ("hello", false));
        assert_eq!(directory.make_room(), 0);
        let later = directory.file(("", "shop"), hour(2));
        fs::write(&later, [0; 90]).unwrap();
        let old = SystemTime::UNIX_EPOCH;
        File::open(&packed).unwrap().set_modified(old).unwrap();
        assert_eq!(directory.make_room(), 1);
        assert!(later.exists() && !packed.exists() && home.path().join("mine.gz").exists());
    }
}
