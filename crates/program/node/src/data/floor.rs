//! A file with a position that this node must have applied again after a restart, since the end of
//! its log may be lost. It is written in place, so that it needs no free space.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use model::LogPosition;
use model::position::Watermark;

/// The file, and what it says.
pub(crate) struct Floor {
    path: PathBuf,
    position: Watermark,
}

impl Floor {
    /// Reads the file at `path`.
    pub(crate) fn open(path: PathBuf) -> Floor {
        let bytes = fs::read(&path).ok().and_then(|bytes| bytes.try_into().ok());
        let position = LogPosition::from_packed(bytes.map_or(0, u64::from_be_bytes));
        Floor { path, position: Watermark::at(position) }
    }

    /// The same, and creates it while the disk has space.
    pub(crate) fn reserve(path: PathBuf) -> Floor {
        let floor = Floor::open(path);
        if !floor.path.exists() {
            floor.raise(LogPosition::ZERO);
        }
        floor
    }

    /// The last position that was recorded.
    pub(crate) fn get(&self) -> Option<LogPosition> {
        Some(self.position.reached()).filter(|position| *position > LogPosition::ZERO)
    }

    /// Records `position`, and waits for the disk.
    pub(crate) fn raise(&self, position: LogPosition) {
        if let Err(error) = self.write(position) {
            let file = self.path.display();
            tracing::warn!(%error, %file, "cannot record how far this node has applied the log");
            // An older position would allow too much.
            drop(fs::remove_file(&self.path));
        }
        self.position.raise(position);
    }

    fn write(&self, position: LogPosition) -> io::Result<()> {
        let file = File::options().create(true).truncate(false).write(true).open(&self.path)?;
        file.write_all_at(&position.packed().to_be_bytes(), 0)?;
        file.sync_data()
    }
}
