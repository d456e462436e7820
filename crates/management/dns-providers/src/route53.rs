//! The API of Amazon Route 53.
//!
//! A batch is atomic, and `DELETE` needs the present values. So deleting all sets of a name and
//! creating them anew is a conditional write.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use dns_records::{Error, Listing, Replacement, Results};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method};
use http_client::endpoint::wall_clock;
use model::dns::{DnsRecord, RecordMode};
use model::dns_provider::DnsProvider;
use model::percent;
use policy::sigv4::{self, AccessKey};
use ports::Origins;
use quick_xml::escape::escape;
use tokio::sync::Mutex;

use crate::api::{self, Api, Lists, PAGES_MAX, RateLimit, listings_of};
use crate::batches::{Batches, send_all};
use crate::name_servers::NameServer;
use crate::xml::{HostedZone, RecordSet, Response};
use crate::{Backend, Call, Zone, canonical};

const URL: &str = "https://route53.amazonaws.com";
const VERSION: &str = "2013-04-01";
const SERVICE: (&str, &str) = ("route53", "us-east-1");
/// Half of an account's calls.
const CALL_INTERVAL: Duration = Duration::from_millis(200);
const BURST: u32 = 5;
/// The pauses after a call that was throttled, in milliseconds.
const RETRY_PAUSES_MS: [u64; 4] = [250, 500, 1_000, 2_000];

/// Records in one batch. It may have 1,000, with 32,000 characters in their values.
const RECORDS_MAX: usize = 1_000;
const RECORD_CHARS: usize = 32;

/// Stands among the other types of a name that has such records, until its read fails for that.
const ROUTING_POLICY: &str = "routing policy";
const MISSING: Error = Error::Malformed("an element is missing");

pub(crate) struct Route53 {
    api: Api,
    key: AccessKey,
    zone_id: Option<String>,
    /// By the ids of their zones.
    name_servers: Mutex<HashMap<String, Vec<NameServer>>>,
}

impl Route53 {
    pub(crate) fn new(
        settings: &DnsProvider,
        key: &str,
        origins: Arc<dyn Origins>,
    ) -> Result<Route53, Error> {
        let mut parts = key.split(':').map(str::to_owned);
        let (id, secret) = parts.next().zip(parts.next()).ok_or(Error::NoCredential)?;
        let url = settings.server.as_deref().unwrap_or(URL);
        Ok(Route53 {
            api: Api::new(url, RateLimit::new(CALL_INTERVAL, BURST), origins)?,
            key: AccessKey { id, secret, session_token: parts.next() },
            zone_id: settings.zone_id.clone(),
            name_servers: Mutex::default(),
        })
    }

    /// A POST if there is a body.
    async fn call(&self, path: &str, body: &str) -> Result<Response, Error> {
        let method = if body.is_empty() { Method::GET } else { Method::POST };
        let target = self.api.target(&format!("/{VERSION}{path}"));
        let mut pauses = RETRY_PAUSES_MS.into_iter();
        loop {
            let mut headers = HeaderMap::new();
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/xml"));
            let request = (&method, self.api.endpoint.host.as_str(), target.as_str());
            sigv4::sign_request(
                &self.key,
                SERVICE,
                request,
                &mut headers,
                body.as_bytes(),
                wall_clock(),
            )
            .map_err(|_| Error::NoCredential)?;
            let request = (method.clone(), target.clone());
            let response = self.api.send(request, headers, body.to_owned()).await?;
            let status = response.status;
            let xml: Response = quick_xml::de::from_reader(&response.body[..])
                .map_err(|_| Error::Unanswered(format!("{status} without the API's XML")))?;
            match xml.error.code.as_deref() {
                _ if status.is_success() => return Ok(xml),
                // Both come with the status 400.
                Some("Throttling" | "PriorRequestNotComplete") => {
                    let pause = pauses.next().ok_or(Error::Throttled(2))?;
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                }
                code => {
                    let code = code.unwrap_or(status.as_str());
                    let message = xml.error.message.as_ref().or(xml.messages.items.first());
                    // The message for a wrong signature quotes the request, with a session token.
                    let first_line =
                        message.map_or("", |it| it.trim().lines().next().unwrap_or_default());
                    return Err(Error::refused(&format!("{code}: {first_line}")));
                }
            }
        }
    }

    /// The public zones, or the one that is named.
    async fn list_zones(&self) -> Result<Vec<Zone>, Error> {
        if let Some(id) = &self.zone_id {
            let xml = self.call(&format!("/hostedzone/{id}"), "").await?;
            return Ok(xml.hosted_zone.iter().map(zone_of).collect());
        }
        let mut zones = Vec::new();
        let mut query = String::new();
        for _ in 0..PAGES_MAX {
            let xml = self.call(&format!("/hostedzonesbyname{query}"), "").await?;
            zones.extend(
                xml.hosted_zones.items.iter().filter(|it| !it.config.private_zone).map(zone_of),
            );
            if xml.is_truncated != Some(true) {
                return Ok(zones);
            }
            let name = percent::component(&xml.next_dns_name);
            query = format!("?dnsname={name}&hostedzoneid={}", id_of(&xml.next_hosted_zone_id));
        }
        Err(Error::TooMany("pages of zones", PAGES_MAX))
    }

    /// The zone of `name`. A private one has no name servers.
    async fn zone(&self, name: &str) -> Result<Arc<Zone>, Error> {
        let zone = self.api.zone(name, Box::pin(self.list_zones())).await?;
        let mut known = self.name_servers.lock().await;
        if !known.contains_key(&zone.id) {
            let xml = self.call(&format!("/hostedzone/{}", zone.id), "").await?;
            let servers = xml.delegation_set.name_servers.items.iter();
            known.insert(zone.id.clone(), servers.map(|it| NameServer::new(it.trim())).collect());
        }
        Ok(Arc::new(Zone { name_servers: known[&zone.id].clone(), ..zone }))
    }
}

/// The API, for one zone.
struct InZone<'a>(&'a Route53, &'a Zone);

impl InZone<'_> {
    /// Fills `listings` from the whole zone, or from the records of `only` one name. Returns false
    /// after `pages_max` pages.
    async fn fill(
        &self,
        listings: &mut [Listing],
        only: Option<&str>,
        pages_max: usize,
    ) -> Result<bool, Error> {
        let path = format!("/hostedzone/{}/rrset?maxitems={}", self.1.id, only.map_or(300, |_| 20));
        let mut start =
            only.map(|it| format!("&name={}.", percent::component(it))).unwrap_or_default();
        for _ in 0..pages_max {
            let xml = self.0.call(&format!("{path}{start}"), "").await?;
            for set in &xml.resource_record_sets.items {
                for listing in listings_of(listings, &canonical(&set.name)) {
                    add_set(listing, set)?;
                }
            }
            // The list begins at a name, and goes on with others.
            let is_past = only.is_some_and(|it| canonical(&xml.next_record_name) != it);
            if !xml.is_truncated.ok_or(MISSING)? || is_past {
                return Ok(true);
            }
            let [name, kind] =
                [&xml.next_record_name, &xml.next_record_type].map(percent::component);
            start = format!("&name={name}&type={kind}");
            if let Some(identifier) = &xml.next_record_identifier {
                start += &format!("&identifier={}", percent::component(identifier));
            }
        }
        Ok(false)
    }
}

impl Lists for InZone<'_> {
    fn list_all<'a>(&'a self, listings: &'a mut [Listing], pages_max: usize) -> Call<'a, bool> {
        Box::pin(self.fill(listings, None, pages_max))
    }

    fn list_one(&self, mut listing: Listing) -> Call<'_, Listing> {
        Box::pin(async move {
            let name = listing.set.name.clone();
            let is_whole =
                self.fill(std::slice::from_mut(&mut listing), Some(&name), PAGES_MAX).await?;
            is_whole.then_some(listing).ok_or(Error::TooMany("pages of records", PAGES_MAX))
        })
    }
}

impl Batches for InZone<'_> {
    fn size(&self, Replacement { from, to, .. }: &Replacement) -> (usize, usize) {
        let records = from.found.iter().map(|(it, _)| it).chain(to);
        (records.map(|it| it.value.len().max(RECORD_CHARS)).sum(), RECORDS_MAX * RECORD_CHARS)
    }

    fn send<'a>(&'a self, batch: &'a [&'a Replacement]) -> Call<'a, Option<String>> {
        Box::pin(async move {
            let changes = String::from_iter(batch.iter().map(|it| write_changes(it)));
            let body = format!(
                "<?xml version=\"1.0\" encoding=\"UTF-8\"?><ChangeResourceRecordSetsRequest \
                 xmlns=\"https://route53.amazonaws.com/doc/{VERSION}/\"><ChangeBatch>\
                 <Changes>{changes}</Changes></ChangeBatch></ChangeResourceRecordSetsRequest>"
            );
            let xml = self.0.call(&format!("/hostedzone/{}/rrset/", self.1.id), &body).await?;
            Ok(Some(id_of(&xml.change_info.ok_or(MISSING)?.id)))
        })
    }
}

impl Backend for Route53 {
    fn zones<'a>(&'a self, names: &'a [&'a str]) -> Results<'a, Arc<Zone>> {
        Box::pin(async move {
            let mut zones = Vec::new();
            for name in names {
                zones.push(self.zone(name).await);
            }
            zones
        })
    }

    fn read<'a>(&'a self, zone: &'a Zone, listings: Vec<Listing>) -> Results<'a, Listing> {
        Box::pin(async move {
            let listings = api::read(&InZone(self, zone), listings).await.into_iter();
            let without_policy =
                |listing: Listing| match listing.other_types.contains(ROUTING_POLICY) {
                    true => Err(Error::RoutingPolicy(listing.set.name)),
                    false => Ok(listing),
                };
            listings.map(|it| without_policy(it?)).collect()
        })
    }

    fn replace<'a>(
        &'a self,
        zone: &'a Zone,
        all: Vec<&'a Replacement>,
    ) -> Results<'a, Option<String>> {
        Box::pin(async move { send_all(&InZone(self, zone), &all).await })
    }

    fn has_propagated<'a>(&'a self, change: &'a str) -> Call<'a, bool> {
        Box::pin(async move {
            let xml = self.call(&format!("/change/{change}"), "").await?;
            Ok(xml.change_info.is_some_and(|it| it.status == "INSYNC"))
        })
    }
}

/// Adds the records of a set, each with its value as Route 53 spells it.
fn add_set(listing: &mut Listing, set: &RecordSet) -> Result<(), Error> {
    let kind = &set.r#type;
    let before = listing.found.len();
    if let Some(alias) = &set.alias_target {
        let target = canonical(&alias.dns_name);
        let value = format!("{target} {} {}", alias.hosted_zone_id, alias.evaluate_target_health);
        if let Some(record) = listing.add(kind, "", 0, &value) {
            *record = DnsRecord { value, mode: RecordMode::Alias, ..record.clone() };
        }
    }
    for value in set.resource_records.items.iter().map(|it| it.value.trim()) {
        listing.add(kind, value, set.ttl.ok_or(MISSING)?, value);
    }
    let has_policy = set.set_identifier.is_some() || set.traffic_policy_instance_id.is_some();
    if has_policy && listing.found.len() > before {
        listing.other_types.insert(ROUTING_POLICY.to_owned());
    }
    Ok(())
}

fn write_changes(Replacement { from, to, .. }: &Replacement) -> String {
    let new = Vec::from_iter(to.iter().map(|it| (it.clone(), it.value.clone())));
    let mut changes = String::new();
    for (action, records) in [("DELETE", &from.found), ("CREATE", &new)] {
        for kind in from.set.purpose.types() {
            let set = Vec::from_iter(records.iter().filter(|(it, _)| it.kind == *kind));
            let Some(content) = write_set(&set) else { continue };
            changes += &format!(
                "<Change><Action>{action}</Action><ResourceRecordSet><Name>{}.</Name>\
                 <Type>{}</Type>{content}</ResourceRecordSet></Change>",
                escape(&from.set.name),
                kind.as_str()
            );
        }
    }
    changes
}

/// The XML of a set after its name and type, unless it is empty.
fn write_set(set: &[&(DnsRecord, String)]) -> Option<String> {
    let (first, _) = set.first()?;
    let alias = Vec::from_iter(first.value.split(' ').map(escape));
    if let (RecordMode::Alias, [target, zone, health]) = (first.mode, &alias[..]) {
        return Some(format!(
            "<AliasTarget><HostedZoneId>{zone}</HostedZoneId><DNSName>{target}.</DNSName>\
             <EvaluateTargetHealth>{health}</EvaluateTargetHealth></AliasTarget>"
        ));
    }
    let values = set.iter().map(|(_, value)| {
        format!("<ResourceRecord><Value>{}</Value></ResourceRecord>", escape(value))
    });
    let values = String::from_iter(values);
    Some(format!("<TTL>{}</TTL><ResourceRecords>{values}</ResourceRecords>", first.ttl_seconds))
}

fn zone_of(zone: &HostedZone) -> Zone {
    Zone { name: canonical(&zone.name), id: id_of(&zone.id), ..Zone::default() }
}

/// An id without a prefix such as `/hostedzone/`.
fn id_of(id: &str) -> String {
    percent::component(id.rsplit('/').next().unwrap_or_default())
}
