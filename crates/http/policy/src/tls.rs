//! Viewers' TLS connections: which terms a distribution sets for them, which certificates fit a
//! name, and which requests a connection may carry.
//!
//! A connection is made for one name, the one in its ClientHello (SNI), and its terms are those of
//! the distribution that answers for this name. Browsers also use it for other hosts that the
//! certificate covers (RFC 9113 §9.1.1), and anybody can name any host. A request is only answered
//! if the distribution of its host has the same terms; otherwise the host's security policy could
//! be avoided by connecting for another name.

use model::{ClientRoots, Distribution, Host, HttpVersion, SecurityPolicy};

/// What a distribution demands of TLS connections.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TlsTerms {
    /// The protocol versions and ciphers.
    pub security: SecurityPolicy,
    /// The versions of HTTP.
    pub http: HttpVersion,
    /// The CAs whose certificates viewers are asked for.
    pub client_roots: Option<ClientRoots>,
}

/// The terms that `distribution` sets.
pub fn tls_terms(distribution: &Distribution) -> TlsTerms {
    let certificate = distribution.viewer_certificate.unwrap_or_default();
    TlsTerms {
        security: certificate.minimum_protocol_version,
        http: distribution.http_version.unwrap_or_default(),
        client_roots: distribution.client_roots.clone(),
    }
}

/// The aliases of `distribution` that are not covered by any certificate, if it has a
/// `viewer_certificate`. `*` covers whatever the certificates do.
pub fn uncovered<'a>(
    distribution: &'a Distribution,
    cover: impl Fn(&str) -> bool + 'a,
) -> impl Iterator<Item = &'a Host> + 'a {
    let aliases = distribution.aliases.iter().filter(|alias| alias.as_str() != "*");
    let wants_tls = distribution.viewer_certificate.is_some();
    aliases.filter(move |alias| wants_tls && !cover(alias.as_str()))
}

/// Whether a request for a host of `asked` came over a connection that was made for a host of
/// `connected`, and that `asked` would not have accepted.
pub fn is_misdirected(asked: &Distribution, connected: Option<&Distribution>) -> bool {
    connected.is_none_or(|connected| tls_terms(connected) != tls_terms(asked))
}

/// The value of `Alt-Svc` (RFC 7838) by which viewers learn that they can use HTTP/3 at `port`, as
/// CloudFront sends it.
pub fn http3_offer(port: u16) -> String {
    String::with_capacity(24) + "h3=\":" + itoa::Buffer::new().format(port) + "\"; ma=86400"
}

#[cfg(test)]
mod tests {
    use model::ViewerCertificate;

    use super::*;
    use crate::testing::distribution;

    #[test]
    fn aliases_without_a_certificate_are_found_where_tls_is_wanted() {
        let aliases = ["a.example", "*.b.example", "*"].map(|alias| Host::parse(alias).unwrap());
        let mut site = Distribution { aliases: aliases.into(), ..distribution(Vec::new()) };
        let missing = |site: &Distribution, covered: &str| {
            uncovered(site, |host| host == covered).map(Host::to_string).collect::<Vec<_>>()
        };
        assert!(missing(&site, "a.example").is_empty());
        site.viewer_certificate = Some(ViewerCertificate::default());
        assert_eq!(missing(&site, "a.example"), ["*.b.example"]);
        assert_eq!(missing(&site, "*.b.example"), ["a.example"]);
    }

    #[test]
    fn a_connection_carries_requests_for_hosts_with_the_same_terms() {
        let with = |security, http| {
            let viewer_certificate = Some(ViewerCertificate {
                minimum_protocol_version: security,
                ..ViewerCertificate::default()
            });
            Distribution {
                viewer_certificate,
                http_version: Some(http),
                ..distribution(Vec::new())
            }
        };
        let [lax, _, strict] = SecurityPolicy::ALL;
        let plain = distribution(Vec::new());
        for (asked, connected, expect) in [
            (&plain, Some(&plain), false),
            (&plain, Some(&with(lax, HttpVersion::Http2)), false),
            (&with(strict, HttpVersion::Http2), Some(&plain), true),
            (&plain, Some(&with(strict, HttpVersion::Http2)), true),
            (&with(lax, HttpVersion::Http1), Some(&plain), true),
            (&plain, None, true),
        ] {
            assert_eq!(is_misdirected(asked, connected), expect, "{asked:?} {connected:?}");
        }
    }
}
