//! The addresses of this node that name servers hand out.

use std::net::{IpAddr, Ipv6Addr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use flow::is_public;
use follow::Replica;
use model::Member;

use crate::config::Config;

/// Where viewers reach it.
pub(super) fn of_edge(config: &Config, me: &Member) -> Vec<IpAddr> {
    let ports = [Some(config.http), config.https].into_iter().flatten();
    let mut all = advertised(config, me, config.http.ip());
    all.retain(|address| !ports.clone().any(|port| is_closed(*address, port.ip())));
    all
}

/// Where resolvers reach it, if its name server is bound to `listen`. A private one is behind a NAT.
pub(super) fn of_name_server(config: &Config, me: &Member, listen: IpAddr) -> Vec<IpAddr> {
    let mut all = advertised(config, me, listen);
    all.retain(|it| {
        !is_closed(*it, listen) && (listen.is_unspecified() || it.is_ipv4() == listen.is_ipv4())
    });
    let is_reached =
        !listen.is_unspecified() && (is_public(listen) || listen.is_loopback() || all.is_empty());
    if is_reached { vec![listen] } else { all }
}

/// Warns of the addresses that viewers cannot use, once the mesh has a zone.
pub(crate) fn warn(
    config: &Config,
    me: &Member,
    replica: Arc<Replica>,
) -> impl Future<Output = ()> + use<> {
    let open = of_edge(config, me);
    let is_chosen = !config.routing.addresses.is_empty() || me.address.ip().is_loopback();
    let all = advertised(config, me, config.http.ip());
    async move {
        while replica.state().zone().is_none() {
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
        for address in all {
            if !open.contains(&address) {
                tracing::warn!(
                    "DNS answers leave out {address}, since this edge does not listen there: listen \
                     on [::], or change http.advertise"
                );
            } else if !is_chosen && !is_public(address) {
                tracing::warn!(
                    "DNS answers have the private address {address}: set http.advertise to the one \
                     that viewers reach"
                );
            }
        }
    }
}

fn advertised(config: &Config, me: &Member, listen: IpAddr) -> Vec<IpAddr> {
    match &config.routing.addresses[..] {
        [] => vec![if listen.is_unspecified() { me.address.ip() } else { listen }],
        given => given.to_vec(),
    }
}

/// Another machine's address may be a load balancer's, and a port on loopback has a proxy.
fn is_closed(address: IpAddr, listen: IpAddr) -> bool {
    let is_own = || UdpSocket::bind((address, 0)).is_ok();
    let may_have_both = listen == Ipv6Addr::UNSPECIFIED || listen.is_loopback();
    !may_have_both && address.is_ipv4() != listen.is_ipv4() && is_own()
}
