//! Lets one user pass through a directory, without listing it (`acl(5)`).
//!
//! `setfacl` is not installed everywhere, so this writes the kernel's attribute.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{XattrFlags, getxattr, setxattr};
use rustix::io::Errno;

const ATTRIBUTE: &str = "system.posix_acl_access";
const VERSION: [u8; 4] = 2_u32.to_le_bytes();
const BYTES_MAX: usize = 64 * 1024;
const OWNER: u16 = 0x01;
const USER: u16 = 0x02;
const OWNING_GROUP: u16 = 0x04;
const GROUP: u16 = 0x08;
const MASK: u16 = 0x10;
const OTHERS: u16 = 0x20;
const NO_ID: u32 = u32::MAX;
const SEARCH: u16 = 1;

/// In the order that the kernel demands.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    tag: u16,
    id: u32,
    rights: u16,
}

/// Gives `user` the right to search `directory`, or removes its entry.
pub(super) fn set_search(directory: &Path, user: u32, is_allowed: bool) -> io::Result<()> {
    let mut entries = read(directory)?;
    entries.retain(|it| (it.tag, it.id) != (USER, user));
    entries.extend(is_allowed.then_some(Entry { tag: USER, id: user, rights: SEARCH }));
    let mask = entries.iter().find(|it| [MASK].contains(&it.tag));
    let mask = mask.or(entries.iter().find(|it| it.tag == OWNING_GROUP)).map_or(0, |it| it.rights);
    entries.retain(|it| it.tag != MASK);
    // Without named entries and a mask, the kernel keeps only the mode.
    if entries.iter().any(|it| [USER, GROUP].contains(&it.tag)) {
        entries.push(Entry { tag: MASK, id: NO_ID, rights: mask | u16::from(is_allowed) });
    }
    entries.sort();
    let mut value = VERSION.to_vec();
    for Entry { tag, id, rights } in entries {
        value.extend([&tag.to_le_bytes()[..], &rights.to_le_bytes(), &id.to_le_bytes()].concat());
    }
    Ok(setxattr(directory, ATTRIBUTE, &value, XattrFlags::empty())?)
}

fn read(directory: &Path) -> io::Result<Vec<Entry>> {
    let mut value = vec![0; BYTES_MAX];
    match getxattr(directory, ATTRIBUTE, &mut value[..]) {
        Ok(length) => value.truncate(length),
        Err(Errno::NODATA) => {
            let mode = directory.metadata()?.mode() as u16;
            let entry = |(tag, shift)| Entry { tag, id: NO_ID, rights: (mode >> shift) & 7_u16 };
            return Ok([(OWNER, 6_u16), (OWNING_GROUP, 3), (OTHERS, 0)].map(entry).into());
        }
        Err(error) => return Err(error.into()),
    }
    let (entries, _) = value.get(VERSION.len()..).unwrap_or_default().as_chunks::<8>();
    let entry = |[t0, t1, r0, r1, id @ ..]: [u8; 8]| Entry {
        tag: u16::from_le_bytes([t0, t1]),
        id: u32::from_le_bytes(id),
        rights: u16::from_le_bytes([r0, r1]),
    };
    Ok(entries.iter().copied().map(entry).collect())
}
