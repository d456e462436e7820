//! The methods for origins that get signed requests. Whoever can send a request can do what the
//! node's key may do, so such an origin is only read from, unless the site lists more.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::behavior::{CacheBehavior, Methods};
use crate::distribution::Distribution;

impl Distribution {
    /// The methods that `behavior` allows for the origin that it targets.
    pub fn methods_of(&self, behavior: &CacheBehavior) -> Methods {
        match behavior.allowed_methods {
            Methods::Unlisted if self.signs_for(behavior) => Methods::Reading,
            Methods::Unlisted => Methods::All,
            listed => listed,
        }
    }

    /// Whether requests to the origin of `behavior`, or to any in its group, are signed.
    pub fn signs_for(&self, behavior: &CacheBehavior) -> bool {
        self.origins_of(behavior).any(|origin| origin.access.is_some())
    }

    /// The same as if it listed all methods wherever it lists none, which is how older nodes read
    /// it.
    pub fn with_methods_listed(mut self) -> Distribution {
        for behavior in self.cache_behaviors.iter_mut().chain([&mut self.default_cache_behavior]) {
            if behavior.allowed_methods == Methods::Unlisted {
                behavior.allowed_methods = Methods::All;
            }
        }
        self
    }
}

impl Serialize for Distribution {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Distribution::serialize(self, serializer)
    }
}

/// The derived function, and then: without a signed origin, no list means the same as all methods.
impl<'de> Deserialize<'de> for Distribution {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Distribution, D::Error> {
        let given = Distribution::deserialize(deserializer)?.with_pools_listed();
        let signs = given.origins.iter().any(|origin| origin.access.is_some());
        Ok(if signs { given } else { given.with_methods_listed() })
    }
}
