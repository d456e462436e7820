//! Questions about origins between nodes: what each has seen of them, and how fast it reaches one.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flow::Light;
use manage::view::WarmRequest;
use model::{CacheKey, DistributionName, NodeName, Region, Tier, Url};
use serve::{Scheme, Sight, Warmed, World};
use telemetry::OriginReading;
use transport::{Links, Refused};
use wire::hello::Kind;
use wire::origins::{Ask, Seen, Told, Trouble};

use crate::host::Machine;
use crate::journal::Journal;
use crate::mesh::poll::{self, Question, poll};

/// How long a node may take to report.
const REPORT: Duration = Duration::from_secs(3);
/// How long a node may take to measure an origin.
const TIME: Duration = Duration::from_secs(40);
/// How long an edge may take to fetch one URL.
const WARM: Duration = Duration::from_secs(120);

/// Knows what this node has seen of origins.
pub(crate) struct Observer {
    /// Has the breakers and limits.
    pub(crate) world: Arc<World>,
    /// Has the counters.
    pub(crate) journal: Arc<Journal>,
}

impl Observer {
    /// What this node has seen.
    pub(crate) fn report(&self) -> Vec<Seen> {
        let readings = self.journal.origins.readings(&self.world, Machine.now());
        readings.into_iter().map(seen).collect()
    }

    /// Answers a peer.
    pub(crate) async fn answer(&self, question: &[u8]) -> Result<Bytes, Refused> {
        let ask = Ask::decode(question).map_err(|error| Refused(error.to_string()))?;
        let told = match ask {
            Ask::Report => Told::Report(self.report()),
            Ask::Time { distribution, origin } => {
                Told::Took(serve::time(&self.world, &distribution, &origin).await)
            }
            Ask::Warm(url) => self.warm(&url).await,
        };
        Ok(told.encode())
    }
}

impl Observer {
    /// Fills the cache of this edge with the content of `url`.
    async fn warm(&self, url: &str) -> Told {
        let Ok((scheme, host, target)) = parts(url) else {
            let (bytes, was_cached, try_again) = (0, false, false);
            return Told::Warmed { status: 400, bytes, was_cached, problem: url.into(), try_again };
        };
        let warmed = serve::warm(&self.world, scheme, &host, &target).await;
        let Warmed { status, bytes, was_cached, is_cached, is_whole, is_early } = warmed;
        let problem = match () {
            () if !is_whole => "the response broke off".to_owned(),
            () if status.is_client_error() || status.is_server_error() => {
                format!("status {}", status.as_u16())
            }
            () if !is_cached => "the response may not be stored".to_owned(),
            () => String::new(),
        };
        Told::Warmed { status: status.as_u16(), bytes, was_cached, problem, try_again: is_early }
    }

    /// Has a living edge of the region fill its cache, and returns the edge's answer. The error is
    /// a mistake in the request.
    pub(crate) async fn warm_region(
        &self,
        links: &Links,
        request: WarmRequest,
    ) -> Result<manage::view::Warmed, String> {
        let WarmRequest { url, region } = request;
        // In the form that edges of earlier versions read too.
        let url = Url::parse(&url).map_err(|invalid| invalid.to_string())?.to_string();
        let edge = self.edge_for(&url, &region)?;
        let told = match edge == self.world.name {
            true => Some(self.warm(&url).await),
            false => ask(links, &edge, &Ask::Warm(url), WARM).await,
        };
        Ok(match told {
            Some(Told::Warmed { status, bytes, was_cached, problem, try_again }) => {
                let problem = Some(problem).filter(|problem| !problem.is_empty());
                manage::view::Warmed { status, bytes, was_cached, problem, try_again }
            }
            Some(Told::Report(_) | Told::Took(_)) | None => manage::view::Warmed {
                status: 504,
                bytes: 0,
                was_cached: false,
                problem: Some(format!("{edge} did not answer")),
                try_again: false,
            },
        })
    }

    /// The edge of `region` that requests `url`: always the same one, as long as it lives.
    fn edge_for(&self, url: &str, region: &Region) -> Result<NodeName, String> {
        let mesh = self.world.members.mesh();
        let members = mesh.view.members().iter();
        let here = members.filter(|member| member.region == *region);
        let edges = here.filter(|member| member.tiers.contains(Tier::Edge));
        let alive =
            edges.filter(|member| member.name == self.world.name || mesh.lives(&member.name));
        let point = |name: &NodeName| {
            CacheKey::of(&[name.as_str().as_bytes(), url.as_bytes()]).ring_point()
        };
        let edge = alive.map(|member| &member.name).max_by_key(|name| point(name));
        edge.cloned().ok_or_else(|| format!("no edge is alive in the region {region}"))
    }
}

/// Scheme, host and target of the request that a browser sends for a URL.
pub(crate) fn parts(url: &str) -> Result<(Scheme, String, String), String> {
    let url = Url::parse(url).map_err(|invalid| invalid.to_string())?;
    let scheme = if url.is_https == Some(false) { Scheme::Http } else { Scheme::Https };
    Ok((scheme, url.authority.to_string(), url.target))
}

/// Asks `others` what they have seen. `None` for nodes that do not answer.
pub(crate) async fn ask_all(
    links: &Links,
    others: Vec<NodeName>,
) -> Vec<(NodeName, Option<Vec<Seen>>)> {
    let told = poll(links, others, &question(&Ask::Report, REPORT), Told::decode).await;
    let seen = |told| match told {
        Some(Told::Report(seen)) => Some(seen),
        Some(Told::Took(_) | Told::Warmed { .. }) | None => None,
    };
    told.into_iter().map(|(name, told)| (name, seen(told))).collect()
}

/// Asks the node `name` how long a small request to an origin takes there.
pub(crate) async fn time(
    links: &Links,
    name: &NodeName,
    distribution: DistributionName,
    origin: String,
) -> Option<Duration> {
    match ask(links, name, &Ask::Time { distribution, origin }, TIME).await? {
        Told::Took(took) => took,
        Told::Report(_) | Told::Warmed { .. } => None,
    }
}

async fn ask(links: &Links, name: &NodeName, ask: &Ask, patience: Duration) -> Option<Told> {
    poll::ask(links, name, &question(ask, patience), Told::decode).await
}

fn question(ask: &Ask, patience: Duration) -> Question {
    Question { kind: Kind::Origins, message: ask.encode(), patience }
}

fn seen(reading: OriginReading) -> Seen {
    let OriginReading { distribution, origin, asked, answers, sight, is_failing: _ } = reading;
    let Sight { light, latency, under_way, waiting, share, refused } = sight;
    let trouble = match light {
        Light::Closed => None,
        Light::Open(fault) => Some((false, fault)),
        Light::HalfOpen(fault) => Some((true, fault)),
    };
    let trouble = trouble.map(|(is_half_open, fault)| {
        let fault = fault.as_str().to_owned();
        Trouble { is_half_open, fault }
    });
    let (sent, failed) = (answers.all(), answers.failed());
    Seen {
        distribution,
        origin,
        asked,
        sent,
        failed,
        refused,
        under_way,
        waiting,
        share,
        trouble,
        latency,
    }
}
