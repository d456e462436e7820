//! Where viewers are sent: the zone in which distributions have names, and nodes that drain.

use std::sync::Arc;

use model::{Distribution, Host, LogPosition, NodeName, Zone};

use crate::command::Refusal;
use crate::state::State;

impl State {
    /// The zone for which nodes answer DNS queries, if any do.
    pub fn zone(&self) -> Option<&Zone> {
        self.zone.as_ref()
    }

    /// Since when no new viewers are sent to `node`, if that is so.
    pub fn draining_since(&self, node: &NodeName) -> Option<LogPosition> {
        self.draining.get(node).copied()
    }

    /// The nodes that are drained.
    pub fn drained(&self) -> impl Iterator<Item = &NodeName> {
        self.draining.keys()
    }

    /// The distribution that `host` names in the zone.
    pub(super) fn named_in_zone(&self, host: &Host) -> Option<&Arc<Distribution>> {
        self.distribution(&self.zone.as_ref()?.distribution_at(host)?)
    }

    pub(super) fn drain(&mut self, at: LogPosition, node: &NodeName) -> Result<(), Refusal> {
        if self.member(node).is_none() {
            return Err(Refusal::NoSuchNode(node.clone()));
        }
        self.draining.entry(node.clone()).or_insert(at);
        Ok(())
    }

    pub(super) fn undrain(&mut self, node: &NodeName) -> Result<(), Refusal> {
        self.draining.remove(node);
        Ok(())
    }

    pub(super) fn serve_zone(&mut self, zone: &Zone) -> Result<(), Refusal> {
        self.zone = Some(zone.clone());
        Ok(())
    }
}
