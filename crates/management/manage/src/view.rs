//! The JSON types of the API, for requests and answers.
//!
//! Names are in snake case and end with their unit, and unknown keys in requests are refused. What
//! each node reports for itself is defined in `wire`.

mod status;
mod command;
mod invalidation;
mod resource;
mod distribution;
mod invite;
mod region;
mod retirement;
mod certificate;
mod authority;
mod origin;
mod warm;
mod cache;
mod trace;
mod traffic;
mod timeline;
mod ranking;
mod notification;
mod dns;
mod link;
mod site_file;
mod site_check;
mod route;
mod function;
mod advice;
mod process;
mod token;
mod tunnel;
mod versioned;
mod images;
mod history;
mod audit;
mod backup;
mod address;
mod rollout;
mod rehearsal;

use follow::nodes::Responses;

pub use self::advice::*;
pub use address::*;
pub use audit::*;
pub use authority::*;
pub use backup::*;
pub use cache::*;
pub use certificate::*;
pub use command::*;
pub use distribution::*;
pub use dns::*;
pub use function::*;
pub use history::*;
pub use images::*;
pub use invalidation::*;
pub use invite::*;
pub use link::*;
pub use notification::*;
pub use origin::*;
pub use process::*;
pub use ranking::*;
pub use region::*;
pub use rehearsal::*;
pub use resource::*;
pub use retirement::*;
pub use rollout::*;
pub use route::*;
pub use site_check::*;
pub use site_file::*;
pub use status::*;
pub use timeline::*;
pub use token::*;
pub use trace::*;
pub use traffic::*;
pub use tunnel::*;
pub use versioned::*;
pub use warm::*;
pub use wire::caches::{ByOwnership, Cache, CacheDisk, CacheUsage, Hits as CacheHits, Occupancy};
pub use wire::gossip::Canary;
pub use wire::images::ImageSite;
pub use wire::origins::{AvoidedBy, OriginRequests, OriginStatus};
pub use wire::versioned::VersionedSite;

/// The nodes that did not answer. Reports do not cross releases.
pub(crate) fn silent<T>(responses: &Responses<T>) -> Vec<String> {
    let names = responses.iter().filter_map(|(node, response)| match response.as_ref().err()? {
        wire::query::QueryError::Unsupported => Some(format!("{node} (another release)")),
        _ => Some(node.to_string()),
    });
    names.collect()
}
