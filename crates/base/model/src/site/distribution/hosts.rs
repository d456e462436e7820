//! Whether the viewer's host reaches the origin, and so must select the copy.

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::{HostHeader, Origin};
use crate::url::{Authority, Host};

impl Distribution {
    /// The host under which all aliases share the copies of `behavior`, if they do.
    pub fn shared_host(&self, behavior: &CacheBehavior) -> Option<&Host> {
        if !self.aliases_share_cache
            || behavior.forwards_host()
            || behavior.cache_policy.is_disabled()
        {
            return None;
        }
        let ignores_host = |origin: &Origin| {
            !origin.rewrite_location && !matches!(origin.host, None | Some(HostHeader::Viewer))
        };
        self.aliases.first().filter(|_| self.origins_of(behavior).all(ignores_host))
    }
}

impl CacheBehavior {
    /// The `Host` that `origin` gets for a request to `requested`.
    pub fn host_for(&self, origin: &Origin, requested: &Authority) -> Authority {
        if self.forwards_host() { requested.clone() } else { origin.host_for(requested) }
    }

    fn forwards_host(&self) -> bool {
        self.cache_policy.forward_host || self.origin_request_policy.forward_host
    }
}
