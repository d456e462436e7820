//! Clients of rate limits, in runs with the profile `limits`: two far above their limits and one
//! just below, each at random edges. First the mesh is partitioned again and again, then it is
//! whole.

use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, Method, StatusCode, Version};
use model::behavior::FixedResponse;
use model::rule::{Conditions, Period, RateLimit};
use model::{Distribution, FieldValue, Host, Prefix, Rule, Viewer};
use ports::{Body, Scheme};
use serve::Request;

use crate::dice::Dice;
use crate::executor::Owner;
use crate::history::limited::Limited;
use crate::stage::Stage;

const HOST: &str = "limited.example";
/// The period of all limits.
pub(crate) const PER: Duration = Duration::from_secs(60);
/// For how long there are partitions.
pub(crate) const PARTITIONED: Duration = Duration::from_secs(75);

/// A client with its own limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Client {
    pub(crate) limit: u32,
    /// What it sends in each period, evenly.
    pub(crate) sends: u32,
}

pub(crate) const CLIENTS: [Client; 3] = [
    Client { limit: 600, sends: 3_000 },
    Client { limit: 10, sends: 60 },
    Client { limit: 600, sends: 598 },
];

/// A site that answers by itself, with a rule for each client.
pub(crate) fn distribution() -> Distribution {
    let name = "limited".parse().expect("a DNS label");
    let mut site = Distribution::of_origin(name, "http://origin.example").expect("a URL");
    site.aliases = vec![Host::parse(HOST).expect("a host")];
    let content_type = FieldValue::parse("text/plain").expect("printable ASCII");
    let fixed = FixedResponse { response_code: 200, content_type, body: String::new() };
    site.default_cache_behavior.fixed_response = Some(fixed);
    for (number, client) in CLIENTS.iter().enumerate() {
        let (requests, per) = (client.limit, Period::parse("1m").expect("a period"));
        let (by, only_misses, statuses) = Default::default();
        let address = vec![Prefix::around(viewer(number).address(), 32)];
        let rule = Rule {
            when: Conditions { address, ..Conditions::default() },
            rate_limit: Some(RateLimit { requests, per, by, only_misses, statuses }),
            ..Rule::default()
        };
        site.rules.edit(|rules| rules.push(rule));
    }
    site
}

/// Starts the clients, which send requests until the time `until`.
pub(crate) fn spawn(stage: &Arc<Stage>, rng: &mut Dice, until: Duration) {
    for client in 0..CLIENTS.len() {
        stage.setting.clock.spawn(Owner::WORLD, send(stage.clone(), client, rng.fork(), until));
    }
}

async fn send(stage: Arc<Stage>, client: usize, mut rng: Dice, until: Duration) {
    let edges: Vec<_> = stage.setting.scenario.edges().collect();
    while stage.setting.now() < until {
        let (node, at) = (*rng.pick(&edges), stage.setting.now());
        let process = stage.process(node).expect("no node is killed in this profile");
        let status = edge::handle(&process.edge, request(client)).await.status;
        assert!([StatusCode::OK, StatusCode::TOO_MANY_REQUESTS].contains(&status), "{status}");
        let is_admitted = status == StatusCode::OK;
        stage.setting.history.write().limited.push(Limited { at, node, client, is_admitted });
        stage.setting.clock.sleep(PER / CLIENTS[client].sends).await;
    }
}

fn request(client: usize) -> Request {
    Request {
        version: Version::HTTP_11,
        method: Method::GET,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host: HOST.to_owned(),
        target: "/".to_owned(),
        headers: HeaderMap::new().into(),
        body: Body::Empty,
        websocket: None,
        viewer: viewer(client),
        interim: None,
    }
}

fn viewer(client: usize) -> Viewer {
    Viewer::at([203, 0, 113, client as u8].into())
}
