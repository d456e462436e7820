//! Mutants: meshes with one rule broken on purpose, to test the checkers.
//!
//! A mutant only replaces ports: a peer connection that changes messages, a store that returns
//! wrong values, a log that loses entries. The code of the nodes is the real one. Each mutant names
//! the promise whose checker must detect it within [`SEEDS_MAX`] seeds.

mod peers;
mod memory;
mod knowledge;
mod leaders;
mod origins;
mod limits;
pub(crate) mod raft;
pub(crate) mod rollouts;
mod dress;
pub(crate) mod management;

use crate::checker::Promise;
use crate::scenario::{Level, Profile};

pub(crate) use dress::Dress;
pub(crate) use knowledge::without_map;
pub(crate) use peers::forget_the_dead;

/// The number of seeds within which every mutant must be detected.
pub const SEEDS_MAX: u64 = 60;

/// One broken rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mutant {
    /// A request to the origin gets a response from before its `as_of` position was read.
    EarlyAnswer,
    /// An answer from a peer is considered as fresh as the asking node's own knowledge.
    Restamp,
    /// A request joins any running fetch of its page.
    JoinAny,
    /// A leader mints tokens without asking a quorum.
    LeaseRead,
    /// Tokens are used before the entries that were sent before them.
    EarlyGrant,
    /// Every node counts a token's age from zero.
    YoungToken,
    /// The clock of leases stops while the machine sleeps.
    StoppedClock,
    /// A new process continues the lease of the last one, without counting the time between them.
    KeptToken,
    /// The leases of a child are forgotten when its connection breaks.
    ForgetTheDead,
    /// A parent acknowledges what it has applied itself, whatever its children have applied.
    OwnAck,
    /// The `Age` of the origin's responses is ignored.
    Ageless,
    /// A purged copy is treated as stale: its old validators are used, and a 304 renews it.
    Revive,
    /// A snapshot has the log position, but not the invalidation map.
    TornSnapshot,
    /// Copies from the store are considered as fresh as the node's own knowledge.
    StickyStore,
    /// A child claims to have applied more than it has.
    Deaf,
    /// Unfinished responses are not checked again.
    NoStop,
    /// Acknowledgements are not sent to the parent.
    Mute,
    /// Every log entry empties the cache.
    SweepAll,
    /// The site with the most purge records is flushed in place of the one that purges.
    FlushLargest,
    /// Every node has different rings.
    ShuffledRings,
    /// The store keeps nothing.
    ForgetfulStore,
    /// A body that broke off between peers seems to be complete.
    CleanCut,
    /// An unreachable peer is reported as an unreachable origin.
    BlameOrigin,
    /// A disk loses what the Raft group has written since its process started.
    Amnesia,
    /// The disk stores every entry twice.
    Stutter,
    /// A child never requests a lease again after a connection to a parent broke.
    Sulk,
    /// After a forced recovery, the mesh stays in the same epoch.
    SameEpoch,
    /// A process serves copies validated for others before the log lists it.
    Unlisted,
    /// The goodbye of a process removes whichever process of the node is listed.
    StrikeAny,
    /// An answer from a peer counts as validated when it arrives.
    YoungProof,
    /// A copy that was validated once counts as validated forever.
    EverProven,
    /// A new leader assumes that it knows all leases granted under its predecessor.
    BoldLeader,
    /// An edge works on an order after its claim has expired.
    Stubborn,
    /// A request that fails at an origin is sent three times more.
    Insistent,
    /// What is meant for the second origin of a group goes to the first one.
    OneOrigin,
    /// Every request to an origin is sent twice at once.
    Twofold,
    /// A node goes on with the public keys that it had at its start.
    OldKeys,
    /// One record in eight is lost, and nobody counts it.
    LostRecords,
    /// An edge serves copies although its viewers' changes of them are not in the log yet.
    NoPending,
    /// A request that has waited in vain for such a change goes on as if it were applied.
    TimeoutApplied,
    /// A node that has lost its log continues under its instance.
    KeptInstance,
    /// Raft messages go to whichever instance has the name.
    RaftByName,
    /// Nodes are only ever dialled at their address in the roster.
    RosterAddress,
    /// A node authenticates tokens against its replica although it has no lease.
    UnleasedAuth,
    /// A command does not name the token that it was sent with.
    TokenlessActor,
    /// Only the node that receives a write checks its condition.
    LocalCondition,
    /// A node does not tell the next tier which version of a distribution a request has.
    Versionless,
    /// A copy is only checked against the purges of the URL after a rewrite.
    OverwrittenUrl,
    /// The owner of a rate limit's key tells no edge that it is refused.
    LostRefusals,
    /// An edge reports each request to that owner twice.
    DoubleCounts,
    /// With `stale-if-error`, a node serves by a log that a crash has left behind its promises.
    NoFloor,
    /// A cache takes every copy for a versioned file.
    AllVersioned,
    /// A file that the origin has lost counts as just fetched, whatever was purged since.
    KeptAnew,
    /// Every pre-vote counts as granted.
    NoPreVote,
    /// A voter stops being a candidate before its demotion is committed.
    EarlyDemotion,
    /// A node takes for granted that the voters have its secrets.
    UnsentSecrets,
    /// A node applies a change of the configuration before its disk has it.
    NoSync,
    /// A new process serves nothing before it has heard of a quorum.
    NeedsQuorum,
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

const fn about(
    name: &'static str,
    rule: &'static str,
    breaks: Promise,
    (level, profile): (Level, Profile),
) -> About {
    About { name, rule, breaks, level, profile }
}

impl Mutant {
    /// All mutants.
    pub const ALL: [Mutant; 58] = [
        Mutant::EarlyAnswer,
        Mutant::Restamp,
        Mutant::JoinAny,
        Mutant::LeaseRead,
        Mutant::EarlyGrant,
        Mutant::YoungToken,
        Mutant::StoppedClock,
        Mutant::KeptToken,
        Mutant::ForgetTheDead,
        Mutant::OwnAck,
        Mutant::Ageless,
        Mutant::Revive,
        Mutant::TornSnapshot,
        Mutant::StickyStore,
        Mutant::Deaf,
        Mutant::NoStop,
        Mutant::Mute,
        Mutant::SweepAll,
        Mutant::FlushLargest,
        Mutant::ShuffledRings,
        Mutant::ForgetfulStore,
        Mutant::CleanCut,
        Mutant::BlameOrigin,
        Mutant::Amnesia,
        Mutant::Stutter,
        Mutant::Sulk,
        Mutant::SameEpoch,
        Mutant::Unlisted,
        Mutant::StrikeAny,
        Mutant::YoungProof,
        Mutant::EverProven,
        Mutant::BoldLeader,
        Mutant::Stubborn,
        Mutant::Insistent,
        Mutant::OneOrigin,
        Mutant::Twofold,
        Mutant::OldKeys,
        Mutant::LostRecords,
        Mutant::NoPending,
        Mutant::TimeoutApplied,
        Mutant::KeptInstance,
        Mutant::RaftByName,
        Mutant::RosterAddress,
        Mutant::UnleasedAuth,
        Mutant::TokenlessActor,
        Mutant::LocalCondition,
        Mutant::Versionless,
        Mutant::OverwrittenUrl,
        Mutant::LostRefusals,
        Mutant::DoubleCounts,
        Mutant::NoFloor,
        Mutant::AllVersioned,
        Mutant::KeptAnew,
        Mutant::NoPreVote,
        Mutant::EarlyDemotion,
        Mutant::UnsentSecrets,
        Mutant::NoSync,
        Mutant::NeedsQuorum,
    ];

    const fn about(self) -> About {
        use Level::{L0, L1};
        use Profile::{
            Calm, Comeback, Distance, HandOvers, Heavy, Keys, Limits, Management, Orders, Ordinary,
            Outages, Recovery, Restarts, Rollouts, Sites, Writes,
        };
        match self {
            Mutant::EarlyAnswer => about("early-answer", "R1", Promise::Fenced, (L0, Ordinary)),
            Mutant::Restamp => about("restamp", "R2", Promise::Earliest, (L1, Ordinary)),
            Mutant::JoinAny => about("join-any", "R4", Promise::Fenced, (L0, Ordinary)),
            Mutant::LeaseRead => about("lease-read", "R6", Promise::Fenced, (L0, Heavy)),
            Mutant::EarlyGrant => about("early-grant", "R7", Promise::Fenced, (L0, Heavy)),
            Mutant::YoungToken => about("young-token", "R8", Promise::Staleness, (L0, Heavy)),
            Mutant::StoppedClock => about("stopped-clock", "R9", Promise::Staleness, (L0, Heavy)),
            Mutant::KeptToken => about("kept-token", "R10", Promise::Fenced, (L0, Comeback)),
            Mutant::ForgetTheDead => about("forget-the-dead", "R11", Promise::Fenced, (L0, Heavy)),
            Mutant::OwnAck => about("own-ack", "R12", Promise::Fenced, (L0, Heavy)),
            Mutant::Ageless => about("ageless", "R13", Promise::Fenced, (L0, Ordinary)),
            Mutant::Revive => about("revive", "R14", Promise::Fenced, (L0, Ordinary)),
            Mutant::TornSnapshot => about("torn-snapshot", "R15", Promise::Monotonic, (L0, Heavy)),
            Mutant::StickyStore => about("sticky-store", "R5", Promise::Monotonic, (L1, Ordinary)),
            Mutant::Deaf => about("deaf", "R12", Promise::Fenced, (L1, Ordinary)),
            Mutant::NoStop => about("no-stop", "R21", Promise::Stops, (L0, Ordinary)),
            Mutant::Mute => about("mute", "R24", Promise::Waiting, (L0, Calm)),
            Mutant::SweepAll => about("sweep-all", "R16", Promise::Isolation, (L1, Calm)),
            Mutant::FlushLargest => about("flush-largest", "R30", Promise::Isolation, (L1, Sites)),
            Mutant::ShuffledRings => about("shuffled-rings", "", Promise::OneFetch, (L1, Calm)),
            Mutant::ForgetfulStore => about("forgetful-store", "", Promise::OneFetch, (L1, Calm)),
            Mutant::CleanCut => about("clean-cut", "", Promise::Whole, (L1, Heavy)),
            Mutant::BlameOrigin => about("blame-origin", "", Promise::Alive, (L1, Heavy)),
            Mutant::Amnesia => about("amnesia", "", Promise::Receipts, (L1, Heavy)),
            Mutant::Stutter => about("stutter", "", Promise::Receipts, (L1, Heavy)),
            Mutant::Sulk => about("sulk", "R24", Promise::Heals, (L0, Heavy)),
            Mutant::SameEpoch => about("same-epoch", "R17", Promise::Fenced, (L0, Recovery)),
            Mutant::Unlisted => about("unlisted", "R25", Promise::Fenced, (L0, Restarts)),
            Mutant::StrikeAny => about("strike-any", "R25", Promise::Fenced, (L0, Restarts)),
            Mutant::YoungProof => about("young-proof", "R25", Promise::Fenced, (L0, Restarts)),
            Mutant::EverProven => about("ever-proven", "R25", Promise::Fenced, (L0, Heavy)),
            Mutant::BoldLeader => about("bold-leader", "R25", Promise::Fenced, (L0, Restarts)),
            Mutant::Stubborn => about("stubborn", "", Promise::Claims, (L0, Orders)),
            Mutant::Insistent => about("insistent", "", Promise::Extra, (L0, Outages)),
            Mutant::OneOrigin => about("one-origin", "", Promise::Alive, (L0, Outages)),
            Mutant::Twofold => about("twofold", "", Promise::Limit, (L0, Outages)),
            Mutant::OldKeys => about("old-keys", "", Promise::Revoked, (L0, Keys)),
            Mutant::LostRecords => about("lost-records", "", Promise::Recorded, (L0, Calm)),
            Mutant::NoPending => about("no-pending", "R26", Promise::OwnWrites, (L1, Writes)),
            Mutant::TimeoutApplied => {
                about("timeout-applied", "R26", Promise::OwnWrites, (L1, Writes))
            }
            Mutant::KeptInstance => {
                about("kept-instance", "R29", Promise::Fenced, (L1, Profile::Damage))
            }
            Mutant::RaftByName => {
                about("raft-by-name", "R29", Promise::Identity, (L1, Profile::Damage))
            }
            Mutant::RosterAddress => {
                about("roster-address", "", Promise::Roster, (L1, Profile::Addresses))
            }
            Mutant::UnleasedAuth => about("unleased-auth", "", Promise::Tokens, (L0, Management)),
            Mutant::TokenlessActor => {
                about("tokenless-actor", "", Promise::Tokens, (L0, Management))
            }
            Mutant::LostRefusals => about("lost-refusals", "", Promise::RateLimit, (L0, Limits)),
            Mutant::DoubleCounts => about("double-counts", "", Promise::RateLimit, (L0, Limits)),
            Mutant::NoFloor => {
                about("no-floor", "R23", Promise::StaleIfError, (L0, Profile::StaleIfError))
            }
            Mutant::AllVersioned => {
                about("all-versioned", "R31", Promise::Versioned, (L0, Profile::Deploys))
            }
            Mutant::KeptAnew => {
                about("kept-anew", "R31", Promise::Versioned, (L0, Profile::Deploys))
            }
            Mutant::NoPreVote => about("no-pre-vote", "", Promise::StableLeader, (L1, Distance)),
            Mutant::EarlyDemotion => about("early-demotion", "", Promise::Heals, (L1, HandOvers)),
            Mutant::UnsentSecrets => about("unsent-secrets", "", Promise::Secrets, (L1, HandOvers)),
            Mutant::NoSync => about("no-sync", "R32", Promise::Durable, (L1, HandOvers)),
            Mutant::NeedsQuorum => about("needs-quorum", "R32", Promise::Alive, (L1, HandOvers)),
            Mutant::Versionless => about("versionless", "", Promise::OneVersion, (L0, Rollouts)),
            Mutant::OverwrittenUrl => {
                about("overwritten-url", "R16", Promise::Fenced, (L0, Rollouts))
            }
            Mutant::LocalCondition => {
                about("local-condition", "", Promise::Conditions, (L0, Management))
            }
        }
    }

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
