//! The network side of checking a new site.

use std::net::IpAddr;
use std::time::Duration;

use http::{HeaderMap, Method};
use model::{Authority, Host, Origin, Party, sort};
use ports::{Body, OriginRequest, Origins};
use tokio::net::lookup_host;
use tokio::time::timeout;

/// Somebody waits in front of a form.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The addresses of `host`. For a wildcard, those of `www` in its place.
pub(super) async fn look_up(host: &Host) -> Vec<IpAddr> {
    if acme::is_reserved(host) {
        return Vec::new();
    }
    let found = timeout(TIMEOUT, lookup_host((host.as_str().replace('*', "www"), 0))).await;
    let addresses = found.into_iter().flatten().flatten().map(|address| address.ip());
    sort::distinct(addresses)
}

/// Asks as a viewer's request would, so that `origins.public_only` holds.
pub(super) async fn probe(
    origins: &dyn Origins,
    origin: &Origin,
    host: Authority,
) -> Result<u16, String> {
    let below = origin.origin_path.as_ref().map_or("", |path| path.as_str());
    let request = OriginRequest {
        method: Method::GET,
        tls: origin.uses_tls(false),
        host,
        forwarded_host: None,
        target: format!("{below}/"),
        headers: HeaderMap::new().into(),
        body: Body::Empty,
        websocket: None,
        interim: None,
        party: Party::NOBODY,
        site: None,
        connection: None,
    };
    let answer = timeout(TIMEOUT, origins.fetch(origin, request)).await;
    let answer = answer.map_err(|_| format!("timeout after {} s", TIMEOUT.as_secs()))?;
    answer.map(|answer| answer.status.as_u16()).map_err(|error| error.to_string())
}
