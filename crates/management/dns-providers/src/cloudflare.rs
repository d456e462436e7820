//! Cloudflare's API, version 4.
//!
//! A batch is one transaction, but its records reach the name servers one by one, and it has no
//! conditions. So records are added by one batch and deleted by the next. Each batch also patches
//! the records that stay, which fails it if one of them is gone.

use std::sync::Arc;
use std::time::Duration;

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method};
use model::dns::{DnsRecord, RecordMode, RecordType};
use model::dns_provider::DnsProvider;
use model::percent;
use ports::Origins;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::api::{Api, PAGES_MAX, RateLimit};
use crate::name_servers::{self, NameServer};
use crate::{Call, Error, Listing, Provider, Zone, canonical};

const URL: &str = "https://api.cloudflare.com/client/v4";
/// At most 900 calls in five minutes. The account has 1,200, which its dashboard needs too.
const CALL_INTERVAL: Duration = Duration::from_millis(600);
const BURST: u32 = 400;
/// How many seconds the last old record waits for the name servers to have a new one.
const PROPAGATION_SECONDS: u64 = 20;
/// The same if it is proxied. Then the answers hide the new records.
const PROXIED_PROPAGATION: Duration = Duration::from_secs(5);

pub(crate) struct Cloudflare {
    api: Api,
    headers: HeaderMap,
    zone_id: Option<String>,
}

impl Cloudflare {
    pub(crate) fn new(
        settings: &DnsProvider,
        token: &str,
        origins: Arc<dyn Origins>,
    ) -> Result<Cloudflare, Error> {
        let url = settings.server.as_deref().unwrap_or(URL);
        let bearer = HeaderValue::try_from(format!("Bearer {token}"));
        let mut bearer = bearer.map_err(|_| Error::NoCredential)?;
        bearer.set_sensitive(true);
        let mut headers = HeaderMap::new();
        headers.insert(AUTHORIZATION, bearer);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let api = Api::new(url, RateLimit::new(CALL_INTERVAL, BURST), origins)?;
        Ok(Cloudflare { api, headers, zone_id: settings.zone_id.clone() })
    }

    async fn call(&self, method: Method, path: &str, body: String) -> Result<Value, Error> {
        let request = (method, self.api.target(path));
        let response = self.api.send(request, self.headers.clone(), body).await?;
        let json: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        match json["success"].as_bool() {
            Some(true) if response.status.is_success() => Ok(json),
            Some(false) => {
                Err(Error::refused(&format!("{}{}", response.status, errors(&json["errors"]))))
            }
            _ => Err(Error::Unanswered(format!("{} without the API's JSON", response.status))),
        }
    }

    /// All pages of a list. `path` ends with a parameter.
    async fn list(&self, path: &str) -> Result<Vec<Value>, Error> {
        let mut all = Vec::new();
        for page in 1..=PAGES_MAX as u64 {
            let json =
                self.call(Method::GET, &format!("{path}&page={page}"), String::new()).await?;
            let items = json["result"].as_array().ok_or(Error::Malformed("a list is missing"))?;
            all.extend_from_slice(items);
            let pages = json["result_info"]["total_pages"].as_u64();
            if items.is_empty() || pages.is_some_and(|pages| page >= pages) {
                return Ok(all);
            }
        }
        Err(Error::TooMany("pages in a list", PAGES_MAX))
    }

    async fn zones(&self) -> Result<Vec<Zone>, Error> {
        let listed = match &self.zone_id {
            Some(id) => {
                let mut json =
                    self.call(Method::GET, &format!("/zones/{id}"), String::new()).await?;
                vec![json["result"].take()]
            }
            None => self.list("/zones?per_page=50").await?,
        };
        let zone = |json: &Value| {
            let servers = json["name_servers"].as_array().into_iter().flatten();
            Ok(Zone {
                name: canonical(text(json, "name")?),
                id: percent::component(text(json, "id")?),
                name_servers: servers.filter_map(Value::as_str).map(NameServer::new).collect(),
                is_inactive: json["status"] != "active",
            })
        };
        listed.iter().map(zone).collect()
    }

    /// Changes `from` into `to` in one transaction.
    async fn batch(&self, from: &Listing, to: &[DnsRecord]) -> Result<(), Error> {
        let mut deletes = Vec::new();
        let mut patches = Vec::new();
        let mut posts = Vec::new();
        let mut missing = Vec::from_iter(to);
        for (old, id) in &from.records {
            let same = missing.iter().position(|it| (it.kind, &it.value) == (old.kind, &old.value));
            match same.map(|at| missing.swap_remove(at)) {
                None => deletes.push(json!({ "id": id })),
                // The values of other ACME clients may go at any time.
                Some(new) if new.kind == RecordType::Txt => {}
                Some(new) => {
                    let is_proxied = new.mode == RecordMode::Proxied;
                    patches
                        .push(json!({ "id": id, "ttl": new.ttl_seconds, "proxied": is_proxied }));
                }
            }
        }
        for DnsRecord { kind, value, mode, ttl_seconds } in missing {
            posts.push(json!({
                "type": kind.as_str(),
                "name": from.name,
                "content": value,
                "ttl": ttl_seconds,
                "proxied": *mode == RecordMode::Proxied,
            }));
        }
        let body = json!({ "deletes": deletes, "patches": patches, "posts": posts }).to_string();
        let path = format!("/zones/{}/dns_records/batch", from.zone.id);
        self.call(Method::POST, &path, body).await.map(drop)
    }
}

impl Provider for Cloudflare {
    fn zone<'a>(&'a self, name: &'a str) -> Call<'a, Zone> {
        Box::pin(self.api.zone(name, Box::pin(self.zones())))
    }

    fn read(&self, mut listing: Listing) -> Call<'_, Listing> {
        Box::pin(async move {
            let name = percent::component(&listing.name);
            let path = format!("/zones/{}/dns_records?name={name}&per_page=100", listing.zone.id);
            for json in self.list(&path).await? {
                // A filter that is ignored must not lead to the records of other names.
                if canonical(text(&json, "name")?) != listing.name {
                    continue;
                }
                let ttl = json["ttl"].as_u64().and_then(|it| it.try_into().ok());
                let ttl = ttl.ok_or(Error::Malformed("a record has no TTL"))?;
                let content = text(&json, "content")?;
                let added = listing.add(text(&json, "type")?, content, ttl, text(&json, "id")?);
                if let Some(record) = added.filter(|_| json["proxied"] == true) {
                    record.mode = RecordMode::Proxied;
                }
            }
            Ok(listing)
        })
    }

    fn replace<'a>(&'a self, from: &'a Listing, to: &'a [DnsRecord]) -> Call<'a, Option<String>> {
        Box::pin(async move {
            let old = from.records();
            let is_in = |record: &DnsRecord, list: &[DnsRecord]| {
                list.iter().any(|it| it.value == record.value)
            };
            let added = Vec::from_iter(to.iter().filter(|it| !is_in(it, &old)).cloned());
            let deletes = old.iter().any(|it| !is_in(it, to));
            // A CNAME can have no record beside it.
            let has_cname = old.iter().chain(to).any(|it| it.kind == RecordType::Cname);
            if added.is_empty() || !deletes || has_cname {
                return self.batch(from, to).await.map(|()| None);
            }
            let both = [&old[..], &added].concat();
            self.batch(from, &both).await?;
            if old.iter().any(|it| it.mode == RecordMode::Proxied) {
                sleep(PROXIED_PROPAGATION).await;
            } else if added.len() == to.len() {
                wait_until_served(from, &added).await?;
            }
            let between = self.read(Listing { records: Vec::new(), ..from.clone() }).await?;
            if !DnsRecord::are_alike(&between.records(), &both) {
                return Err(Error::refused("the records have changed meanwhile"));
            }
            self.batch(&between, to).await.map(|()| None)
        })
    }
}

/// Waits until each name server that answers has one of the `added` records.
async fn wait_until_served(listing: &Listing, added: &[DnsRecord]) -> Result<(), Error> {
    for _ in 0..PROPAGATION_SECONDS {
        sleep(Duration::from_secs(1)).await;
        let types = [RecordType::A, RecordType::Aaaa];
        let served = name_servers::ask(&listing.zone, &listing.name, &types).await;
        let mut answered = served.iter().filter(|it| it.error.is_none());
        if answered.all(|server| added.iter().any(|it| server.values.contains(&it.value))) {
            return Ok(());
        }
    }
    Err(Error::refused("its name servers lack the new records, so the old ones stay"))
}

fn text<'a>(json: &'a Value, key: &str) -> Result<&'a str, Error> {
    json[key].as_str().ok_or(Error::Malformed("a key of a record or zone is missing"))
}

/// The codes and messages in a list of errors. Some have their cause in `error_chain`.
fn errors(list: &Value) -> String {
    let one = |error: &Value| {
        let message = error["message"].as_str().unwrap_or_default();
        format!(": {message} ({}){}", error["code"], errors(&error["error_chain"]))
    };
    list.as_array().into_iter().flatten().map(one).collect()
}
