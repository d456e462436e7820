//! A launch day: video players in all regions stream a catalogue from cold caches, while a premiere
//! starts, a regional and a shield are killed, and a title is purged. Then the same players stream
//! straight from the origin.
//!
//! `plan` derives the phases and what each player watches from the seed. `player` streams with a
//! `buffer`, `events` injects the faults, and `summary` computes all figures from the requests.

mod plan;
mod buffer;
mod player;
mod cache_status;
mod events;
mod summary;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use terminal::output;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval};

pub(crate) use plan::Settings;
pub(crate) use summary::{Figures, Run};

use crate::control::{Ask, Control, Roll};
use crate::dialer::Dialer;
use crate::measure::BUILD;
use crate::scene::{Place, Scene};
use events::{Events, Timeline};
use plan::Phase;
use player::{Player, Request, Shared};

/// The distribution of the catalogue, and its host.
const DISTRIBUTION: &str = "launch";
const HOST: &str = "launch.testbed.example";
/// The least shares of requests that a warm mesh answers within the region, and within the mesh.
const REGION_SHARE_MIN: f64 = 0.95;
const MESH_SHARE_MIN: f64 = 0.99;

/// The results of a launch day.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// The topology, backend and build.
    pub(crate) testbed: String,
    pub(crate) settings: Settings,
    pub(crate) catalogue_bytes: u64,
    /// The nodes that were killed; none if all nodes of that tier are edges too.
    pub(crate) killed_regional: Option<String>,
    pub(crate) killed_shield: Option<String>,
    /// The time until the purge was fenced; none if it never was.
    pub(crate) purge_fenced_ms: Option<u64>,
    pub(crate) limits: Vec<Limit>,
    pub(crate) mesh: Run,
    /// The same players without the mesh; none if the backend has no links to the origin.
    pub(crate) origin_only: Option<Run>,
}

/// A requirement, and whether the run met it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Limit {
    pub(crate) name: String,
    pub(crate) limit: String,
    pub(crate) measured: String,
    pub(crate) holds: bool,
}

/// About how long a launch day takes.
pub(crate) fn expected(scene: &Scene, settings: Settings) -> Duration {
    settings.duration() * if scene.is_tunnelled() { 2 } else { 1 }
}

/// Runs a launch day on the mesh, and then on the origin alone.
pub(crate) async fn run(scene: &Scene, settings: Settings) -> anyhow::Result<Outcome> {
    ensure!(scene.edges().next().is_some(), "the mesh has no edge: use a topology with one");
    let control = Control::open(scene).await?;
    let roll: Roll = control.ask(&Ask::Roll).await?;
    ensure!(roll.faults.is_empty(), "faults are active: end them with `testbed fault heal`");
    let events = Events::new(scene, &control)?;
    events.publish().await?;

    let shared = Arc::new(Shared::new(scene, settings));
    let players = play(scene, &shared, "through the mesh", |edge| edge.http);
    let (requests, timeline) = tokio::try_join!(players, events.run(&shared))?;
    let mesh = Run::new(settings, &requests, Some(&timeline));
    events.wait_until_ready().await?;

    let origin_only = match scene.is_tunnelled() {
        true => Some(run_origin_only(scene, settings).await?),
        false => None,
    };
    Ok(Outcome {
        testbed: format!("{} ({}, {BUILD} build)", scene.topology, scene.backend),
        settings,
        catalogue_bytes: settings.catalogue_bytes(),
        killed_regional: events.regional.map(|place| place.name.to_string()),
        killed_shield: events.shield.map(|place| place.name.to_string()),
        purge_fenced_ms: timeline.purge_fenced_ms(),
        limits: limits(&mesh, &timeline),
        mesh,
        origin_only,
    })
}

async fn run_origin_only(scene: &Scene, settings: Settings) -> anyhow::Result<Run> {
    let origin = scene.origins.first().context("the topology has no origin")?.address;
    let shared = Arc::new(Shared::new(scene, settings));
    let requests = play(scene, &shared, "from the origin alone", |_| origin).await?;
    Ok(Run::new(settings, &requests, None))
}

/// Runs all players, which are spread evenly over the edges and live in their regions.
async fn play(
    scene: &Scene,
    shared: &Arc<Shared>,
    label: &str,
    server: impl Fn(&Place) -> SocketAddr,
) -> anyhow::Result<Vec<Request>> {
    let mut players = JoinSet::new();
    let edges: Vec<&Place> = scene.edges().collect();
    for (number, edge) in (0..shared.settings.players).zip(edges.iter().cycle()) {
        let player = Player {
            shared: Arc::clone(shared),
            region: edge.region.clone(),
            dialer: match scene.is_tunnelled() {
                true => Dialer::in_region(scene, &edge.region)?,
                false => Dialer::local(),
            },
            server: server(edge),
        };
        players.spawn(player.run(shared.settings.schedule(number)));
    }
    let (mut requests, mut ticks, mut shown) = (Vec::new(), interval(Duration::from_secs(1)), None);
    loop {
        tokio::select! {
            joined = players.join_next() => match joined {
                Some(own) => requests.extend(own?),
                None => break,
            },
            _ = ticks.tick() => show_progress(shared, label, &mut shown),
        }
    }
    if output::has_audience() {
        output::clear_progress();
    }
    Ok(requests)
}

/// Updates the progress line on a terminal; elsewhere prints a line for each phase.
fn show_progress(shared: &Shared, label: &str, shown: &mut Option<Phase>) {
    let (now, settings) = (Instant::now() - shared.start, shared.settings);
    let phase = settings.phase_at(now);
    let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let line = format!(
        "launch day {label}: {} of {} s, {}; {} requests, {} errors, {} stalls",
        now.as_secs(),
        settings.duration().as_secs(),
        phase.name(),
        count(&shared.requests),
        count(&shared.errors),
        count(&shared.stalls),
    );
    if output::has_audience() {
        output::progress(line);
    } else if shown.replace(phase) != Some(phase) {
        output::note(line);
    }
}

fn limits(mesh: &Run, timeline: &Timeline) -> Vec<Limit> {
    let Run { warm, total, .. } = mesh;
    let zero = |name: &str, count: u64| Limit {
        name: name.to_owned(),
        limit: "0".to_owned(),
        measured: count.to_string(),
        holds: count == 0,
    };
    let share = |name: &str, count: u64, least: f64| {
        let share = count as f64 / warm.requests.max(1) as f64;
        Limit {
            name: name.to_owned(),
            limit: format!("≥ {:.0} %", 100.0 * least),
            measured: format!("{:.2} %", 100.0 * share),
            holds: share >= least,
        }
    };
    vec![
        zero("viewer errors, once warm", warm.errors),
        zero("stalls for cached titles, once warm", warm.stalls_cached),
        share("answered within the region, once warm", warm.within_region, REGION_SHARE_MIN),
        share("answered within the mesh, once warm", warm.within_mesh(), MESH_SHARE_MIN),
        zero("corrupt responses", total.corrupt),
        zero("old versions after the fenced purge", total.stale),
        zero("purges that were not fenced", u64::from(timeline.purge_fenced.is_none())),
    ]
}
