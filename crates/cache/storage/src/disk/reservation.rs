//! Reserves the space of a cache's file, as each file system needs it.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;

use parking_lot::Mutex;
use rustix::fs::{
    FallocateFlags, IFlags, fallocate, fstatfs, fstatvfs, ioctl_getflags, ioctl_setflags,
};
use rustix::io::{Errno, retry_on_intr};

const GIB: u64 = 1 << 30;
/// Bytes that a cache leaves free for the node's log and keys.
const LEFT_FREE_BYTES: u64 = 128 << 20;
/// Bytes that one call reserves. XFS and ZFS want that many free, even if the file has them already.
const STEP_BYTES: u64 = LEFT_FREE_BYTES / 2;
/// The unit of `st_blocks`.
const SECTOR_BYTES: u64 = 512;

/// Magic numbers of statfs(2).
const BTRFS: u32 = 0x9123_683e;
const ZFS: u32 = 0x2fc1_2fc1;
const F2FS: u32 = 0xf2f5_2010;
const BCACHEFS: u32 = 0xca45_1a4e;

/// Two disks of a node may be on one volume, and must not count on the same free space.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Gives `file` so many `bytes`. If they do not fit, it takes no more space than before.
pub(super) fn reserve(file: &File, bytes: u64) -> io::Result<()> {
    let _turn = ONE_AT_A_TIME.lock();
    let length = file.metadata()?.len();
    if length > bytes {
        file.set_len(bytes)?;
    }
    if length == 0 && magic(file) == Some(BTRFS) {
        // Otherwise only the first write uses the reserved blocks. It only works on an empty file.
        _ = ioctl_getflags(file).and_then(|flags| ioctl_setflags(file, flags | IFlags::NOCOW));
    }
    let allocated = file.metadata()?.blocks() * SECTOR_BYTES;
    if length >= bytes && allocated >= bytes {
        return Ok(());
    }
    let [available, advisable] = free_bytes(file)?
        .map(|free| free.saturating_add(allocated).saturating_sub(LEFT_FREE_BYTES));
    if bytes > available {
        // Earlier releases kept the blocks of a failed attempt, and so filled the volume.
        if allocated > available {
            file.set_len(available.min(length))?;
        }
        return Err(too_large(bytes, advisable));
    }
    let reserved = (0..bytes).step_by(STEP_BYTES as usize).try_for_each(|at| {
        retry_on_intr(|| fallocate(file, FallocateFlags::empty(), at, STEP_BYTES.min(bytes - at)))
    });
    match reserved {
        Ok(()) => Ok(()),
        // This file system cannot reserve space.
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => file.set_len(bytes),
        Err(error) => {
            let reached = file.metadata()?.blocks() * SECTOR_BYTES;
            file.set_len(length.min(bytes))?;
            Err(match error {
                Errno::NOSPC | Errno::DQUOT | Errno::FBIG => {
                    too_large(bytes, reached.saturating_sub(LEFT_FREE_BYTES))
                }
                error => error.into(),
            })
        }
    }
}

/// Whether writes to `file` go to new blocks, so that the old bytes stay on the device.
pub(super) fn is_copy_on_write(file: &File) -> bool {
    match magic(file) {
        Some(BTRFS) => !ioctl_getflags(file).is_ok_and(|flags| flags.contains(IFlags::NOCOW)),
        Some(ZFS | F2FS | BCACHEFS) => true,
        Some(_) | None => false,
    }
}

fn magic(file: &File) -> Option<u32> {
    Some(fstatfs(file).ok()?.f_type as u32)
}

/// Free bytes for this process, and for every user.
fn free_bytes(file: &File) -> io::Result<[u64; 2]> {
    let volume = fstatvfs(file)?;
    // On btrfs, the difference is not for root either.
    let is_privileged = rustix::process::geteuid().is_root() && magic(file) != Some(BTRFS);
    let blocks = if is_privileged { volume.f_bfree } else { volume.f_bavail };
    // Some file systems state no size.
    let bytes = |blocks: u64| {
        if volume.f_blocks == 0 { u64::MAX } else { blocks.saturating_mul(volume.f_frsize) }
    };
    Ok([blocks, volume.f_bavail].map(bytes))
}

fn too_large(bytes: u64, available: u64) -> io::Error {
    let advice = match (available / GIB, available * 10 / GIB) {
        (0, 0) => "remove this disk from the node's file".to_owned(),
        (0, tenths) => format!("set --disk-gib or size_gib to {}", tenths as f64 / 10.0),
        (gib, _) => format!("set --disk-gib or size_gib to {gib}"),
    };
    let gib = (bytes as f64 * 100.0 / GIB as f64).round() / 100.0;
    let message = format!("{gib} GiB do not fit on its volume: free some space, or {advice}");
    io::Error::new(io::ErrorKind::StorageFull, message)
}
