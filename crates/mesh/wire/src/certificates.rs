//! Queries about the certificates that a node shows to viewers.

use std::time::Duration;

use model::limits::COMMAND_BYTES_MAX;
use model::{DistributionName, Host};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

const LIMITS: Limits = Limits {
    request_bytes: 1024,
    response_bytes: COMMAND_BYTES_MAX,
    timeout: Duration::from_secs(2),
};

/// The domains of a site for which the node has a certificate, of the mesh or in a file.
#[derive(Serialize, Deserialize)]
pub struct GetHttpsDomains(pub DistributionName);
query!("certificates.domains", GetHttpsDomains => Vec<Host>, LIMITS);
