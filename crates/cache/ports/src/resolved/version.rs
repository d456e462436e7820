//! Tells the next tier which version of its distribution a request has, so that all tiers use the
//! same one.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};
use model::rollout::RolloutId;

const VERSION: HeaderName = HeaderName::from_static("shoal-version");

/// Names `version`, and no other that a viewer may have made up.
pub fn tell(version: RolloutId, headers: &mut Arc<HeaderMap>) {
    take(headers);
    if version != RolloutId::default() {
        Arc::make_mut(headers).insert(VERSION, HeaderValue::from(version.0));
    }
}

/// Removes what [`tell`] has added, and returns it.
pub fn take(headers: &mut Arc<HeaderMap>) -> RolloutId {
    let told = headers.contains_key(VERSION).then(|| Arc::make_mut(headers).remove(VERSION));
    told.flatten().and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or_default()
}
