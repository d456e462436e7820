//! The file with the last position that this node must have applied again before it serves copies
//! under `when_fenced = "stale-if-error"` after a restart (R23): a crash may lose the end of its
//! log. Without the file, it serves none until the mesh has listed the new process.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use model::LogPosition;
use model::position::Watermark;

/// The file, and what it says.
pub(crate) struct Floor {
    path: PathBuf,
    position: Watermark,
}

impl Floor {
    /// Reads the file beside the log in `directory`.
    pub(crate) fn open(directory: &Path) -> Floor {
        let path = directory.join("floor");
        let bytes = fs::read(&path).ok().and_then(|bytes| bytes.try_into().ok());
        let position = LogPosition::from_packed(bytes.map_or(0, u64::from_be_bytes));
        Floor { path, position: Watermark::at(position) }
    }

    /// The last position that was recorded.
    pub(crate) fn get(&self) -> Option<LogPosition> {
        Some(self.position.reached()).filter(|position| *position > LogPosition::ZERO)
    }

    /// Records `position`, and waits for the disk.
    pub(crate) fn raise(&self, position: LogPosition) {
        if let Err(error) = self.write(position) {
            let file = self.path.display();
            tracing::warn!(%error, %file, "stale-if-error will need a quorum after a restart");
            // An older position would allow too much.
            drop(fs::remove_file(&self.path));
        }
        self.position.raise(position);
    }

    /// In place, so that it needs no free space.
    fn write(&self, position: LogPosition) -> io::Result<()> {
        let file = File::options().create(true).truncate(false).write(true).open(&self.path)?;
        file.write_all_at(&position.packed().to_be_bytes(), 0)?;
        file.sync_data()
    }
}
