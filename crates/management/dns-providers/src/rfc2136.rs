//! Dynamic updates (RFC 2136) at a zone's primary name server.

use std::collections::HashMap;
use std::sync::Arc;

use dns_records::{Error, Listing, Purpose, Replacement, Results, ancestors};
use hickory_proto::op::{Message, OpCode, ResponseCode};
use hickory_proto::rr::rdata::{CNAME, NS, TXT};
use hickory_proto::rr::{self, DNSClass, Name, RData, Record};
use http_client::endpoint::wall_clock;
use model::dns::{DnsRecord, RecordMode, RecordType};
use model::dns_provider::DnsProvider;
use model::limits::routing::NAME_SERVERS_MAX;

use crate::batches::{Batches, send_all};
use crate::name_servers::{
    NameServer, answers, question, questions_of, record_of, records, served_types, wire_name,
    wire_type,
};
use crate::tsig::TsigKey;
use crate::{Backend, Call, Zone};

/// Bytes of the records in one update, which has 65,535. One takes this many beside its name and value.
const UPDATE_BYTES_MAX: usize = 60_000;
const RECORD_BYTES: usize = 28;
/// Names in one update that only asks whether they exist.
const NAMES_MAX: usize = 200;
/// No query lists all types of a name (RFC 8482), so these are asked for. Addresses come first.
const USUAL_TYPES: [rr::RecordType; 6] = {
    use rr::RecordType::{A, AAAA, CAA, HTTPS, MX, TXT};
    [A, AAAA, HTTPS, TXT, MX, CAA]
};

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
    async fn send(&self, messages: &[Message]) -> Result<Vec<Result<Message, Error>>, Error> {
        let now = wall_clock().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        let signed = messages.iter().map(|it| self.key.sign(it, now.as_secs()));
        let (requests, macs): (Vec<_>, Vec<_>) = signed.collect::<Result<_, _>>()?;
        let responses = self.server.exchange(&requests).await?;
        Ok(responses
            .iter()
            .zip(macs)
            .map(|(response, mac)| self.key.verify(response, &mac))
            .collect())
    }

    async fn query(&self, questions: &[(&str, rr::RecordType)]) -> Vec<Result<Message, Error>> {
        let responses = async { self.send(&questions_of(questions)?).await };
        responses.await.unwrap_or_else(|error| vec![Err(error); questions.len()])
    }

    async fn update(
        &self,
        zone: &Zone,
        Update { prerequisites, changes }: Update,
    ) -> Result<ResponseCode, Error> {
        let mut message = question(&zone.name, rr::RecordType::SOA)?;
        message.metadata.op_code = OpCode::Update;
        message.answers = prerequisites;
        message.authorities = changes;
        Ok(self.send(&[message]).await?.remove(0)?.metadata.response_code)
    }

    /// Whether all these names exist. A wildcard answers queries, but meets no prerequisite (§2.4.4).
    async fn are_in_use(&self, zone: &Zone, listings: &[&mut Listing]) -> Result<bool, Error> {
        let mut update = Update::default();
        for listing in listings {
            let name = wire_name(&listing.set.name)?;
            update.prerequisites.push(whole_set(&name, rr::RecordType::ANY, DNSClass::ANY));
        }
        match self.update(zone, update).await? {
            ResponseCode::NoError => Ok(true),
            ResponseCode::NXDomain => Ok(false),
            code => Err(refusal(code)),
        }
    }

    /// Empties the listings whose records have come from a wildcard.
    async fn drop_synthesized(
        &self,
        zone: &Zone,
        listings: &mut [Result<Listing, Error>],
    ) -> Result<(), Error> {
        // Another zone of the server is not in this one, and no wildcard has an `SOA`.
        let has_records = |it: &&mut Listing| {
            !(it.other_types.contains("SOA") || it.found.is_empty() && it.other_types.is_empty())
        };
        for listings in
            Vec::from_iter(listings.iter_mut().flatten().filter(has_records)).chunks_mut(NAMES_MAX)
        {
            if self.are_in_use(zone, listings).await? {
                continue;
            }
            for at in 0..listings.len() {
                if listings.len() == 1 || !self.are_in_use(zone, &listings[at..=at]).await? {
                    *listings[at] = Listing::empty(listings[at].set.clone(), zone.name.clone());
                }
            }
        }
        Ok(())
    }

    /// A name without records exists if there are names below it (RFC 8020). Then its answers are
    /// empty, while its neighbour does not exist or gets those of a wildcard.
    async fn has_children(&self, name: &str) -> Result<bool, Error> {
        let is_empty = async |name: &str| {
            let responses = self.query(&USUAL_TYPES.map(|it| (name, it))).await;
            responses.into_iter().try_fold(true, |is_empty, response| {
                let Message { metadata, answers, .. } = response?;
                Ok::<_, Error>(
                    is_empty
                        && metadata.response_code == ResponseCode::NoError
                        && answers.is_empty(),
                )
            })
        };
        Ok(is_empty(name).await? && !is_empty(&format!("_no-{name}")).await?)
    }

    /// The zone `apex`, if `response` has its `SOA`.
    async fn zone_at(&self, apex: &str, response: Message) -> Result<Option<Arc<Zone>>, Error> {
        if answers(&response, apex)?.all(|it| it.record_type() != rr::RecordType::SOA) {
            return Ok(None);
        }
        let response = self.query(&[(apex, rr::RecordType::NS)]).await.remove(0)?;
        let servers = answers(&response, apex)?.filter_map(|record| {
            let RData::NS(server) = &record.data else { return None };
            let glue = response.additionals.iter().filter(|it| it.name == server.0);
            let glue = glue.filter_map(|it| it.data.ip_addr()).collect();
            Some(NameServer::with_glue(&server.0.to_ascii(), glue))
        });
        let name_servers = servers.take(NAME_SERVERS_MAX).collect();
        Ok(Some(Arc::new(Zone { name: apex.to_owned(), name_servers, ..Zone::default() })))
    }
}

impl Backend for Primary {
    fn zones<'a>(&'a self, names: &'a [&'a str]) -> Results<'a, Arc<Zone>> {
        Box::pin(async move {
            // Each round asks for the next higher names of those that have no zone yet.
            let mut found = HashMap::<&str, Result<Option<Arc<Zone>>, Error>>::new();
            loop {
                let next =
                    |name| ancestors(name).find(|it| !matches!(found.get(it), Some(Ok(None))));
                let open =
                    names.iter().filter_map(|it| next(it)).filter(|it| !found.contains_key(it));
                let open = model::sort::distinct(open);
                if open.is_empty() {
                    let zone = |name: &&'a str| {
                        let zone = next(name).and_then(|it| found[it].clone().transpose());
                        zone.unwrap_or_else(|| Err(Error::NoZone((*name).to_owned())))
                    };
                    return names.iter().map(zone).collect();
                }
                let questions = Vec::from_iter(open.iter().map(|it| (*it, rr::RecordType::SOA)));
                for (apex, response) in open.into_iter().zip(self.query(&questions).await) {
                    found.insert(apex, async { self.zone_at(apex, response?).await }.await);
                }
            }
        })
    }

    fn read<'a>(&'a self, zone: &'a Zone, listings: Vec<Listing>) -> Results<'a, Listing> {
        Box::pin(async move {
            let questions =
                listings.iter().flat_map(|it| read_types(it).map(|kind| (&*it.set.name, kind)));
            let mut responses = self.query(&Vec::from_iter(questions)).await.into_iter();
            let mut listings = Vec::from_iter(listings.into_iter().map(|listing| {
                let own = Vec::from_iter(responses.by_ref().take(read_types(&listing).count()));
                own.into_iter().try_fold(listing, |listing, response| filled(listing, &response?))
            }));
            if let Err(error) = self.drop_synthesized(zone, &mut listings).await {
                listings.fill(Err(error));
            }
            for result in &mut listings {
                if let Ok(listing) = result
                    && listing.set.purpose == Purpose::Delegation
                    && listing.found.is_empty()
                {
                    match self.has_children(&listing.set.name).await {
                        Ok(has_children) => listing.has_children = has_children,
                        Err(error) => *result = Err(error),
                    }
                }
            }
            listings
        })
    }

    fn replace<'a>(
        &'a self,
        zone: &'a Zone,
        all: Vec<&'a Replacement>,
    ) -> Results<'a, Option<String>> {
        Box::pin(async move { send_all(&InZone(self, zone), &all).await })
    }
}

/// The server, for one zone.
struct InZone<'a>(&'a Primary, &'a Zone);

impl Batches for InZone<'_> {
    fn size(&self, Replacement { from, to, .. }: &Replacement) -> (usize, usize) {
        let bytes = |value: &str| RECORD_BYTES + from.set.name.len() + value.len();
        let old = from.found.iter().map(|(it, _)| 2 * bytes(&it.value));
        let new = to.iter().map(|it| bytes(&it.value));
        (
            old.chain(new).sum::<usize>() + from.set.purpose.types().len() * bytes(""),
            UPDATE_BYTES_MAX,
        )
    }

    fn send<'a>(&'a self, batch: &'a [&'a Replacement]) -> Call<'a, Option<String>> {
        Box::pin(async move {
            let mut code = self.0.update(self.1, Update::of(batch, true)?).await?;
            // A server that refuses a CNAME beside other records needs no precaution.
            let has_cname =
                batch.iter().flat_map(|it| &it.to).any(|it| it.kind == RecordType::Cname);
            if has_cname && code != ResponseCode::NoError {
                code = self.0.update(self.1, Update::of(batch, false)?).await?;
            }
            if code == ResponseCode::NoError { Ok(None) } else { Err(refusal(code)) }
        })
    }
}

fn read_types(listing: &Listing) -> impl Iterator<Item = rr::RecordType> + use<> {
    let others: &[_] = match listing.set.purpose {
        Purpose::Addresses => &[rr::RecordType::HTTPS],
        Purpose::Alias => &USUAL_TYPES[2..],
        Purpose::Challenges => &[],
        Purpose::Delegation => &USUAL_TYPES,
    };
    let of_zones = [rr::RecordType::DS, rr::RecordType::SOA];
    let of_zones = (listing.set.purpose == Purpose::Delegation).then_some(of_zones);
    served_types(&listing.set).iter().chain(others).copied().chain(of_zones.into_iter().flatten())
}

fn filled(mut listing: Listing, response: &Message) -> Result<Listing, Error> {
    let set = listing.set.clone();
    for record in records(response, &set)? {
        let known = record_of(record);
        if known.as_ref().is_none_or(|known| listing.found.iter().all(|(it, _)| it != known)) {
            let value = known.map_or_else(|| record.data.to_string(), |it| it.value);
            listing.add(&record.record_type().to_string(), &value, record.ttl, "");
        }
    }
    Ok(listing)
}

/// The sections of an update. It is atomic (§3.7), so no query sees a name empty.
#[derive(Default)]
struct Update {
    prerequisites: Vec<Record>,
    changes: Vec<Record>,
}

impl Update {
    /// Knot and BIND ignore a CNAME beside other types, and still delete the addresses. With
    /// `adds_addresses_again`, they keep whichever of the two is legal.
    fn of(batch: &[&Replacement], adds_addresses_again: bool) -> Result<Update, Error> {
        let mut update = Update::default();
        for Replacement { from, to, .. } in batch {
            let name = wire_name(&from.set.name)?;
            let mut old = from.records();
            if from.set.purpose == Purpose::Challenges {
                update.changes.extend(single_values(&name, &old, to)?);
                continue;
            }
            for kind in from.set.purpose.types() {
                match old.iter().any(|it| it.kind == *kind) {
                    true => update.changes.push(whole_set(&name, wire_type(*kind), DNSClass::ANY)),
                    false => update.prerequisites.push(whole_set(
                        &name,
                        wire_type(*kind),
                        DNSClass::NONE,
                    )),
                }
            }
            for record in &old {
                update.prerequisites.push(wire_record(&name, record, DNSClass::IN, 0)?);
            }
            let is_cname = |it: &DnsRecord| it.kind == RecordType::Cname;
            old.retain(|it| adds_addresses_again && !is_cname(it) && to.iter().any(is_cname));
            for record in to.iter().chain(&old) {
                update.changes.push(wire_record(&name, record, DNSClass::IN, record.ttl_seconds)?);
            }
        }
        Ok(update)
    }
}

/// Deletes and adds only the values that differ.
fn single_values(name: &Name, from: &[DnsRecord], to: &[DnsRecord]) -> Result<Vec<Record>, Error> {
    let deleted = from.iter().filter(|it| !it.is_among(to));
    let deleted = deleted.map(|it| wire_record(name, it, DNSClass::NONE, 0));
    let added = to.iter().filter(|it| !it.is_among(from));
    deleted.chain(added.map(|it| wire_record(name, it, DNSClass::IN, it.ttl_seconds))).collect()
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
        RecordType::Ns => RData::NS(NS(wire_name(&given.value)?)),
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
