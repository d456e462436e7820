//! The zone: its name, its name servers, and the records that only depend on them.

use hickory_proto::rr::rdata::{NS, SOA};
use hickory_proto::rr::{Name, RData, Record};
use model::limits::routing::NAME_SERVERS_MAX;

/// How long resolvers may keep the names of name servers: they seldom change.
const NAME_SERVERS_TTL: u32 = 3_600;
/// What secondary servers would need, of which there are none.
const SECONDARIES: [i32; 3] = [3_600, 600, 604_800];

/// A zone for which this node answers.
#[derive(Clone, Debug)]
pub struct Zone {
    /// Its name.
    pub(crate) name: Name,
    pub(crate) name_servers: Vec<Name>,
    /// How long answers are valid, in seconds.
    pub(crate) ttl: u32,
}

/// What is wrong with the settings of a zone.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadZone {
    /// It has no name servers, or too many.
    #[error("{0} name servers given, expected 1 to {NAME_SERVERS_MAX}, such as ns1.example.com")]
    NameServers(usize),
    /// It is no name.
    #[error("{0:?} given, expected a name such as cdn.example.com")]
    Name(String),
}

impl Zone {
    /// The zone `name`. Answers are valid for `ttl` seconds.
    pub fn new(name: &str, name_servers: &[String], ttl: u32) -> Result<Zone, BadZone> {
        if !(1..=NAME_SERVERS_MAX).contains(&name_servers.len()) {
            return Err(BadZone::NameServers(name_servers.len()));
        }
        let name_servers =
            name_servers.iter().map(|name| full_name(name)).collect::<Result<_, _>>();
        Ok(Zone { name: full_name(name)?, name_servers: name_servers?, ttl })
    }

    /// The number of a name server, if that has its name in this zone.
    pub(crate) fn name_server(&self, name: &Name) -> Option<usize> {
        self.name_servers.iter().position(|one| one == name)
    }

    /// Whether `name` exists even without a site: it is the zone's, or above a name server.
    pub(crate) fn has(&self, name: &Name) -> bool {
        *name == self.name || self.name_servers.iter().any(|server| name.zone_of(server))
    }

    pub(crate) fn ns_records(&self) -> Vec<Record> {
        let record = |server: &Name| {
            Record::from_rdata(self.name.clone(), NAME_SERVERS_TTL, RData::NS(NS(server.clone())))
        };
        self.name_servers.iter().map(record).collect()
    }

    pub(crate) fn soa_record(&self) -> Record {
        let first = self.name_servers[0].clone();
        let contact = self.name.prepend_label("hostmaster").unwrap_or_else(|_| self.name.clone());
        let [refresh, retry, expire] = SECONDARIES;
        let soa = SOA::new(first, contact, 1, refresh, retry, expire, self.ttl);
        Record::from_rdata(self.name.clone(), self.ttl, RData::SOA(soa))
    }
}

/// A name with two labels at least, which ends at the root.
fn full_name(given: &str) -> Result<Name, BadZone> {
    let bad = || BadZone::Name(given.to_owned());
    let mut name = Name::from_ascii(given).map_err(|_| bad())?.to_lowercase();
    name.set_fqdn(true);
    if name.num_labels() < 2 || name.is_wildcard() { Err(bad()) } else { Ok(name) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_zone_needs_a_name_and_name_servers() {
        let servers = ["ns1.cdn.example.com".to_owned()];
        let zone = Zone::new("CDN.example.com", &servers, 20).unwrap();
        assert_eq!(zone.name.to_string(), "cdn.example.com.");
        assert_eq!(zone.ns_records().len(), 1);
        for (name, servers, words) in [
            ("cdn.example.com", &[][..], "0 name servers given"),
            ("cdn.example.com", &["ns1".to_owned()][..], "\"ns1\" given"),
            ("com", &servers, "\"com\" given"),
            ("", &servers, "cdn.example.com"),
            ("a..b", &servers, "cdn.example.com"),
        ] {
            let error = Zone::new(name, servers, 20).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }
}
