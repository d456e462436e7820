//! Rollouts in the log: their commands, and what the state keeps of them.

mod verdict;
mod version;

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use model::DistributionName;
use model::limits::rollouts::ENDED_MAX;
use model::resource::Key;
use model::rollout::{Lineage, Plan, RolloutId, Stage};
use serde::{Deserialize, Serialize};

use crate::command::{Actor, Change};
pub use crate::command::{Step, Target};
use crate::maps;
pub use verdict::{Verdict, judge};
pub(crate) use version::Version;

/// A rollout, running or ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    /// Its number.
    pub id: RolloutId,
    /// What it changes.
    pub resources: BTreeSet<Key>,
    /// The distributions whose viewers that affects.
    pub distributions: BTreeSet<DistributionName>,
    /// Its stages.
    pub plan: Plan,
    /// The index of the stage in which it is, or has ended.
    pub stage: u32,
    /// Who started it.
    pub author: Option<String>,
    /// When, in seconds since 1970.
    pub started: u64,
    /// When the stage began, or the rollout ended.
    pub since: u64,
    /// How it has ended.
    pub end: Option<End>,
}

/// How a rollout has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// Whether the candidate became the current version.
    pub is_promoted: bool,
    /// Why.
    pub reason: String,
}

impl Rollout {
    /// Who gets the candidate now.
    pub fn audience(&self) -> &Stage {
        self.plan.stages.get(self.stage as usize).unwrap_or(&Stage::Header)
    }

    /// The site and the reason of the [`Verdict::Worse`] that has ended it, if one has.
    pub fn failure(&self) -> Option<(&DistributionName, &str)> {
        let (name, reason) =
            self.end.as_ref().filter(|it| !it.is_promoted)?.reason.split_once(": ")?;
        Some((self.distributions.iter().find(|it| it.as_str() == name)?, reason))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Rollouts {
    pub(crate) last: RolloutId,
    #[serde(deserialize_with = "maps::read")]
    pub(crate) running: OrdMap<RolloutId, Arc<Running>>,
    /// The distributions that have had a rollout.
    #[serde(deserialize_with = "maps::read")]
    pub(crate) sites: OrdMap<DistributionName, Site>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Running {
    pub(crate) rollout: Rollout,
    pub(crate) changes: Vec<Change>,
    pub(crate) actor: Option<Actor>,
    /// What the versions were made from. Another write of one of these ends the rollout.
    pub(crate) sources: BTreeSet<Key>,
    /// What else the candidates name. Its deletion ends the rollout.
    pub(crate) references: BTreeSet<Key>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Site {
    /// That of the current version.
    pub(crate) lineage: Lineage,
    /// The candidate; or the version that lost the last rollout, for requests that began under it.
    pub(crate) other: Option<Arc<Version>>,
    /// Oldest first.
    pub(crate) ended: Vec<Arc<Rollout>>,
}

impl Rollouts {
    /// Ends the rollout `id` at `time`.
    pub(crate) fn end(&mut self, id: RolloutId, end: End, time: u64) {
        let Some(running) = self.running.remove(&id) else { return };
        let rollout = Arc::new(Rollout { end: Some(end), since: time, ..running.rollout.clone() });
        for name in &rollout.distributions {
            let ended = &mut self.sites.entry(name.clone()).or_default().ended;
            ended.push(rollout.clone());
            ended.drain(..ended.len().saturating_sub(ENDED_MAX));
        }
    }
}
