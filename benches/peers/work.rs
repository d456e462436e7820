//! The kinds of work that are measured.

use crate::servers::Setup::{self, Nginx, NginxCopying, Varnish};

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// One kind of work.
#[derive(Clone, Copy)]
pub(crate) struct Work {
    /// Its name on the command line.
    pub(crate) name: &'static str,
    pub(crate) what: &'static str,
    pub(crate) load: Load,
    pub(crate) body_bytes: usize,
    /// Connections, each with one request at a time.
    pub(crate) viewers: usize,
    pub(crate) ours: Setup,
    /// Who else does the same work.
    pub(crate) others: &'static [Setup],
    pub(crate) figure: Figure,
}

/// What viewers ask for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Load {
    /// So many cached objects, in turn.
    Hits(usize),
    /// Another object each time.
    Misses,
    /// One new object of a slow origin, all at once.
    Crowd,
    /// Objects that the edge does not have, but its regional.
    Relayed,
    /// One cached ESI template with five cached fragments.
    Esi,
}

/// The figure that is reported.
#[derive(Clone, Copy)]
pub(crate) enum Figure {
    /// Processor time, as a multiple of another server's.
    Cost(Setup),
    /// The time within which 99 % are answered, as a multiple of another server's.
    Wait(Setup),
    /// The same in milliseconds.
    Milliseconds,
    /// Microseconds of processor time that each of two hops adds to those of a single node.
    Hop,
    /// Seconds of processor time for a GB.
    Gigabyte,
}

impl Figure {
    /// The server that it compares with.
    pub(crate) fn reference(self) -> Option<Setup> {
        match self {
            Figure::Cost(setup) | Figure::Wait(setup) => Some(setup),
            Figure::Hop => Some(Setup::Node),
            Figure::Milliseconds | Figure::Gigabyte => None,
        }
    }
}

const HIT: Work = Work {
    name: "hit",
    what: "hit of 1 KiB",
    load: Load::Hits(1),
    body_bytes: KIB,
    viewers: 64,
    ours: Setup::Node,
    others: &[],
    figure: Figure::Cost(Nginx),
};

/// Objects that fill a cache quickly.
pub(crate) const LARGE: Work = Work { body_bytes: MIB, viewers: 16, ..HIT };

/// Objects of the work for disks: four times as much as the memory holds.
pub(crate) const ON_DISK: Work = Work {
    name: "disk",
    what: "hit of 64 KiB from disk",
    load: Load::Hits(4_000),
    body_bytes: 64 * KIB,
    viewers: 16,
    ours: Setup::WithDisk,
    others: &[Nginx],
    figure: Figure::Cost(NginxCopying),
};

pub(crate) const MISS: Work = Work { load: Load::Misses, ..HIT };

pub(crate) const WORK: [Work; 7] = [
    Work {
        name: "crowd",
        what: "2,000 viewers of a cold object, 99 %",
        load: Load::Crowd,
        body_bytes: 256 * KIB,
        viewers: 2_000,
        others: &[Nginx, Varnish],
        figure: Figure::Milliseconds,
        ..MISS
    },
    Work {
        name: "esi",
        what: "ESI page of 20 KiB with five fragments",
        load: Load::Esi,
        body_bytes: 20 * KIB,
        figure: Figure::Cost(Varnish),
        ..HIT
    },
    Work {
        name: "hop",
        what: "each hop of a miss of 1 KiB, full caches",
        ours: Setup::Tiers,
        figure: Figure::Hop,
        ..MISS
    },
    Work {
        name: "relay",
        what: "10 MiB from node to node to viewer",
        load: Load::Relayed,
        body_bytes: 10 * MIB,
        viewers: 4,
        ours: Setup::Tiers,
        others: &[],
        figure: Figure::Gigabyte,
    },
    Work {
        name: "busy",
        what: "hits beside misses, logs and purges, 99 %",
        ours: Setup::Busy,
        figure: Figure::Wait(Setup::WithDisk),
        ..HIT
    },
    ON_DISK,
    Work {
        name: "busy-disk",
        what: "hits beside a busy disk, 99 %",
        ours: Setup::BusyDisk,
        viewers: 8,
        others: &[Setup::BusyMemory],
        figure: Figure::Wait(Setup::WithDisk),
        ..HIT
    },
];
