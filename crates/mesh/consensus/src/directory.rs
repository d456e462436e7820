//! Durability of the names in a directory.

use std::fs::File;
use std::io;
use std::path::Path;

/// Makes the names in `directory` durable: a new or renamed file is safe only after this.
pub(crate) fn sync_directory(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}
