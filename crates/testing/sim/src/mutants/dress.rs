//! Puts the ports of a mutant in place of a node's own.

use std::sync::Arc;

use adapters::Ledger;
use follow::{Cache, Follow, Group, Replica, Shelf};
use model::Moment;
use parking_lot::Mutex;

use super::{Mutant, knowledge, leaders, memory, origins, peers, relays};
use crate::host::Journal;
use crate::setting::Setting;

/// Wraps the ports of one node, if the mutant changes them.
pub(crate) struct Dress {
    /// The mutant, if this run has one.
    pub(crate) mutant: Option<Mutant>,
    /// The node.
    pub(crate) node: usize,
    /// What it has applied.
    pub(crate) replica: Arc<Replica>,
    /// The end of the last process's lease, if no time had passed since.
    pub(crate) last_lease: Option<Moment>,
}

impl Dress {
    fn is(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// Where requests are recorded.
    pub(crate) fn journal(&self, setting: Arc<Setting>) -> Journal {
        Journal { setting, is_forgetful: self.is(Mutant::LostRecords) }
    }

    /// The other nodes, for `serve`.
    pub(crate) fn serve_peers(&self, inner: Arc<dyn ports::Peers>) -> Arc<dyn ports::Peers> {
        let meddle = if self.is(Mutant::Restamp) {
            peers::restamp
        } else if self.is(Mutant::CleanCut) {
            peers::clean_cut
        } else if self.is(Mutant::BlameOrigin) {
            peers::blame_origin
        } else if self.is(Mutant::YoungProof) {
            peers::young_proof
        } else if self.is(Mutant::Versionless) {
            return Arc::new(super::rollouts::Versionless(inner));
        } else if self.is(Mutant::LostRefusals) {
            return Arc::new(super::limits::Changed(inner, super::limits::drop_refusals));
        } else if self.is(Mutant::DoubleCounts) {
            return Arc::new(super::limits::Changed(inner, super::limits::double_counts));
        } else if self.is(Mutant::SecondWay) {
            return Arc::new(relays::Changed::new(inner, relays::second_way));
        } else if self.is(Mutant::CrossedResponses) {
            return Arc::new(relays::Changed::new(inner, relays::crossed_responses));
        } else {
            return inner;
        };
        Arc::new(peers::Meddler { inner, meddle, replica: self.replica.clone() })
    }

    /// The other nodes, for `follow`.
    pub(crate) fn follow_peers(&self, inner: Arc<dyn follow::Peers>) -> Arc<dyn follow::Peers> {
        if self.is(Mutant::Sulk) {
            let sulks = Arc::default();
            let twist = Arc::new(move |channel| peers::sulk(Arc::clone(&sulks), channel));
            return Arc::new(peers::Twister { inner, twist });
        }
        let twist: fn(_, _) -> _ = if self.is(Mutant::Deaf) {
            peers::boast
        } else if self.is(Mutant::OwnAck) {
            peers::own_ack
        } else if self.is(Mutant::Mute) {
            peers::mute
        } else if self.is(Mutant::YoungToken) {
            peers::young_token
        } else if self.is(Mutant::EarlyGrant) {
            peers::early_grant
        } else {
            return inner;
        };
        let replica = self.replica.clone();
        let twist = Arc::new(move |channel| twist(replica.clone(), channel));
        Arc::new(peers::Twister { inner, twist })
    }

    /// The Raft group.
    pub(crate) fn group(&self, inner: Arc<dyn Group>) -> Arc<dyn Group> {
        let replica = self.replica.clone();
        if self.is(Mutant::LeaseRead) {
            Arc::new(knowledge::LeaseReader { inner, replica })
        } else if self.is(Mutant::StrikeAny) {
            Arc::new(leaders::Editor { inner, replica, edit: leaders::strike_any })
        } else if self.is(Mutant::FlushLargest) {
            Arc::new(leaders::Editor { inner, replica, edit: leaders::flush_largest })
        } else if self.is(Mutant::BoldLeader) {
            Arc::new(leaders::Founder(inner))
        } else {
            inner
        }
    }

    /// The port through which purges act on the cache.
    pub(crate) fn cache(&self, inner: Arc<dyn Cache>) -> Arc<dyn Cache> {
        if self.is(Mutant::NoStop) { Arc::new(knowledge::Unstopped(inner)) } else { inner }
    }

    /// The port to the origin.
    pub(crate) fn origins(&self, inner: Arc<dyn ports::Origins>) -> Arc<dyn ports::Origins> {
        if self.is(Mutant::Ageless) {
            Arc::new(origins::Ageless(inner))
        } else if self.is(Mutant::Insistent) {
            Arc::new(origins::Insistent(inner))
        } else if self.is(Mutant::OneOrigin) {
            Arc::new(origins::OneOrigin(inner))
        } else if self.is(Mutant::Twofold) {
            Arc::new(origins::Twofold(inner))
        } else {
            inner
        }
    }

    /// The port to the log.
    pub(crate) fn ledger(&self, follow: &Arc<Follow>) -> Arc<dyn ports::Ledger> {
        let honest = Ledger(follow.clone());
        let inherited = self.last_lease.filter(|_| self.is(Mutant::KeptToken));
        let belief = match inherited.map(knowledge::inherited) {
            Some(inherited) => inherited,
            None if self.is(Mutant::Unlisted) => Box::new(knowledge::listed),
            None if self.is(Mutant::NeedsQuorum) => Box::new(knowledge::empty_without_lease),
            None if self.is(Mutant::OldKeys) => knowledge::old_keys(),
            None if self.is(Mutant::NoFloor)
                || self.is(Mutant::NoPending)
                || self.is(Mutant::TimeoutApplied) =>
            {
                Box::new(|_: &Follow, known| known)
            }
            None => return Arc::new(honest),
        };
        Arc::new(knowledge::Believer { honest, belief, mutant: self.mutant })
    }

    /// The cache.
    pub(crate) fn store(&self, inner: Arc<dyn ports::Store>) -> Arc<dyn ports::Store> {
        let replica = self.replica.clone();
        if self.is(Mutant::StickyStore) {
            Arc::new(memory::Altered { inner, applies: |_| true, alter: memory::sticky, replica })
        } else if self.is(Mutant::AllVersioned) {
            Arc::new(memory::Altered {
                inner,
                applies: |tags| !tags.is_versioned(),
                alter: memory::versioned,
                replica,
            })
        } else if self.is(Mutant::KeptAnew) {
            Arc::new(memory::Altered {
                inner,
                applies: model::Tags::is_kept,
                alter: memory::sticky,
                replica,
            })
        } else if self.is(Mutant::Revive) {
            Arc::new(memory::Reviver { inner, replica, revived: Mutex::default() })
        } else if self.is(Mutant::SweepAll) {
            Arc::new(memory::Altered {
                inner,
                applies: |_| true,
                alter: memory::sweep_all,
                replica,
            })
        } else if self.is(Mutant::EverProven) {
            Arc::new(memory::Replacing(inner, memory::ever_proven))
        } else if self.is(Mutant::YoungDerived) {
            Arc::new(memory::Replacing(inner, memory::young_derived))
        } else if self.is(Mutant::FirstInput) {
            Arc::new(memory::Replacing(inner, memory::first_input))
        } else if self.is(Mutant::ForgetfulStore) {
            Arc::new(memory::Forgetful)
        } else {
            inner
        }
    }

    /// The members and which are alive, for `serve`.
    pub(crate) fn members(&self, inner: Arc<dyn ports::Members>) -> Arc<dyn ports::Members> {
        let shuffled = self.is(Mutant::ShuffledRings);
        if shuffled { Arc::new(memory::Shuffled { inner, node: self.node }) } else { inner }
    }

    /// The log on the disk of a node outside the Raft group.
    pub(crate) fn shelf(&self, inner: Arc<dyn Shelf>) -> Arc<dyn Shelf> {
        match self.mutant {
            Some(mutant @ (Mutant::Stutter | Mutant::NoSync)) => {
                Arc::new(memory::FaultyShelf(inner, mutant))
            }
            Some(_) | None => inner,
        }
    }
}
