//! Dynamic updates (RFC 2136) at a zone's primary name server.

use hickory_proto::op::{Message, OpCode, ResponseCode};
use hickory_proto::rr::rdata::{CNAME, TXT};
use hickory_proto::rr::{self, DNSClass, Name, RData, Record};
use http_client::endpoint::wall_clock;
use model::dns::{DnsRecord, RecordMode, RecordType};
use model::dns_provider::DnsProvider;
use model::limits::routing::NAME_SERVERS_MAX;

use crate::name_servers::{NameServer, answers, question, record_of, wire_name, wire_type};
use crate::tsig::TsigKey;
use crate::{Call, Error, Listing, Provider, Zone, ancestors};

pub(crate) struct Primary {
    server: NameServer,
    key: TsigKey,
}

impl Primary {
    pub(crate) fn new(settings: &DnsProvider, key: &str) -> Result<Primary, Error> {
        let key = TsigKey::parse(key).ok_or_else(|| Error::refused("the key is not in Base64"))?;
        Ok(Primary { server: NameServer::new(settings.server.as_deref().unwrap_or_default()), key })
    }

    /// Queries are signed too, since the key may select a view.
    async fn send(&self, message: Message) -> Result<Message, Error> {
        let now = wall_clock().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        let (request, mac) = self.key.sign(&message, now.as_secs())?;
        self.key.verify(&self.server.exchange(&request).await?, &mac)
    }

    async fn query(&self, name: &str, kind: rr::RecordType) -> Result<Vec<Record>, Error> {
        let response = self.send(question(name, kind)?).await?;
        Ok(answers(&response, name)?.cloned().collect())
    }

    async fn update(
        &self,
        zone: &Zone,
        prerequisites: Vec<Record>,
        updates: Vec<Record>,
    ) -> Result<ResponseCode, Error> {
        let mut message = question(&zone.name, rr::RecordType::SOA)?;
        message.metadata.op_code = OpCode::Update;
        message.answers = prerequisites;
        message.authorities = updates;
        Ok(self.send(message).await?.metadata.response_code)
    }

    /// A wildcard answers queries, but meets no prerequisite (§2.4.4).
    async fn is_in_use(&self, listing: &Listing) -> Result<bool, Error> {
        let in_use = whole_set(&wire_name(&listing.name)?, rr::RecordType::ANY, DNSClass::ANY);
        match self.update(&listing.zone, vec![in_use], Vec::new()).await? {
            ResponseCode::NoError => Ok(true),
            ResponseCode::NXDomain => Ok(false),
            code => Err(refusal(code)),
        }
    }

    async fn name_servers(&self, zone: &str) -> Result<Vec<NameServer>, Error> {
        let response = self.send(question(zone, rr::RecordType::NS)?).await?;
        let servers = answers(&response, zone)?.filter_map(|record| {
            let RData::NS(server) = &record.data else { return None };
            let glue = response.additionals.iter().filter(|it| it.name == server.0);
            let glue = glue.filter_map(|it| it.data.ip_addr()).collect();
            Some(NameServer::with_glue(&server.0.to_ascii(), glue))
        });
        Ok(servers.take(NAME_SERVERS_MAX).collect())
    }
}

impl Provider for Primary {
    fn zone<'a>(&'a self, name: &'a str) -> Call<'a, Zone> {
        Box::pin(async move {
            for apex in ancestors(name) {
                let found = self.query(apex, rr::RecordType::SOA).await?;
                if found.iter().any(|it| it.record_type() == rr::RecordType::SOA) {
                    let name_servers = self.name_servers(apex).await?;
                    return Ok(Zone { name: apex.to_owned(), name_servers, ..Zone::default() });
                }
            }
            Err(Error::NoZone(name.to_owned()))
        })
    }

    fn read(&self, mut listing: Listing) -> Call<'_, Listing> {
        Box::pin(async move {
            let mut found = Vec::new();
            // A CNAME comes with the answer for any type.
            let types = listing.types.iter().filter(|it| **it != RecordType::Cname);
            for kind in types.map(|it| wire_type(*it)).chain([rr::RecordType::HTTPS]) {
                found.extend(self.query(&listing.name, kind).await?);
            }
            if found.is_empty() || !self.is_in_use(&listing).await? {
                return Ok(listing);
            }
            for record in found {
                let value =
                    record_of(&record).map_or_else(|| record.data.to_string(), |it| it.value);
                listing.add(&record.record_type().to_string(), &value, record.ttl, "");
            }
            Ok(listing)
        })
    }

    fn replace<'a>(&'a self, from: &'a Listing, to: &'a [DnsRecord]) -> Call<'a, Option<String>> {
        Box::pin(async move {
            let name = wire_name(&from.name)?;
            let (prerequisites, updates) = match from.types.contains(&RecordType::Txt) {
                true => (Vec::new(), single_values(&name, &from.records(), to)?),
                false => whole_sets(&name, &from.records(), to)?,
            };
            match self.update(&from.zone, prerequisites, updates).await? {
                ResponseCode::NoError => Ok(None),
                code => Err(refusal(code)),
            }
        })
    }
}

/// Deletes and adds only the values that differ.
fn single_values(name: &Name, from: &[DnsRecord], to: &[DnsRecord]) -> Result<Vec<Record>, Error> {
    let deleted = from.iter().filter(|it| !it.is_among(to));
    let deleted = deleted.map(|it| wire_record(name, it, DNSClass::NONE, 0));
    let added = to.iter().filter(|it| !it.is_among(from));
    deleted.chain(added.map(|it| wire_record(name, it, DNSClass::IN, it.ttl_seconds))).collect()
}

/// The prerequisites that the name has exactly `from`, and the updates that give it `to`. An
/// update is atomic (§3.7), so no query sees the name empty.
fn whole_sets(
    name: &Name,
    from: &[DnsRecord],
    to: &[DnsRecord],
) -> Result<(Vec<Record>, Vec<Record>), Error> {
    let mut prerequisites = Vec::new();
    let mut updates = Vec::new();
    for kind in RecordType::OF_ADDRESSES {
        match from.iter().any(|it| it.kind == *kind) {
            true => updates.push(whole_set(name, wire_type(*kind), DNSClass::ANY)),
            false => prerequisites.push(whole_set(name, wire_type(*kind), DNSClass::NONE)),
        }
    }
    for record in from {
        prerequisites.push(wire_record(name, record, DNSClass::IN, 0)?);
    }
    for record in to {
        updates.push(wire_record(name, record, DNSClass::IN, record.ttl_seconds)?);
    }
    Ok((prerequisites, updates))
}

fn whole_set(name: &Name, kind: rr::RecordType, class: DNSClass) -> Record {
    let mut record = Record::update0(name.clone(), 0, kind);
    record.dns_class = class;
    record
}

fn wire_record(name: &Name, given: &DnsRecord, class: DNSClass, ttl: u32) -> Result<Record, Error> {
    let unfit = || Error::Refused(format!("{given} cannot be written by an update"));
    let data = match given.kind {
        _ if given.mode != RecordMode::Plain => return Err(unfit()),
        RecordType::A | RecordType::Aaaa => {
            given.value.parse::<std::net::IpAddr>().map_err(|_| unfit())?.into()
        }
        RecordType::Cname => RData::CNAME(CNAME(wire_name(&given.value)?)),
        RecordType::Txt => RData::TXT(
            TXT::try_from(given.value.trim_matches('"').to_owned()).map_err(|_| unfit())?,
        ),
    };
    let mut record = Record::from_rdata(name.clone(), ttl, data);
    record.dns_class = class;
    Ok(record)
}

fn refusal(code: ResponseCode) -> Error {
    Error::Refused(match code {
        ResponseCode::NXRRSet | ResponseCode::YXRRSet => {
            "the records have changed meanwhile".into()
        }
        ResponseCode::Refused | ResponseCode::NotAuth => {
            format!("{code}: allow this key to update the name, from every voter's address")
        }
        code => code.to_string(),
    })
}
