//! The kinds of work that are measured, and what each may cost.

use crate::servers::Setup::{self, Epoll, Hyper, Nginx, NginxCopying, TrafficServer, Varnish};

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
    /// The figure that we aim at, and the one that must not be exceeded.
    pub(crate) budget: (f64, f64),
}

/// What viewers ask for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Load {
    /// So many cached objects, in turn.
    Hits(usize),
    /// Another object each time.
    Misses,
    /// One cached object, over TLS 1.3 and HTTP/2.
    Http2,
    /// One new object of a slow origin, all at once.
    Crowd,
    /// Objects that the edge does not have, but its regional.
    Relayed,
    /// One cached ESI template with five cached fragments.
    Esi,
}

/// The figure that the budget is about.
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

const CACHES: &[Setup] = &[Nginx, Varnish, TrafficServer];

const HIT: Work = Work {
    name: "hit",
    what: "hit of 1 KiB",
    load: Load::Hits(1),
    body_bytes: KIB,
    viewers: 64,
    ours: Setup::Node,
    others: &[Nginx, Varnish, TrafficServer, Hyper, Epoll],
    figure: Figure::Cost(Nginx),
    budget: (0.70, 0.85),
};

pub(crate) const LARGE: Work = Work {
    name: "large",
    what: "hit of 1 MiB",
    body_bytes: MIB,
    viewers: 16,
    figure: Figure::Cost(TrafficServer),
    budget: (1.0, 1.1),
    ..HIT
};

/// Objects of the work for disks: four times as much as the memory holds.
pub(crate) const ON_DISK: Work = Work {
    name: "disk",
    what: "hit of 64 KiB from disk",
    load: Load::Hits(4_000),
    body_bytes: 64 * KIB,
    viewers: 16,
    ours: Setup::WithDisk,
    others: &[Nginx, TrafficServer],
    figure: Figure::Cost(NginxCopying),
    budget: (1.2, 1.2),
};

pub(crate) const MISS: Work = Work {
    name: "miss",
    what: "miss of 1 KiB, stored",
    load: Load::Misses,
    others: CACHES,
    budget: (0.60, 0.75),
    ..HIT
};

pub(crate) const WORK: [Work; 15] = [
    HIT,
    Work {
        name: "many",
        what: "hits over 10,000 objects of 4 KiB",
        load: Load::Hits(10_000),
        body_bytes: 4 * KIB,
        budget: (0.65, 0.80),
        ..HIT
    },
    LARGE,
    Work {
        name: "huge",
        what: "hit of 10 MiB",
        body_bytes: 10 * MIB,
        viewers: 8,
        figure: Figure::Cost(Varnish),
        budget: (1.0, 1.2),
        ..HIT
    },
    MISS,
    Work { name: "single", what: "one request at a time", viewers: 1, budget: (0.80, 0.95), ..HIT },
    Work {
        name: "crowd",
        what: "2,000 viewers of a cold object, 99 %",
        load: Load::Crowd,
        body_bytes: 256 * KIB,
        viewers: 2_000,
        figure: Figure::Milliseconds,
        budget: (650.0, 750.0),
        ..MISS
    },
    Work {
        name: "http2",
        what: "hit of 1 KiB over TLS and HTTP/2",
        load: Load::Http2,
        others: &[Hyper],
        budget: (0.85, 1.0),
        ..HIT
    },
    Work {
        name: "esi",
        what: "ESI page of 20 KiB with five fragments",
        load: Load::Esi,
        body_bytes: 20 * KIB,
        others: &[],
        figure: Figure::Cost(Varnish),
        budget: (1.0, 1.0),
        ..HIT
    },
    Work {
        name: "hop",
        what: "each hop of a miss of 1 KiB, full caches",
        ours: Setup::Tiers,
        others: &[],
        figure: Figure::Hop,
        budget: (45.0, 60.0),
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
        budget: (2.0, 3.0),
    },
    Work {
        name: "busy",
        what: "hits beside misses, logs and purges, 99 %",
        ours: Setup::Busy,
        others: &[],
        figure: Figure::Wait(Setup::WithDisk),
        budget: (1.5, 2.0),
        ..HIT
    },
    Work {
        name: "workers",
        what: "hit of 1 KiB with two workers",
        others: &[],
        figure: Figure::Cost(Setup::OneWorker),
        budget: (1.05, 1.1),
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
        budget: (1.2, 1.2),
        ..HIT
    },
];
