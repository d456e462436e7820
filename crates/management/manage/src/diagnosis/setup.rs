//! Troubles that show in the configuration, before any viewer meets them.

use std::fmt;

use super::{Outage, Trouble, first};

/// What is known of a mesh besides its figures.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// The certificates that have an error.
    pub certificates: Vec<CertificateError>,
    /// The distributions with a geo restriction.
    pub geo_restricted: Vec<String>,
    /// The edges that have no countries file.
    pub edges_without_countries: Vec<String>,
    /// What nodes know of origins, while any fails.
    pub origins: Vec<OriginDetail>,
    /// The nodes that others avoid.
    pub slow_nodes: Vec<SlowNode>,
}

/// A node that others have ejected as an outlier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowNode {
    /// Its name.
    pub node: String,
    /// What one of them has measured.
    pub reason: wire::gossip::Slowness,
    /// Their names.
    pub avoided_by: Vec<String>,
}

/// The address of an origin, and its fault.
#[derive(Clone, Debug)]
pub struct OriginDetail {
    /// Its site.
    pub distribution: String,
    /// Its id.
    pub origin: String,
    /// Its host and port.
    pub server: String,
    /// Why a node avoids it, as the word that metrics have.
    pub fault: Option<String>,
}

/// A certificate that cannot be ordered or served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateError {
    /// Its name; the host, if it is ordered.
    pub name: String,
    /// Whether the mesh orders it.
    pub is_ordered: bool,
    /// The last error.
    pub error: String,
}

impl Setup {
    /// The address of a failing origin, and the cause.
    pub(super) fn describe(&self, outage: &Outage) -> Option<String> {
        let is_it = |it: &&OriginDetail| {
            it.distribution == outage.distribution && it.origin == outage.origin
        };
        let OriginDetail { server, fault, .. } = self.origins.iter().find(is_it)?;
        let cause = match fault.as_deref() {
            Some("unreachable") => "cannot be connected to",
            Some("connect-timeout") => "does not accept connections in time",
            Some("response-timeout") => "does not respond in time",
            Some("slow") => "is slow",
            Some("broken-body") => "breaks off its responses",
            Some("status") => "answers with 5xx",
            Some(_) | None => "answers with errors, or not at all",
        };
        Some(format!("{server} {cause}"))
    }

    pub(super) fn troubles(&self) -> Vec<Trouble> {
        let (edges, distributions) = (&self.edges_without_countries, &self.geo_restricted);
        let countries = (!edges.is_empty() && !distributions.is_empty()).then(|| {
            Trouble::NoCountries { edges: edges.clone(), distributions: distributions.clone() }
        });
        let certificates = self.certificates.iter().cloned().map(Trouble::Certificate);
        countries.into_iter().chain(first(certificates, "in `shoal get certificates`")).collect()
    }
}

impl fmt::Display for CertificateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CertificateError { name, is_ordered, error } = self;
        match is_ordered {
            true => write!(f, "the certificate order for {name} fails: {error}"),
            false => write!(f, "the certificate {name} cannot be served: {error}"),
        }
    }
}
