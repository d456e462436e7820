//! Collects what all nodes remember of their viewers' requests, and has it judged.

use std::thread;

use advice::{Advice, Change, Gain, Purge, Repetition, Report};
use control::State;
use futures_util::future::{BoxFuture, join_all};
use futures_util::{FutureExt, future};
use manage::view::{AdviceReport, Advised, NodeSettings, RepeatedPurges};
use model::Scope;
use model::evidence::{Evidence, Room};
use tokio::sync::oneshot;

use crate::admin_backend::AdminBackend;
use crate::mesh::traffic;

/// Requests of all nodes together. Judging them takes a few megabytes for a moment.
const SAMPLES_MAX: usize = 32_768;
/// Requests of one node in a large mesh.
const SAMPLES_OF_NODE_MIN: usize = 1_000;

pub(super) fn all(backend: &AdminBackend) -> BoxFuture<'static, AdviceReport> {
    let state = backend.follow.replica.state().clone();
    let collected = collect(backend);
    async move {
        let (Report { requests, hit_ratio, advice, is_truncated: truncated }, room, silent) =
            collected.await;
        let advice = advice.iter().filter_map(|advice| advised(&state, room, advice)).collect();
        AdviceReport { requests, hit_ratio, advice, truncated, purges: purges(&state), silent }
    }
    .boxed()
}

/// What the requests of all nodes show, the room of the largest node, and those that are silent.
pub(super) fn collect(backend: &AdminBackend) -> BoxFuture<'static, (Report, Room, Vec<String>)> {
    let (links, journal) = (backend.links.clone(), backend.journal.clone());
    let mut peers = backend.follow.members.peers();
    peers.retain(|peer| peer.name != backend.me.name);
    async move {
        let most = (SAMPLES_MAX / (peers.len() + 1)).max(SAMPLES_OF_NODE_MIN);
        let others = peers.iter().map(|peer| match peer.alive {
            true => traffic::evidence(&links, &peer.name, most).boxed(),
            false => future::ready(None).boxed(),
        });
        let told = join_all(others).await;
        let silent = peers.iter().zip(&told).filter(|(_, told)| told.is_none());
        let silent = silent.map(|(peer, _)| peer.name.to_string()).collect();
        // On a thread of its own, whose end gives the memory back at once.
        let (answer, judged) = oneshot::channel();
        let judge = move || {
            let own = journal.access_logs.samples().evidence(None, most, most);
            let nodes: Vec<Evidence> = told.into_iter().flatten().chain([own]).collect();
            let rooms = nodes.iter().map(|node| node.room);
            let room = rooms.max_by_key(|room| room.memory_bytes).unwrap_or_default();
            drop(answer.send((advice::advise(nodes), room)));
        };
        let started = thread::Builder::new().name("advice".into()).spawn(judge);
        let (report, room) = match started {
            Ok(_) => judged.await.unwrap_or_default(),
            Err(_) => Default::default(),
        };
        (report, room, silent)
    }
    .boxed()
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
        node_settings: node_settings(room, &advice.change),
    })
}

fn node_settings(room: Room, change: &Change) -> Option<NodeSettings> {
    let Change::Room { times, is_disk } = change else { return None };
    let times = u64::from(*times);
    Some(match is_disk {
        true => NodeSettings { memory_mib: None, disk_gib: Some((room.disk_bytes * times) >> 30) },
        false => {
            NodeSettings { memory_mib: Some((room.memory_bytes * times) >> 20), disk_gib: None }
        }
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
