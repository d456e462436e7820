//! Mutants: meshes with one rule broken on purpose, to test the checkers.
//!
//! A mutant only replaces ports: a peer connection that changes messages, a store that returns
//! wrong values, a log that loses entries. The code of the nodes is the real one. Each mutant names
//! the promise whose checker must detect it, and `seeds.txt` has a seed with which it does.

mod peers;
mod memory;
mod knowledge;
mod leaders;
mod origins;
mod limits;
mod relays;
pub(crate) mod raft;
pub(crate) mod rollouts;
mod dress;
pub(crate) mod management;

use crate::checker::Promise;
use crate::scenario::{Level, Profile};

pub(crate) use dress::Dress;
pub(crate) use knowledge::without_map;
pub(crate) use peers::forget_the_dead;

/// Defines each mutant in one row, so that none can be missing from those that tests run.
macro_rules! mutants {
    ($(
        #[$doc:meta]
        $mutant:ident: $name:literal, $rule:literal, $breaks:ident, $level:ident, $profile:ident;
    )+) => {
        /// One broken rule.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mutant {
            $(#[$doc] $mutant,)+
        }

        impl Mutant {
            /// All mutants.
            pub const ALL: [Mutant; [$($name),+].len()] = [$(Mutant::$mutant),+];

            const fn about(self) -> About {
                match self {
                    $(Mutant::$mutant => About {
                        name: $name,
                        rule: $rule,
                        breaks: Promise::$breaks,
                        level: Level::$level,
                        profile: Profile::$profile,
                    },)+
                }
            }
        }
    };
}

mutants! {
    /// A request to the origin gets a response from before its `as_of` position was read.
    EarlyAnswer: "early-answer", "R1", Fenced, L0, Ordinary;
    /// An answer from a peer is considered as fresh as the asking node's own knowledge.
    Restamp: "restamp", "R2", Earliest, L1, Ordinary;
    /// A request joins any running fetch of its page.
    JoinAny: "join-any", "R4", Fenced, L0, Ordinary;
    /// A leader mints tokens without asking a quorum.
    LeaseRead: "lease-read", "R6", Fenced, L0, Heavy;
    /// Tokens are used before the entries that were sent before them.
    EarlyGrant: "early-grant", "R7", Fenced, L0, Heavy;
    /// Every node counts a token's age from zero.
    YoungToken: "young-token", "R8", Staleness, L0, Heavy;
    /// The clock of leases stops while the machine sleeps.
    StoppedClock: "stopped-clock", "R9", Staleness, L0, Heavy;
    /// A new process continues the lease of the last one, without counting the time between them.
    KeptToken: "kept-token", "R10", Fenced, L0, Comeback;
    /// The leases of a child are forgotten when its connection breaks.
    ForgetTheDead: "forget-the-dead", "R11", Fenced, L0, Heavy;
    /// A parent acknowledges what it has applied itself, whatever its children have applied.
    OwnAck: "own-ack", "R12", Fenced, L0, Heavy;
    /// The `Age` of the origin's responses is ignored.
    Ageless: "ageless", "R13", Fenced, L0, Ordinary;
    /// A purged copy is treated as stale: its old validators are used, and a 304 renews it.
    Revive: "revive", "R14", Fenced, L0, Ordinary;
    /// A snapshot has the log position, but not the invalidation map.
    TornSnapshot: "torn-snapshot", "R15", Monotonic, L0, Heavy;
    /// Copies from the store are considered as fresh as the node's own knowledge.
    StickyStore: "sticky-store", "R5", Monotonic, L1, Ordinary;
    /// A child claims to have applied more than it has.
    Deaf: "deaf", "R12", Fenced, L1, Ordinary;
    /// Unfinished responses are not checked again.
    NoStop: "no-stop", "R21", Stops, L0, Ordinary;
    /// Acknowledgements are not sent to the parent.
    Mute: "mute", "R24", Waiting, L0, Calm;
    /// Every log entry empties the cache.
    SweepAll: "sweep-all", "R16", Isolation, L1, Calm;
    /// The site with the most purge records is flushed in place of the one that purges.
    FlushLargest: "flush-largest", "R30", Isolation, L1, Sites;
    /// Every node has different rings.
    ShuffledRings: "shuffled-rings", "", OneFetch, L1, Calm;
    /// The store keeps nothing.
    ForgetfulStore: "forgetful-store", "", OneFetch, L1, Calm;
    /// A body that broke off between peers seems to be complete.
    CleanCut: "clean-cut", "", Whole, L1, Heavy;
    /// An unreachable peer is reported as an unreachable origin.
    BlameOrigin: "blame-origin", "", Alive, L1, Heavy;
    /// A disk loses what the Raft group has written since its process started.
    Amnesia: "amnesia", "", Receipts, L1, Heavy;
    /// The disk stores every entry twice.
    Stutter: "stutter", "", Receipts, L1, Heavy;
    /// A child never requests a lease again after a connection to a parent broke.
    Sulk: "sulk", "R24", Heals, L0, Heavy;
    /// After a forced recovery, the mesh stays in the same epoch.
    SameEpoch: "same-epoch", "R17", Fenced, L0, Recovery;
    /// A process serves copies validated for others before the log lists it.
    Unlisted: "unlisted", "R25", Fenced, L0, Restarts;
    /// The goodbye of a process removes whichever process of the node is listed.
    StrikeAny: "strike-any", "R25", Fenced, L0, Restarts;
    /// An answer from a peer counts as validated when it arrives.
    YoungProof: "young-proof", "R25", Fenced, L0, Restarts;
    /// A copy that was validated once counts as validated forever.
    EverProven: "ever-proven", "R25", Fenced, L0, Heavy;
    /// A new leader assumes that it knows all leases granted under its predecessor.
    BoldLeader: "bold-leader", "R25", Fenced, L0, Restarts;
    /// An edge works on an order after its claim has expired.
    Stubborn: "stubborn", "", Claims, L0, Orders;
    /// A request that fails at an origin is sent three times more.
    Insistent: "insistent", "", Extra, L0, Outages;
    /// What is meant for the second origin of a group goes to the first one.
    OneOrigin: "one-origin", "", Alive, L0, Outages;
    /// Every request to an origin is sent twice at once.
    Twofold: "twofold", "", Limit, L0, Outages;
    /// A node goes on with the public keys that it had at its start.
    OldKeys: "old-keys", "", Revoked, L0, Keys;
    /// One record in eight is lost, and nobody counts it.
    LostRecords: "lost-records", "", Recorded, L0, Calm;
    /// An edge serves copies although its viewers' changes of them are not in the log yet.
    NoPending: "no-pending", "R26", OwnWrites, L1, Writes;
    /// A request that has waited in vain for such a change goes on as if it were applied.
    TimeoutApplied: "timeout-applied", "R26", OwnWrites, L1, Writes;
    /// A write whose relay has not answered is sent again, the direct way.
    SecondWay: "second-way", "", WriteOnce, L1, Writes;
    /// A relayed request gets the head of the response before it.
    CrossedResponses: "crossed-responses", "", Private, L1, Writes;
    /// A node that has lost its log continues under its instance.
    KeptInstance: "kept-instance", "R29", Fenced, L1, Damage;
    /// Raft messages go to whichever instance has the name.
    RaftByName: "raft-by-name", "R29", Identity, L1, Damage;
    /// Nodes are only ever dialled at their address in the roster.
    RosterAddress: "roster-address", "", Roster, L1, Addresses;
    /// A node authenticates tokens against its replica although it has no lease.
    UnleasedAuth: "unleased-auth", "", Tokens, L0, Management;
    /// A command does not name the token that it was sent with.
    TokenlessActor: "tokenless-actor", "", Tokens, L0, Management;
    /// Only the node that receives a write checks its condition.
    LocalCondition: "local-condition", "", Conditions, L0, Management;
    /// A node does not tell the next tier which version of a distribution a request has.
    Versionless: "versionless", "", OneVersion, L0, Rollouts;
    /// A copy is only checked against the purges of the URL after a rewrite.
    OverwrittenUrl: "overwritten-url", "R16", Fenced, L0, Rollouts;
    /// The owner of a rate limit's key tells no edge that it is refused.
    LostRefusals: "lost-refusals", "", RateLimit, L0, Limits;
    /// An edge reports each request to that owner twice.
    DoubleCounts: "double-counts", "", RateLimit, L0, Limits;
    /// With `stale-if-error`, a node serves by a log that a crash has left behind its promises.
    NoFloor: "no-floor", "R23", StaleIfError, L0, StaleIfError;
    /// A cache takes every copy for a versioned file.
    AllVersioned: "all-versioned", "R31", Versioned, L0, Deploys;
    /// A file that the origin has lost counts as just fetched, whatever was purged since.
    KeptAnew: "kept-anew", "R31", Versioned, L0, Deploys;
    /// A derived object does not get the position of its inputs.
    YoungDerived: "young-derived", "R3", Derived, L0, Deploys;
    /// A derived object only gets the URL of its first input.
    FirstInput: "first-input", "R3", Derived, L0, Deploys;
    /// A copy that moves to another node gets the position that its sender has applied.
    MovedAnew: "moved-anew", "R33", Earliest, L0, Moves;
    /// Every pre-vote counts as granted.
    NoPreVote: "no-pre-vote", "", StableLeader, L1, Distance;
    /// A voter stops being a candidate before its demotion is committed.
    EarlyDemotion: "early-demotion", "", Heals, L1, HandOvers;
    /// A node takes for granted that the voters have its secrets.
    UnsentSecrets: "unsent-secrets", "", Secrets, L1, HandOvers;
    /// A node applies a change of the configuration before its disk has it.
    NoSync: "no-sync", "R32", Durable, L1, HandOvers;
    /// A new process serves nothing before it has heard of a quorum.
    NeedsQuorum: "needs-quorum", "R32", Alive, L1, HandOvers;
    /// A node can go as soon as it is drained.
    KeptVote: "kept-vote", "", Quorum, L1, Replacements;
    /// A node takes the log only from the parents in its roster, and from its seed.
    OnlyParents: "only-parents", "", Heals, L1, Replacements;
    /// No voter calls an election when its leader has fallen silent.
    KeptLeader: "kept-leader", "", Hangs, L1, Hangs;
}

/// The description of a mutant.
struct About {
    name: &'static str,
    /// The rule of the purge protocol that it breaks, if it is one of those.
    rule: &'static str,
    breaks: Promise,
    level: Level,
    profile: Profile,
}

impl Mutant {
    /// The mutant's name.
    pub const fn as_str(self) -> &'static str {
        self.about().name
    }

    /// The rule of the purge protocol that it breaks; empty if it is none of them.
    pub const fn rule(self) -> &'static str {
        self.about().rule
    }

    /// The promise that it breaks.
    pub const fn breaks(self) -> Promise {
        self.about().breaks
    }

    /// The level at which it is run.
    pub const fn level(self) -> Level {
        self.about().level
    }

    /// The profile with which it is run.
    pub const fn profile(self) -> Profile {
        self.about().profile
    }
}
