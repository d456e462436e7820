//! The zone below which every distribution has a name that leads viewers to their edge.

use serde::{Deserialize, Serialize};

use crate::name::DistributionName;
use crate::url::Host;

/// A zone of the DNS for which nodes of the mesh answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zone {
    /// Its name, such as `cdn.example.com`.
    pub name: Host,
    /// How long its answers are valid, in seconds.
    pub ttl_seconds: u32,
}

impl Zone {
    /// The host name of `distribution` in this zone.
    pub fn host_of(&self, distribution: &DistributionName) -> Option<Host> {
        Host::parse(&format!("{distribution}.{}", self.name)).ok()
    }

    /// Whether `host` is the zone's name or below it.
    pub fn contains(&self, host: &Host) -> bool {
        let labels = host.as_str().strip_suffix(self.name.as_str());
        labels.is_some_and(|labels| labels.is_empty() || labels.ends_with('.'))
    }

    /// The distribution that has this host name here, if there is one of that name.
    pub fn distribution_at(&self, host: &Host) -> Option<DistributionName> {
        let label = host.as_str().strip_suffix(self.name.as_str())?.strip_suffix('.')?;
        label.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distribution_has_one_name_in_the_zone() {
        let zone = Zone { name: Host::parse("cdn.example.com").unwrap(), ttl_seconds: 20 };
        let shop = "shop".parse().unwrap();
        let host = zone.host_of(&shop).unwrap();
        assert_eq!(host.as_str(), "shop.cdn.example.com");
        assert_eq!(zone.distribution_at(&host), Some(shop));
        for other in ["cdn.example.com", "shopcdn.example.com", "a.shop.cdn.example.com", "a.b"] {
            assert_eq!(zone.distribution_at(&Host::parse(other).unwrap()), None, "{other}");
            let is_inside = ["cdn.example.com", "a.shop.cdn.example.com"].contains(&other);
            assert_eq!(zone.contains(&Host::parse(other).unwrap()), is_inside, "{other}");
        }
    }
}
