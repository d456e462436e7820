//! Collects what all nodes remember of their viewers' requests, and has it judged.

use std::collections::BTreeSet;

use advice::{Advice, Change, Gain, Purge, Repetition, Report, Switch};
use control::State;
use futures_util::future::join;
use model::evidence::{Evidence, Room};
use model::{NodeName, Scope, Tier, Tiers};
use wire::query::QueryError;
use wire::report::Section;
use wire::traffic::{self, GetEvidence};

use crate::difference;
use crate::error::Error;
use crate::report::cache_size;
use crate::session::Session;
use crate::view::{AdviceQuery, AdviceReport, Advised, RepeatedPurges, silent};

/// Requests of all nodes together. Judging them takes a few megabytes for a moment.
const SAMPLES_MAX: usize = 32_768;
/// Requests of one node in a large mesh.
const SAMPLES_OF_NODE_MIN: usize = 1_000;

impl Session {
    /// Settings that would raise the hit ratio.
    pub async fn advice(&self, query: AdviceQuery) -> Result<AdviceReport, Error> {
        let session = self.narrowed(query.distribution.as_ref())?;
        let state = session.state();
        let ((report, room, silent), caches) = join(
            session.replay(),
            session.section(Section::Cache, |it| {
                (it.cache.occupancy.unwrap_or_default(), it.refetched)
            }),
        )
        .await;
        let Report { requests, hit_ratio, advice, is_truncated: truncated } = report;
        // The replay takes each edge for a cache of its own, but the disks of owners add up.
        let has_pure_edge = state.roster().any(|member| member.tiers == Tiers::only(Tier::Edge));
        let applies = |advice: &&Advice| {
            has_pure_edge || !matches!(advice.change, Change::Room { is_disk: true, .. })
        };
        let advice =
            advice.iter().filter(applies).filter_map(|advice| advised(&state, room, advice));
        let mut advice: Vec<_> = advice.collect();
        if advice.iter().all(|advised| advised.node_settings.is_none()) {
            advice
                .extend(cache_size::advised(&Vec::from_iter(caches.into_values().flatten()), room));
        }
        advice.extend(session.advise_versioned_files().await);
        advice.extend(session.advise_images().await);
        advice.extend(session.advise_distances().await);
        Ok(AdviceReport { requests, hit_ratio, advice, truncated, purges: purges(&state), silent })
    }

    /// What the requests of all nodes show, the room of the largest node, and the silent nodes.
    pub(super) async fn replay(&self) -> (Report, Room, Vec<String>) {
        let max = (SAMPLES_MAX / self.nodes.members().len().max(1)).max(SAMPLES_OF_NODE_MIN);
        let responses = self.nodes.for_each(|node| self.evidence(node, max)).await;
        let silent = silent(&responses);
        let mut nodes: Vec<Evidence> = responses.into_values().flatten().collect();
        for node in nodes.iter_mut().filter(|_| self.is_scoped()) {
            node.areas.retain(|(_, area)| self.token.covers(area.distribution.as_str()));
            let own: BTreeSet<u32> = node.areas.iter().map(|(number, _)| *number).collect();
            node.samples.retain(|sample| own.contains(&sample.area));
        }
        let room = nodes
            .iter()
            .map(|node| node.room)
            .max_by_key(|room| (room.disk_bytes, room.memory_bytes));
        (self.process.advise(nodes).await, room.unwrap_or_default(), silent)
    }

    /// About `max` of the requests that `node` remembers.
    async fn evidence(&self, node: NodeName, max: usize) -> Result<Evidence, QueryError> {
        let mut query = GetEvidence { after: None, all_max: max as u32 };
        let mut all = self.nodes.ask(&node, &query).await?;
        let mut page_len = all.samples.len();
        // New requests are remembered meanwhile, so the end may be some pages away.
        for _ in 1..2 * max.div_ceil(traffic::SAMPLES_MAX) {
            if page_len < traffic::SAMPLES_MAX {
                break;
            }
            query.after = all.samples.last().map(|sample| sample.number);
            let page = self.nodes.ask(&node, &query).await?;
            page_len = page.samples.len();
            all = all.with(page);
        }
        Ok(all)
    }
}

/// One piece of advice; none if the settings are so already.
fn advised(state: &State, room: Room, advice: &Advice) -> Option<Advised> {
    let scope = advice.change.scope();
    let settings = match scope {
        None => None,
        Some(scope) => {
            let present = state.distribution(&scope.distribution)?;
            let changed = advice.change.apply(present).filter(|changed| changed != &**present)?;
            changed.check_new().ok()?;
            Some(changed.without_secrets())
        }
    };
    let present = scope.and_then(|scope| state.resource(&(&scope.distribution).into()));
    let differences = present
        .as_ref()
        .zip(settings.clone())
        .map(|(present, changed)| difference::between(&present.document, &changed.into()));
    Some(Advised {
        gain: advice.gain.to_string(),
        hit_ratio_points: match advice.gain {
            Gain::Hits(points) => points,
            Gain::Errors(..) | Gain::Requests(..) => 0.0,
        },
        distribution: scope.map(|scope| scope.distribution.to_string()),
        paths: scope.map_or("all".to_owned(), ToString::to_string),
        change: advice.change.to_string(),
        details: serde_json::to_value(&advice.change).unwrap_or_default(),
        reason: advice.reason(),
        settings,
        version: present.map(|present| present.version),
        differences: differences.unwrap_or_default(),
        node_settings: cache_size::node_settings(room, &advice.change),
    })
}

/// Advice to turn `switch` on, without its words.
pub(super) fn of_switch(state: &State, switch: &Switch) -> Option<Advised> {
    let name = switch.distribution();
    let present = state.resource(&name.into())?;
    let changed = switch.apply(&state.distribution(name)?.without_secrets())?;
    Some(Advised {
        distribution: Some(name.to_string()),
        details: serde_json::to_value(switch).ok()?,
        differences: difference::between(&present.document, &changed.clone().into()),
        settings: Some(changed),
        version: Some(present.version),
        ..Advised::default()
    })
}

/// The last purges that another habit would have made unnecessary.
fn purges(state: &State) -> Vec<RepeatedPurges> {
    let single = state.invalidations().filter_map(|record| match &record.first {
        Scope::Url { path, .. } if record.scopes == 1 => {
            let (distribution, path) = (record.distribution.clone(), path.to_string());
            Some(Purge { distribution, path })
        }
        _ => None,
    });
    let found = advice::repetitions(&single.collect::<Vec<_>>());
    let told = found.into_iter().map(|found| {
        let (Repetition::Path(purge, _) | Repetition::Directory(purge, _)) = &found;
        RepeatedPurges {
            distribution: purge.distribution.to_string(),
            advice: found.to_string(),
            saved: found.saved(),
        }
    });
    told.collect()
}
