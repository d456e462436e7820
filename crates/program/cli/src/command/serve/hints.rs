//! The commands that `shoal serve` suggests. Each must work when it is pasted.

use std::net::{Ipv4Addr, SocketAddr};

use model::{Distribution, Host};

/// The ports of a node for viewers.
#[derive(Clone, Copy)]
pub(super) struct Ports {
    pub(super) http: SocketAddr,
    pub(super) https: Option<SocketAddr>,
}

/// Whether `site` answers requests for `localhost`.
pub(super) fn is_for_localhost(site: &Distribution) -> bool {
    site.aliases.iter().any(|it| ["*", "localhost"].contains(&it.as_str()))
}

/// Requests `/` of `site` from this node, wherever the DNS leads.
pub(super) fn curl(site: &Distribution, Ports { http, https }: Ports) -> String {
    let plain = format!("http://{}/", reached_at(http));
    let Some(domain) = site.aliases.first().filter(|_| !is_for_localhost(site)).map(example) else {
        return format!("curl -I {plain}");
    };
    match https.filter(|_| site.viewer_certificate.is_some_and(|it| it.certificate.is_some())) {
        Some(listen) => format!("curl -I --connect-to '::{}' https://{domain}/", address(listen)),
        None => format!("curl -I -H 'Host: {domain}' {plain}"),
    }
}

/// A name that `host` covers.
pub(super) fn example(host: &Host) -> String {
    host.as_str().replace('*', "www")
}

/// The address that a program on this machine uses for `listen`.
pub(super) fn reached_at(listen: SocketAddr) -> String {
    match listen.ip() {
        ip if ip.is_unspecified() || ip == Ipv4Addr::LOCALHOST => {
            format!("localhost:{}", listen.port())
        }
        _ => listen.to_string(),
    }
}

fn address(listen: SocketAddr) -> SocketAddr {
    if listen.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, listen.port()).into() } else { listen }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn curl_names_a_domain_that_the_site_answers() {
        let ports = Ports { http: "[::]:80".parse().unwrap(), https: "[::]:443".parse().ok() };
        let auto = json!({ "certificate": "auto" });
        for (aliases, certificate, expected) in [
            (json!(["*"]), json!(null), "curl -I http://localhost:80/"),
            (
                json!(["*.a.test"]),
                json!(null),
                "curl -I -H 'Host: www.a.test' http://localhost:80/",
            ),
            (json!(["a.test"]), auto, "curl -I --connect-to '::127.0.0.1:443' https://a.test/"),
        ] {
            let site = json!({ "name": "a", "origin": "http://app", "aliases": aliases, "viewer_certificate": certificate });
            assert_eq!(curl(&control::from_json(site).unwrap(), ports), expected);
        }
    }
}
