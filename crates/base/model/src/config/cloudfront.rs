//! The values of CloudFront's API that the log and requests need too.

use serde::{Deserialize, Serialize};

use crate::name::DistributionName;
use crate::url::Host;

/// Where distributions get their own domain name if the mesh has no zone (RFC 6761 §6.3).
pub const LOCAL_ZONE: &str = "shoal.localhost";

/// An invalidation as a client of CloudFront's API has sent it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvalidationBatch {
    /// Creates only one invalidation of a distribution.
    pub caller_reference: String,
    /// Paths and `#tags`.
    pub paths: Vec<String>,
}

/// Whether `host` is a name in [`LOCAL_ZONE`], for which no CA issues a certificate.
pub fn is_local_name(host: &Host) -> bool {
    host.as_str().split_once('.').is_some_and(|(_, zone)| zone == LOCAL_ZONE)
}

/// The id of a distribution: its name, in upper case if it has the form of CloudFront's ids.
pub fn distribution_id(name: &DistributionName) -> String {
    let name = name.as_str();
    let is_id = matches!(name.as_bytes(), [b'e', b'0'..=b'9', rest @ ..]
        if rest.len() == 12 && rest.iter().all(u8::is_ascii_alphanumeric));
    if is_id { name.to_ascii_uppercase() } else { name.to_owned() }
}
