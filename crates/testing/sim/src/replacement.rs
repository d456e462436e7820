//! Counts the origin requests of a mesh of 450 nodes while a tenth of them retire, and new ones take
//! their places. Each of the fifteen regions replaces one of its three owners, and two edges.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use futures_util::{StreamExt, stream};
use model::Tier;

use crate::content::{Page, Site};
use crate::dice::Dice;
use crate::executor::{Budget, Stuck};
use crate::scenario::{Globe, Scenario, VOTERS};
use crate::stage::Stage;
use crate::tree::{Voters, measured};
use crate::{operators, stale_if_error};

const PAGES: usize = 1_000;
const BUDGET: Budget = Budget { steps: 500_000_000, time: Duration::from_secs(1_800) };
/// Until all nodes have heard of each other.
const GOSSIP: Duration = Duration::from_secs(5);

/// The counts of one run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Replaced {
    /// The nodes of the mesh.
    pub nodes: usize,
    /// Those that were replaced.
    pub replaced: usize,
    /// The objects that the mesh held before.
    pub objects: usize,
    /// The origin requests for them since then.
    pub refetched: usize,
}

/// Runs it. Unless they `retire`, the nodes are killed.
pub fn replace_a_tenth(seed: u64, retire: bool) -> Result<Replaced, Stuck> {
    let mut rng = Dice::new(seed);
    let mut scenario =
        Scenario::globe(Globe { regionals: 3, edges: 27, ..Globe::whole(Voters::Near) }, &mut rng);
    for owner in scenario.members.iter_mut().filter(|it| it.tiers.may_vote()) {
        owner.tiers = owner.tiers.and(Tier::Shield);
    }
    scenario.site = Site::draw_lasting(PAGES, &mut rng);
    scenario.store_entries_max = 2 * PAGES;
    measured(scenario, rng, BUDGET, |stage, rng| play(stage, rng, retire))
}

async fn play(stage: Arc<Stage>, mut rng: Dice, retire: bool) -> Replaced {
    let scenario = &stage.setting.scenario;
    let clock = &stage.setting.clock;
    let nodes = scenario.members.len();
    for node in 0..nodes {
        stage.start(node).await;
    }
    while stage.ready(0..nodes).len() < nodes || stage.leader().is_none() {
        clock.sleep(GOSSIP).await;
    }
    clock.sleep(GOSSIP).await;
    let mut leaving = Vec::new();
    for region in 0..scenario.regions() {
        let mut there = (VOTERS..nodes).filter(|node| scenario.region_of(*node) == region);
        leaving.extend(there.next().into_iter().chain(there.rev().take(2)));
    }
    let edges = Vec::from_iter(scenario.edges().filter(|edge| !leaving.contains(edge)));
    let pages = &scenario.site.pages;
    visit(&stage, &edges, pages, 100, &mut rng).await;
    let objects = stage.setting.history.write().fetches.len();
    let replacements = join_all(leaving.iter().map(|node| replace(&stage, *node, retire)));
    join(replacements, visit(&stage, &edges, &pages[..PAGES / 3], 2, &mut rng)).await;
    clock.sleep(GOSSIP).await;
    visit(&stage, &edges, pages, 100, &mut rng).await;
    let refetched = stage.setting.history.write().fetches.len() - objects;
    Replaced { nodes, replaced: leaving.len(), objects, refetched }
}

async fn replace(stage: &Arc<Stage>, node: usize, retire: bool) {
    if retire {
        operators::retire(stage, node, 0).await;
    }
    stage.lose(node);
    operators::remove(stage, node, 0).await;
    stage.setting.clock.sleep(GOSSIP).await;
    operators::join_anew(stage, node, 0).await;
}

/// Requests each of `pages` at one of `edges`.
async fn visit(stage: &Stage, edges: &[usize], pages: &[Page], parallel: usize, rng: &mut Dice) {
    let mut visits = Vec::new();
    for Page { attributes, .. } in pages {
        let edge = stage.process(*rng.pick(edges)).expect("it stays").edge;
        let request = stale_if_error::request(attributes.host.as_str(), attributes.path.as_str());
        visits.push(async move {
            let response = edge::handle(&edge, request).await;
            assert!(response.status.is_success(), "{}", response.status);
            response.body.into_stream().count().await
        });
    }
    stream::iter(visits).buffer_unordered(parallel).count().await;
}
