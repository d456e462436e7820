//! The API of Amazon Route 53.
//!
//! A batch is atomic, and `DELETE` needs the present values. So deleting all sets of a name and
//! creating them anew is a conditional write.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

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

use crate::api::{Api, PAGES_MAX, RateLimit};
use crate::name_servers::NameServer;
use crate::xml::{HostedZone, RecordSet, Response};
use crate::{Call, Error, Listing, Provider, Zone, canonical};

const URL: &str = "https://route53.amazonaws.com";
const VERSION: &str = "2013-04-01";
const SERVICE: (&str, &str) = ("route53", "us-east-1");
/// Half of an account's calls.
const CALL_INTERVAL: Duration = Duration::from_millis(200);
const BURST: u32 = 5;
/// The pauses after a call that was throttled, in milliseconds.
const RETRY_PAUSES_MS: [u64; 4] = [250, 500, 1_000, 2_000];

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
    async fn zones(&self) -> Result<Vec<Zone>, Error> {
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
}

impl Provider for Route53 {
    fn zone<'a>(&'a self, name: &'a str) -> Call<'a, Zone> {
        Box::pin(async move {
            let zone = self.api.zone(name, Box::pin(self.zones())).await?;
            let mut known = self.name_servers.lock().await;
            if !known.contains_key(&zone.id) {
                let xml = self.call(&format!("/hostedzone/{}", zone.id), "").await?;
                let servers = xml.delegation_set.name_servers.items.iter();
                known.insert(
                    zone.id.clone(),
                    servers.map(|it| NameServer::new(it.trim())).collect(),
                );
            }
            Ok(Zone { name_servers: known[&zone.id].clone(), ..zone })
        })
    }

    fn read(&self, mut listing: Listing) -> Call<'_, Listing> {
        Box::pin(async move {
            // The list begins at the name, and goes on with others.
            let name = percent::component(format!("{}.", listing.name));
            let first = format!("/hostedzone/{}/rrset?maxitems=20&name={name}", listing.zone.id);
            let mut path = first.clone();
            for _ in 0..PAGES_MAX {
                let xml = self.call(&path, "").await?;
                for set in &xml.resource_record_sets.items {
                    if canonical(&set.name) == listing.name {
                        add_set(&mut listing, set)?;
                    }
                }
                if !xml.is_truncated.ok_or(MISSING)?
                    || canonical(&xml.next_record_name) != listing.name
                {
                    return Ok(listing);
                }
                path = format!("{first}&type={}", percent::component(&xml.next_record_type));
                if let Some(identifier) = &xml.next_record_identifier {
                    path += &format!("&identifier={}", percent::component(identifier));
                }
            }
            Err(Error::TooMany("pages of records", PAGES_MAX))
        })
    }

    fn replace<'a>(&'a self, from: &'a Listing, to: &'a [DnsRecord]) -> Call<'a, Option<String>> {
        Box::pin(async move {
            let new = Vec::from_iter(to.iter().map(|it| (it.clone(), it.value.clone())));
            let mut changes = String::new();
            for (action, records) in [("DELETE", &from.records), ("CREATE", &new)] {
                for kind in from.types {
                    let set = Vec::from_iter(records.iter().filter(|(it, _)| it.kind == *kind));
                    let Some(content) = write_set(&set) else { continue };
                    changes += &format!(
                        "<Change><Action>{action}</Action><ResourceRecordSet><Name>{}.</Name>\
                         <Type>{}</Type>{content}</ResourceRecordSet></Change>",
                        escape(&from.name),
                        kind.as_str()
                    );
                }
            }
            let body = format!(
                "<?xml version=\"1.0\" encoding=\"UTF-8\"?><ChangeResourceRecordSetsRequest \
                 xmlns=\"https://route53.amazonaws.com/doc/{VERSION}/\"><ChangeBatch>\
                 <Changes>{changes}</Changes></ChangeBatch></ChangeResourceRecordSetsRequest>"
            );
            let xml = self.call(&format!("/hostedzone/{}/rrset/", from.zone.id), &body).await?;
            Ok(Some(id_of(&xml.change_info.ok_or(MISSING)?.id)))
        })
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
    let before = listing.records.len();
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
    match has_policy && listing.records.len() > before {
        true => Err(Error::RoutingPolicy(listing.name.clone())),
        false => Ok(()),
    }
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
