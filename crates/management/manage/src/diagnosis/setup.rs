//! Troubles that show in the configuration, before any viewer meets them.

use std::collections::BTreeMap;
use std::fmt;

use model::rollout::RolloutId;

use super::{Outage, Trouble};
use crate::view;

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
    /// The sites that have errors or a failing origin.
    pub sites: BTreeMap<String, SiteSetup>,
    /// The rollouts that have failed.
    pub rollbacks: Vec<Rollback>,
    /// Problems that need no judgement: those that may explain others, and the rest.
    pub causes: Vec<view::Trouble>,
    pub warnings: Vec<view::Trouble>,
}

/// What the log says about one site.
#[derive(Clone, Debug, Default)]
pub struct SiteSetup {
    /// The ids of the origins in each group or pool.
    pub groups: Vec<Vec<String>>,
    /// The names of its functions.
    pub functions: Vec<String>,
    /// When it or anything that it uses was last changed, in seconds since 1970, and what.
    pub last_change: Option<(u64, String)>,
    /// Its running rollout.
    pub rollout: Option<RolloutId>,
}

/// A rollout that the mesh has rolled back by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rollback {
    pub id: RolloutId,
    /// The site for which the candidate was worse.
    pub site: String,
    pub reason: String,
    /// In seconds since 1970.
    pub at: u64,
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
    /// When a rollout of `site` was last rolled back; 0 if none was.
    pub(super) fn rolled_back_at(&self, site: &str) -> u64 {
        self.rollbacks.iter().filter(|it| it.site == site).map(|it| it.at).max().unwrap_or(0)
    }

    /// The address of a failing origin, and the cause.
    pub(super) fn describe(&self, outage: &Outage) -> Option<String> {
        // Both versions count under one id, and they may have different addresses.
        if let Some(id) = self.sites.get(&outage.distribution).and_then(|site| site.rollout) {
            return Some(format!("see `shoal rollout status` for its version in rollout {id}"));
        }
        let is_it = |it: &&OriginDetail| {
            it.distribution == outage.distribution && it.origin == outage.origin
        };
        let OriginDetail { server, fault, .. } = self.origins.iter().find(is_it)?;
        let cause = match fault.as_deref() {
            Some("unreachable") => "refuses or drops connections",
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
        countries.into_iter().chain(certificates).collect()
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
