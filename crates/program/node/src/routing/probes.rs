//! Probes edges for the leader and for name servers, at the addresses that these edges publish.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use control::State;
use dns_records::{AllFacts, domains, viewer_ports};
use edge::HEALTH_HOST;
use follow::join_all;
use http::Method;
use http::header::CACHE_CONTROL;
use http_client::Call;
use model::limits::routing::DNS_DOMAINS_MAX;
use model::{NodeName, sort};
use tokio::time::timeout;
use wire::dns::{ProbeEdges, ProbeNameServers, Probed};
use wire::gossip::Facts;

const TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn of_edges(
    ProbeEdges(targets): ProbeEdges,
    facts: &AllFacts,
    state: &State,
    certificates: Option<&gateway::Certificates>,
) -> Probed {
    let [http_port, https_port] = viewer_ports(facts);
    let probe = |(edge, address)| async move {
        let said = publisher(facts, &edge, address)?;
        let http = is_edge_at(SocketAddr::new(address, http_port.unwrap_or(said.http?.port())));
        let https = async {
            let Some(port) =
                said.https_port.filter(|it| https_port.is_none_or(|usual| usual == *it))
            else {
                return false;
            };
            matches!(timeout(TIMEOUT, http_client::connect((address, port))).await, Ok(Ok(_)))
        };
        let (http, https) = tokio::join!(http, https);
        Some([http, https])
    };
    let lacks = |host: &&model::Host| certificates.is_none_or(|it| !it.cover(host.as_str()));
    let (domains, domains_hash) = domains(state);
    let in_zone = state
        .distributions()
        .filter(|it| state.zone().is_some() && it.viewer_certificate.is_some());
    let in_zone = in_zone.flat_map(|it| &it.aliases).filter(lacks).take(DNS_DOMAINS_MAX);
    let without_certificate =
        sort::distinct(domains.into_iter().filter(lacks).chain(in_zone).cloned());
    Probed {
        reached: join_all(targets.into_iter().map(probe)).await,
        domains_hash,
        without_certificate,
    }
}

pub(crate) async fn of_name_servers(
    ProbeNameServers(targets): ProbeNameServers,
    facts: &AllFacts,
    state: &State,
) -> Vec<Option<bool>> {
    let probe = |(edge, address)| async move {
        publisher(facts, &edge, address)?;
        let zone = state.delegation()?.zone.name.as_str();
        Some(
            timeout(TIMEOUT, dns::probe((address, dns::PORT).into(), zone))
                .await
                .is_ok_and(|it| it.is_ok()),
        )
    };
    join_all(targets.into_iter().map(probe)).await
}

/// The facts of `edge`, if it publishes `address`. No other address is probed.
fn publisher<'a>(facts: &'a AllFacts, edge: &NodeName, address: IpAddr) -> Option<&'a Facts> {
    let (said, _) = facts.get(edge)?;
    said.front.as_ref()?.addresses.iter().any(|it| it.to_canonical() == address).then_some(said)
}

/// Whether the health request gets an edge's answer, and not that of a web server on its machine.
async fn is_edge_at(address: SocketAddr) -> bool {
    let call = Call { method: Method::HEAD, ..Call::get(HEALTH_HOST, "/") };
    let answer = http_client::send(address, call, TIMEOUT).await;
    answer.is_ok_and(|it| {
        it.status.is_success() && it.headers.get(CACHE_CONTROL).is_some_and(|it| it == "no-store")
    })
}
