//! The test of a notification.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A test that the receiver has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NotificationTest {
    /// The node that has sent it.
    pub node: String,
    /// What was tested: `url`, `heartbeat_url` or both.
    pub tested: Vec<String>,
}
