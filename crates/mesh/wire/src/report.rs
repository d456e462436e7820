//! The one query for what a node knows of itself. It names the sections that it wants.
//!
//! Request and report travel as JSON, and whatever is missing has its default. So a later release can
//! add sections and fields.

use std::collections::BTreeSet;
use std::time::Duration;

use model::dns::DelegationReport;
use model::limits::FRAME_BYTES_MAX;
use model::traffic::{Rank, Refusals, RuleCounts};
use model::{DistributionName, Host, NodeName};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use crate::caches::{Cache, Eviction, Refetched, Urls};
use crate::images::ImageSite;
use crate::incidents::{OwnProblems, ProblemIds};
use crate::origins::{Fallback, OriginStatus, Overload};
use crate::query::{Limits, Query};
use crate::site_errors::SiteErrors;
use crate::timeline::{Links, Steps};
use crate::traffic::{Calls, Figures, Hop, KeyError};
use crate::versioned::VersionedSite;

/// Under one second, so that a dead node does not stall `shoal top` or the console.
const LIVE_TIMEOUT: Duration = Duration::from_millis(900);

/// A part of a [`NodeReport`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Section {
    /// `cache`, `refetched` and `is_copy_on_write`.
    Cache,
    /// `eviction`, of one of these URLs.
    Eviction(Urls),
    /// `traffic` and `rules` of the last minutes. With a site, the URLs are its own.
    Traffic { minutes: u32, by: Rank, site: Option<DistributionName> },
    /// `timeline`, of these sites or of all.
    Timeline(Option<BTreeSet<DistributionName>>),
    /// `links`.
    Links,
    /// `hops`, of the trace with this id.
    Hops(u128),
    /// `origins`.
    Origins,
    /// `functions`.
    Functions,
    /// `images`.
    Images,
    /// `versioned_files`.
    VersionedFiles,
    /// `https_domains`, of this site.
    HttpsDomains(DistributionName),
    /// `local_origins`.
    Capabilities,
    /// `health`, with the counts of these sites in any case.
    Health(Vec<DistributionName>),
    /// `last_problems`.
    LastProblems,
    /// `delegation`.
    Delegation,
}

/// What one node knows of itself. Sections that were not wanted are empty.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeReport {
    /// Its memory and disks.
    pub cache: Cache,
    /// What a larger cache would save.
    pub refetched: Refetched,
    /// Whether a disk's file system writes to new blocks, so that overwritten bytes stay on the device.
    pub is_copy_on_write: bool,
    /// The last eviction from memory, if the node remembers one.
    pub eviction: Option<Eviction>,
    /// Its viewers' requests.
    pub traffic: Figures,
    /// The matches of each rule.
    pub rules: Vec<RuleCounts>,
    /// The last five minutes.
    pub timeline: Steps,
    /// Where it has sent requests.
    pub links: Links,
    /// What it did for a trace.
    pub hops: Vec<Hop>,
    /// What it has seen of each origin, without the settings.
    pub origins: Vec<OriginStatus>,
    /// The calls of each function.
    pub functions: Vec<(String, Calls)>,
    /// The counts of each site that has any.
    pub images: Vec<(DistributionName, ImageSite)>,
    /// The same.
    pub versioned_files: Vec<(DistributionName, VersionedSite)>,
    /// The domains for which it has a certificate, of the mesh or in a file.
    pub https_domains: Vec<Host>,
    /// The sites for which it has a folder or socket.
    pub local_origins: Vec<String>,
    /// What a diagnosis needs.
    pub health: NodeHealth,
    /// The problems that it has last found, for the metrics of others.
    pub last_problems: ProblemIds,
    /// The zone that is delegated to the mesh, if the node leads.
    pub delegation: Option<DelegationReport>,
}

/// What one node contributes to a diagnosis.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeHealth {
    /// Its figures for this minute and the one before, and the functions that fail.
    pub figures: Figures,
    /// What it has refused lately.
    pub refusals: Refusals,
    /// The counts of the sites with errors, of the wanted ones and of the busiest.
    pub errors: Vec<(DistributionName, SiteErrors)>,
    /// The origins that fail.
    pub outages: Vec<OriginOutage>,
    /// The origins with an adaptive limit that cache misses wait for.
    pub overloads: Vec<Overload>,
    /// The origins to which it cannot connect, although another node can.
    pub fallbacks: Vec<Fallback>,
    /// The nodes that it reaches only through another, each with that one.
    pub detours: Vec<(NodeName, NodeName)>,
    /// The issuers of JWTs whose keys it has lately failed to fetch.
    pub key_errors: Vec<KeyError>,
    /// What only it knows to be wrong.
    pub own: OwnProblems,
}

/// An origin that fails at one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OriginOutage {
    /// The site that names it.
    pub site: DistributionName,
    /// Its id there.
    pub origin: String,
    /// Since when, in seconds since 1970.
    pub since: u64,
    /// Why the node avoids it, as the word that metrics have.
    pub fault: Option<String>,
}

/// Asks for these sections. One that a node does not know is left out.
#[derive(Serialize, Deserialize)]
pub struct GetReport(Vec<String>);

impl GetReport {
    /// The query for `sections`.
    pub fn of(sections: &[Section]) -> GetReport {
        GetReport(sections.iter().flat_map(serde_json::to_string).collect())
    }

    /// The sections that this release knows.
    pub fn sections(&self) -> Vec<Section> {
        self.0.iter().flat_map(|it| serde_json::from_str(it)).collect()
    }
}

impl Query for GetReport {
    const NAME: &'static str = "report";
    const LIMITS: Limits = Limits {
        request_bytes: 1024 * 1024,
        response_bytes: FRAME_BYTES_MAX - 1024,
        timeout: Duration::from_secs(3),
    };
    type Response = Json<NodeReport>;

    fn limits(&self) -> Limits {
        let is_live = |it: &Section| {
            matches!(
                it,
                Section::Health(_) | Section::Timeline(_) | Section::Links | Section::Hops(_)
            )
        };
        match self.sections().iter().any(is_live) {
            true => Self::LIMITS.with_timeout(LIVE_TIMEOUT),
            false => Self::LIMITS,
        }
    }
}

/// A value that is a string of JSON in a message.
pub struct Json<T>(pub T);

impl<T: Serialize> Serialize for Json<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&serde_json::to_string(&self.0).map_err(ser::Error::custom)?)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Json<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json<T>, D::Error> {
        serde_json::from_str(&String::deserialize(deserializer)?)
            .map(Json)
            .map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    #[test]
    fn sections_and_fields_of_a_later_release_are_left_out() {
        let GetReport(mut sections) = GetReport::of(&[Section::Hops(u128::MAX)]);
        sections.push(r#"{"weather":{"days":3}}"#.into());
        assert!(matches!(GetReport(sections).sections()[..], [Section::Hops(u128::MAX)]));
        let later =
            codec::encode(&r#"{"weather":"rain","health":{"wind":3},"is_copy_on_write":true}"#);
        let Json(report): Json<NodeReport> = codec::decode(&later, later.len()).unwrap();
        assert!(report.is_copy_on_write && report.origins.is_empty());
    }

    #[test]
    fn only_live_views_have_a_short_timeout() {
        let timeout = |section| GetReport::of(&[section]).limits().timeout;
        assert!(timeout(Section::Health(Vec::new())) < Duration::from_secs(1));
        assert!(timeout(Section::Cache) > Duration::from_secs(1));
    }
}
