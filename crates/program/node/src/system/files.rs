//! The limit of open files: every connection needs one, and the system limits them for each
//! process.
//!
//! The limit is raised as far as possible. If that is not enough for the configured connections,
//! viewers get fewer, so that there are always files left for probes, purges, peers and origins.

use model::limits::FILES_RESERVED;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Returns `wanted`, with no more connections than there are files for.
pub(crate) fn fit(wanted: gateway::Limits) -> gateway::Limits {
    let files = raise();
    let connections = connections(files, wanted.connections);
    if connections < wanted.connections {
        tracing::warn!(
            files,
            connections,
            wanted = wanted.connections,
            "too few open files are allowed for http.connections_max, so viewers get fewer \
             connections: raise LimitNOFILE of the service, or ulimit -Hn"
        );
    }
    gateway::Limits { connections, ..wanted }
}

/// The number of WebSockets that viewers may have open: each needs a connection to its origin too.
/// Half of the `connections` are left to viewers without one, and half of the files to others.
pub(crate) fn websockets(connections: usize) -> usize {
    websockets_within(limit(), connections)
}

fn websockets_within(files: usize, wanted: usize) -> usize {
    let connections = connections(files, wanted);
    (connections / 2).min((files - connections.min(files)) / 2).max(1)
}

/// Raises the limit, and returns it.
fn raise() -> usize {
    let maximum = getrlimit(Resource::Nofile).maximum;
    // If this fails, the old limit stays.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    limit()
}

fn limit() -> usize {
    let files = getrlimit(Resource::Nofile).current;
    files.and_then(|files| usize::try_from(files).ok()).unwrap_or(usize::MAX)
}

fn connections(files: usize, wanted: usize) -> usize {
    wanted.min(files - FILES_RESERVED.min(files / 2)).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn websockets_leave_room_for_other_viewers_and_files_for_others() {
        for (files, wanted, expect) in [
            (usize::MAX, 10_000, 5_000),
            (12_048, 10_000, 1_024),
            (1_024, 10_000, 256),
            (0, 100, 1),
        ] {
            assert_eq!(websockets_within(files, wanted), expect, "{files} {wanted}");
        }
    }

    #[test]
    fn viewers_leave_files_for_everybody_else() {
        for (files, wanted, expect) in [
            (usize::MAX, 10_000, 10_000),
            (12_048, 10_000, 10_000),
            (12_047, 10_000, 9_999),
            (1_024, 10_000, 512),
            (1_024, 100, 100),
            (0, 100, 1),
        ] {
            assert_eq!(connections(files, wanted), expect, "{files} {wanted}");
        }
    }
}
