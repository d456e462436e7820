//! The kinds of faults in a run.

use super::Level;

/// How many faults there are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Profile {
    /// None: there are only latencies and many viewers.
    Calm,
    /// Sometimes a node is killed or paused, a link is cut, the leader changes, or the origin
    /// fails. Clocks run at different rates.
    Ordinary,
    /// The same faults, but frequent and several at once.
    Heavy,
    /// Rare faults, each of a whole region.
    Correlated,
    /// Directed: an edge is killed, purges are fenced without it, and it restarts with its cache,
    /// cut off from all others, while viewers send it requests.
    Comeback,
    /// Directed: a voter falls behind, the others lose their disks, and the mesh is recovered by
    /// force from the remaining one. The others join again.
    Recovery,
    /// Directed: an edge crashes just after it acknowledged a purge, or stops, and restarts
    /// immediately, cut off. It may be behind what it acknowledged, or its former process's goodbye
    /// may arrive late. Or the edges of a region are cut off with one regional.
    Restarts,
    /// Directed: edges order certificates, and are cut off or paused for longer than their claims
    /// on the orders last.
    Orders,
    /// Directed: an origin fails in every way for up to a minute, while nodes fail, too.
    Outages,
    /// Directed: public keys are deleted while viewers use them, and edges are cut off or paused.
    Keys,
    /// Directed: nodes leave and others join, while an origin takes only so many requests.
    Moves,
    /// Directed: viewers change pages with `POST` and read them again, among ordinary faults.
    Writes,
    /// Directed: many sites without faults, of which one purges in bulk.
    Sites,
    /// Directed: logs are deleted or corrupted, also when only one other voter has the last purges.
    Damage,
    /// Directed: some nodes or all voters come back at new addresses.
    Addresses,
    /// Directed: tokens are revoked and conditional writes race, among ordinary faults.
    Management,
    /// Directed: clients send requests under rate limits to nine edges, which are partitioned.
    Limits,
    /// Directed: a site is changed by rollouts and purged all the time, among ordinary faults.
    Rollouts,
    /// Directed: a site with `stale-if-error` is purged while edges are alone and its origin fails.
    StaleIfError,
    /// Directed: a site renames its script again and again, and is purged, among ordinary faults.
    Deploys,
    /// Directed: nodes with the default lease are far apart, and one follower stalls or restarts.
    Distance,
    /// Directed: two such nodes stop and crash during hand-overs and after changes of a site.
    HandOvers,
    /// Directed: an operator retires, stops, deletes and adds machines, and others are off meanwhile.
    Replacements,
    /// Directed: the disks of one such node hang, or the logs of all voters are slow together.
    Hangs,
}

impl Profile {
    /// The profiles with random faults, mildest first.
    pub const ALL: [Profile; 4] =
        [Profile::Calm, Profile::Ordinary, Profile::Heavy, Profile::Correlated];
    /// The profiles with one fixed course of events, which random faults would cause too rarely.
    pub const DIRECTED: [Profile; 20] = [
        Profile::Comeback,
        Profile::Recovery,
        Profile::Restarts,
        Profile::Orders,
        Profile::Outages,
        Profile::Keys,
        Profile::Sites,
        Profile::Moves,
        Profile::Writes,
        Profile::Damage,
        Profile::Addresses,
        Profile::Management,
        Profile::Limits,
        Profile::Rollouts,
        Profile::StaleIfError,
        Profile::Deploys,
        Profile::Distance,
        Profile::HandOvers,
        Profile::Replacements,
        Profile::Hangs,
    ];

    /// Every profile that the command line accepts: those with random faults, then the directed.
    pub fn iter() -> impl Iterator<Item = Profile> {
        Profile::ALL.into_iter().chain(Profile::DIRECTED)
    }

    /// The only level at which it runs, or `None` if it runs at both.
    pub const fn required_level(self) -> Option<Level> {
        match self {
            Profile::Calm
            | Profile::Ordinary
            | Profile::Heavy
            | Profile::Correlated
            | Profile::Comeback
            | Profile::Recovery
            | Profile::Sites
            | Profile::Writes
            | Profile::Management => None,
            Profile::Restarts
            | Profile::Orders
            | Profile::Outages
            | Profile::Keys
            | Profile::Moves
            | Profile::Limits
            | Profile::Rollouts
            | Profile::StaleIfError
            | Profile::Deploys => Some(Level::L0),
            Profile::Damage
            | Profile::Addresses
            | Profile::Distance
            | Profile::HandOvers
            | Profile::Hangs
            | Profile::Replacements => Some(Level::L1),
        }
    }

    /// Whether nodes come back as other instances or at other addresses.
    pub(crate) const fn changes_members(self) -> bool {
        matches!(self, Profile::Damage | Profile::Addresses | Profile::Replacements)
    }

    /// Whether it needs the real Raft group and gossip.
    pub const fn needs_real_raft(self) -> bool {
        self.changes_members() || self.is_worldwide()
    }

    /// Whether nodes have all defaults, RTTs of up to 400 ms, and links that lose packets.
    pub(crate) const fn is_worldwide(self) -> bool {
        matches!(self, Profile::Distance | Profile::HandOvers | Profile::Hangs)
    }

    /// Whether its runs have no faults.
    pub(crate) const fn is_calm(self) -> bool {
        matches!(self, Profile::Calm | Profile::Sites)
    }

    /// The profile's name on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Profile::Calm => "calm",
            Profile::Ordinary => "ordinary",
            Profile::Heavy => "heavy",
            Profile::Correlated => "correlated",
            Profile::Comeback => "comeback",
            Profile::Recovery => "recovery",
            Profile::Restarts => "restarts",
            Profile::Orders => "orders",
            Profile::Outages => "outages",
            Profile::Keys => "keys",
            Profile::Sites => "sites",
            Profile::Moves => "moves",
            Profile::Writes => "writes",
            Profile::Damage => "damage",
            Profile::Addresses => "addresses",
            Profile::Management => "management",
            Profile::Limits => "limits",
            Profile::Rollouts => "rollouts",
            Profile::StaleIfError => "stale-if-error",
            Profile::Deploys => "deploys",
            Profile::Distance => "distance",
            Profile::HandOvers => "hand-overs",
            Profile::Replacements => "replacements",
            Profile::Hangs => "hangs",
        }
    }
}

impl std::fmt::Display for Profile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.as_str())
    }
}
