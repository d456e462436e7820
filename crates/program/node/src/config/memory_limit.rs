//! The memory limit of this process: that of its container or service, from cgroup v1 or v2.

use std::fs;
use std::path::{Path, PathBuf};

/// Version 1 writes "no limit" as a number near 2^63.
const UNLIMITED_BYTES_MIN: u64 = 1 << 62;

/// The lowest limit of a cgroup and of those around it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MemoryLimit {
    pub(super) bytes: u64,
    /// The file that states it.
    pub(super) file: PathBuf,
}

impl MemoryLimit {
    /// The limit of this process. `None` if it has none, or cannot read it.
    pub(super) fn of_process() -> Option<MemoryLimit> {
        let read = |file| fs::read(file).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let (cgroups, mounts) =
            (read("/proc/self/cgroup").ok()?, read("/proc/self/mountinfo").ok()?);
        MemoryLimit::find(&cgroups, &mounts, |file| fs::read_to_string(file).ok())
    }

    /// `cgroups` and `mounts` are as in cgroups(7) and `proc_pid_mountinfo(5)`.
    fn find(
        cgroups: &str,
        mounts: &str,
        read: impl Fn(&Path) -> Option<String>,
    ) -> Option<MemoryLimit> {
        let files = mounts.lines().filter_map(Mount::parse).flat_map(|mount| mount.files(cgroups));
        let limits = files.filter_map(|file| {
            let text = read(&file)?;
            let stated =
                text.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit"));
            Some(MemoryLimit { bytes: stated.unwrap_or(&text).trim().parse().ok()?, file })
        });
        limits.filter(|limit| limit.bytes < UNLIMITED_BYTES_MIN).min()
    }
}

/// Bytes of the machine's RAM.
pub(super) fn of_machine() -> Option<u64> {
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    Some(total.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}

/// A mounted cgroup hierarchy that may limit memory.
struct Mount<'a> {
    /// The cgroup that appears at `point`.
    root: &'a str,
    point: &'a Path,
    is_v2: bool,
}

impl<'a> Mount<'a> {
    fn parse(line: &'a str) -> Option<Mount<'a>> {
        let (mount, file_system) = line.split_once(" - ")?;
        let (mut mount, mut file_system) = (mount.split(' '), file_system.split(' '));
        let (root, point) = (mount.nth(3)?, Path::new(mount.next()?));
        match (file_system.next()?, file_system.nth(1)?) {
            ("cgroup2", _) => Some(Mount { root, point, is_v2: true }),
            ("cgroup", options) if has_memory(options) => Some(Mount { root, point, is_v2: false }),
            _ => None,
        }
    }

    /// The files with the limits of the process's cgroup, and of its ancestors in this mount.
    fn files(&self, cgroups: &str) -> Vec<PathBuf> {
        let own = cgroups.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            let matches = if self.is_v2 { controllers.is_empty() } else { has_memory(controllers) };
            // Of these two files, only mountinfo escapes the backslashes in systemd's unit names.
            Path::new(path).strip_prefix(self.root.replace(r"\134", r"\")).ok().filter(|_| matches)
        });
        let Some(own) = own else { return Vec::new() };
        let names: &[&str] =
            if self.is_v2 { &["memory.max", "memory.high"] } else { &["memory.limit_in_bytes"] };
        let limits = own
            .ancestors()
            .flat_map(|cgroup| names.iter().map(move |name| self.point.join(cgroup).join(name)));
        // Version 1 also tells the limits of ancestors that a container cannot see.
        limits.chain((!self.is_v2).then(|| self.point.join(own).join("memory.stat"))).collect()
    }
}

fn has_memory(controllers: &str) -> bool {
    controllers.split(',').any(|controller| controller == "memory")
}

#[cfg(test)]
mod tests {
    use super::*;

    const V2: &str = "30 24 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";
    const V1: &str = "37 36 0:33 / /cg/cpu rw - cgroup cgroup rw,cpu\n\
                      40 36 0:36 / /cg/memory rw - cgroup cgroup rw,memory\n\
                      46 36 0:42 / /cg/unified rw - cgroup2 cgroup2 rw";
    const V1_UNLIMITED: &str = "9223372036854771712\n";

    fn limit(cgroups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let read = |wanted: &Path| {
            files.iter().find(|(file, _)| Path::new(file) == wanted).map(|(_, text)| (*text).into())
        };
        MemoryLimit::find(cgroups, mounts, read).map(|limit| limit.bytes)
    }

    #[test]
    fn v2_takes_the_lowest_limit_of_all_ancestors() {
        let files = [
            ("/cg/a/b/c/memory.max", "max\n"),
            ("/cg/a/b/memory.max", "300\n"),
            ("/cg/a/memory.max", "200\n"),
            ("/cg/other/memory.max", "100\n"),
        ];
        assert_eq!(limit("0::/a/b/c\n", V2, &files), Some(200));
        assert_eq!(limit("0::/\n", V2, &[("/cg/memory.max", "64\n")]), Some(64));
        let files = [("/cg/memory.max", "64\n"), ("/cg/memory.high", "32\n")];
        assert_eq!(limit("0::/\n", V2, &files), Some(32));
    }

    #[test]
    fn v1_reads_the_memory_hierarchy() {
        let files = [
            ("/cg/memory/a/b/memory.limit_in_bytes", V1_UNLIMITED),
            ("/cg/memory/a/memory.limit_in_bytes", "200\n"),
            ("/cg/memory/other/memory.limit_in_bytes", "100\n"),
        ];
        assert_eq!(limit("5:cpu:/other\n4:memory:/a/b\n0::/\n", V1, &files), Some(200));
    }

    #[test]
    fn v1_container_sees_its_own_cgroup_and_the_limit_of_its_pod() {
        let mounts = r"40 36 0:36 /pod/a\134x2db /cg/memory ro - cgroup cgroup rw,memory";
        let files = [
            ("/cg/memory/memory.limit_in_bytes", "300\n"),
            ("/cg/memory/memory.stat", "cache 1\nhierarchical_memory_limit 200\ntotal_rss 2\n"),
        ];
        assert_eq!(limit(r"4:memory:/pod/a\x2db", mounts, &files[..1]), Some(300));
        assert_eq!(limit(r"4:memory:/pod/a\x2db", mounts, &files), Some(200));
        assert_eq!(limit("4:memory:/elsewhere", mounts, &files), None);
    }

    #[test]
    fn unlimited_or_unreadable_is_no_limit() {
        assert_eq!(limit("0::/\n", V2, &[("/cg/memory.max", "max\n")]), None);
        let files = [("/cg/memory/memory.limit_in_bytes", V1_UNLIMITED)];
        assert_eq!(limit("4:memory:/\n", V1, &files), None);
        assert_eq!(limit("0::/a\n", V2, &[]), None);
        assert_eq!(limit("nonsense", "nonsense", &[]), None);
    }
}
