//! Cloudflare's API, version 4.
//!
//! A batch is one transaction, but its records reach the name servers one by one, and it has no
//! conditions. So records are added by one batch and deleted by the next. Each batch also patches a
//! record of each name that stays, which fails it if that is gone.

use std::sync::Arc;
use std::time::Duration;

use dns_records::{Error, Listing, Replacement, Results};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method};
use model::dns::{DnsRecord, RecordMode, RecordType};
use model::dns_provider::DnsProvider;
use model::percent;
use ports::Origins;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::api::{self, Api, Lists, PAGES_MAX, RateLimit, listings_of};
use crate::batches::{Batches, send_all};
use crate::name_servers::{self, NameServer};
use crate::{Backend, Call, Zone, canonical};

const URL: &str = "https://api.cloudflare.com/client/v4";
/// At most 900 calls in five minutes. The account has 1,200, which its dashboard needs too.
const CALL_INTERVAL: Duration = Duration::from_millis(600);
const BURST: u32 = 400;
/// Changes in one batch of the free plan.
const CHANGES_MAX: usize = 200;
/// Records in one page: half a megabyte.
const PAGE_RECORDS: usize = 1_000;
/// The TTL "Auto" as the API has it, and as resolvers get it.
const AUTO_TTL: u32 = 1;
const AUTO_TTL_SECONDS: u32 = 300;
/// What a record has besides its content. Its TTL counts if it would be taken for "Auto".
const DETAILS: [&str; 4] = ["comment", "tags", "settings", "ttl"];
/// How many seconds the last old record waits for the name servers to have a new one.
const PROPAGATION_SECONDS: u64 = 20;
/// The same if it is proxied. Then the answers hide the new records.
const PROXIED_PROPAGATION: Duration = Duration::from_secs(5);

const TOO_LONG: Error = Error::TooMany("pages in a list", PAGES_MAX);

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

    /// All pages of a list, unless it has more than `pages_max`. `path` ends with a parameter.
    async fn list(&self, path: &str, pages_max: usize) -> Result<Option<Vec<Value>>, Error> {
        let mut all = Vec::new();
        for page in 1..=pages_max as u64 {
            let mut json =
                self.call(Method::GET, &format!("{path}&page={page}"), String::new()).await?;
            let pages = json["result_info"]["total_pages"].as_u64();
            let items =
                json["result"].as_array_mut().ok_or(Error::Malformed("a list is missing"))?;
            let is_last = items.is_empty() || pages.is_some_and(|pages| page >= pages);
            all.append(items);
            if is_last || pages > Some(pages_max as u64) {
                return Ok(is_last.then_some(all));
            }
        }
        Ok(None)
    }

    async fn list_zones(&self) -> Result<Vec<Zone>, Error> {
        let listed = match &self.zone_id {
            Some(id) => {
                let mut json =
                    self.call(Method::GET, &format!("/zones/{id}"), String::new()).await?;
                vec![json["result"].take()]
            }
            None => self.list("/zones?per_page=50", PAGES_MAX).await?.ok_or(TOO_LONG)?,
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
}

/// The API, for one zone.
struct InZone<'a>(&'a Cloudflare, &'a Zone);

impl Backend for Cloudflare {
    fn zones<'a>(&'a self, names: &'a [&'a str]) -> Results<'a, Arc<Zone>> {
        Box::pin(async move {
            let mut zones = Vec::new();
            for name in names {
                zones.push(self.api.zone(name, Box::pin(self.list_zones())).await.map(Arc::new));
            }
            zones
        })
    }

    fn read<'a>(&'a self, zone: &'a Zone, listings: Vec<Listing>) -> Results<'a, Listing> {
        Box::pin(async move { api::read(&InZone(self, zone), listings).await })
    }

    fn replace<'a>(
        &'a self,
        zone: &'a Zone,
        all: Vec<&'a Replacement>,
    ) -> Results<'a, Option<String>> {
        Box::pin(async move {
            let api = InZone(self, zone);
            let additions = Vec::from_iter(all.iter().map(|it| addition(it)));
            let first = Vec::from_iter(
                additions.iter().zip(&all).map(|(added, all)| added.as_ref().unwrap_or(all)),
            );
            let mut results = send_all(&api, &first).await;
            let open = (0..all.len()).filter(|at| additions[*at].is_some() && results[*at].is_ok());
            let open = Vec::from_iter(open);
            let steps = Vec::from_iter(open.iter().map(|at| (first[*at], all[*at])));
            for (at, result) in open.into_iter().zip(api.delete_old(&steps).await) {
                results[at] = result;
            }
            results
        })
    }
}

impl InZone<'_> {
    /// The second step of replacements, each given with its first.
    async fn delete_old(
        &self,
        steps: &[(&Replacement, &Replacement)],
    ) -> Vec<Result<Option<String>, Error>> {
        let is_served = self.wait_until_served(steps).await;
        let empty =
            steps.iter().map(|(_, it)| Listing::empty(it.from.set.clone(), it.from.zone.clone()));
        let listings = api::read(self, empty.collect()).await;
        let second =
            steps.iter().zip(listings).zip(is_served).map(|(((first, whole), from), is_served)| {
                let from = from?;
                if !is_served {
                    return Err(Error::refused(
                        "its name servers lack the new records, so the old ones stay",
                    ));
                }
                match DnsRecord::are_alike(&from.records(), &first.to) {
                    true => Ok(Replacement { from, ..Replacement::clone(whole) }),
                    false => Err(Error::refused("the records have changed meanwhile")),
                }
            });
        let second = Vec::from_iter(second);
        let mut sent = send_all(self, &Vec::from_iter(second.iter().flatten())).await.into_iter();
        second
            .into_iter()
            .filter_map(|it| it.map_or_else(|error| Some(Err(error)), |_| sent.next()))
            .collect()
    }

    /// Waits until each name server that answers has a record that stays, and says where that is so.
    async fn wait_until_served(&self, steps: &[(&Replacement, &Replacement)]) -> Vec<bool> {
        let is_proxied =
            |it: &Replacement| it.from.found.iter().any(|(it, _)| it.mode == RecordMode::Proxied);
        if steps.iter().any(|(_, it)| is_proxied(it)) {
            sleep(PROXIED_PROPAGATION).await;
        }
        let keeps_one = |it: &Replacement| it.to.iter().any(|new| is_in(new, &it.from.records()));
        let mut is_served =
            Vec::from_iter(steps.iter().map(|(_, it)| is_proxied(it) || keeps_one(it)));
        for _ in 0..PROPAGATION_SECONDS {
            let open = Vec::from_iter((0..steps.len()).filter(|at| !is_served[*at]));
            if open.is_empty() {
                break;
            }
            sleep(Duration::from_secs(1)).await;
            let sets = Vec::from_iter(open.iter().map(|at| &steps[*at].1.from.set));
            for (at, servers) in open.into_iter().zip(name_servers::ask(self.1, &sets).await) {
                let mut answered = servers.iter().filter(|it| it.error.is_none());
                is_served[at] = answered.all(|server| {
                    steps[at].1.to.iter().any(|it| server.values.contains(&it.value))
                });
            }
        }
        is_served
    }

    async fn fill(
        &self,
        listings: &mut [Listing],
        filter: &str,
        pages_max: usize,
    ) -> Result<bool, Error> {
        let path = format!("/zones/{}/dns_records?{filter}per_page={PAGE_RECORDS}", self.1.id);
        let Some(records) = self.0.list(&path, pages_max).await? else { return Ok(false) };
        for json in &records {
            // A filter that is ignored must not lead to the records of other names.
            for listing in listings_of(listings, &canonical(text(json, "name")?)) {
                add(listing, json)?;
            }
        }
        Ok(true)
    }
}

impl Lists for InZone<'_> {
    fn list_all<'a>(&'a self, listings: &'a mut [Listing], pages_max: usize) -> Call<'a, bool> {
        Box::pin(self.fill(listings, "", pages_max))
    }

    fn list_one(&self, mut listing: Listing) -> Call<'_, Listing> {
        Box::pin(async move {
            let filter = format!("name={}&", percent::component(&listing.set.name));
            let is_whole =
                self.fill(std::slice::from_mut(&mut listing), &filter, PAGES_MAX).await?;
            is_whole.then_some(listing).ok_or(TOO_LONG)
        })
    }
}

impl Batches for InZone<'_> {
    fn size(&self, replacement: &Replacement) -> (usize, usize) {
        let Batch { deletes, patches, posts } = Batch::of(&[replacement]);
        (deletes.len() + patches.len() + posts.len(), CHANGES_MAX)
    }

    fn send<'a>(&'a self, batch: &'a [&'a Replacement]) -> Call<'a, Option<String>> {
        Box::pin(async move {
            let Batch { deletes, patches, posts } = Batch::of(batch);
            let body =
                json!({ "deletes": deletes, "patches": patches, "posts": posts }).to_string();
            let path = format!("/zones/{}/dns_records/batch", self.1.id);
            self.0.call(Method::POST, &path, body).await.map(|_| None)
        })
    }
}

/// The body of a request.
#[derive(Default)]
struct Batch {
    deletes: Vec<Value>,
    patches: Vec<Value>,
    posts: Vec<Value>,
}

impl Batch {
    fn of(replacements: &[&Replacement]) -> Batch {
        let mut batch = Batch::default();
        for Replacement { from, to, details } in replacements {
            let fields = |record: &DnsRecord| {
                let details = details
                    .get(&record.value)
                    .or(from.details.get(&record.value))
                    .and_then(|it| serde_json::from_str(it).ok());
                let mut fields = Value::Object(details.unwrap_or_default());
                let is_auto = record.ttl_seconds == AUTO_TTL_SECONDS && fields["ttl"].is_null();
                fields["ttl"] = if is_auto { AUTO_TTL } else { record.ttl_seconds }.into();
                fields["proxied"] = (record.mode == RecordMode::Proxied).into();
                fields
            };
            let mut missing = Vec::from_iter(to);
            let mut has_patch = false;
            for (old, id) in &from.found {
                let same =
                    missing.iter().position(|it| (it.kind, &it.value) == (old.kind, &old.value));
                match same.map(|at| missing.swap_remove(at)) {
                    None => batch.deletes.push(json!({ "id": id })),
                    // The values of other ACME clients may go at any time.
                    Some(new) if new.kind == RecordType::Txt => {}
                    Some(new) if has_patch && new == old && details.is_empty() => {}
                    Some(new) => {
                        let mut patch = fields(new);
                        patch["id"] = id.as_str().into();
                        batch.patches.push(patch);
                        has_patch = true;
                    }
                }
            }
            for new in missing {
                let mut post = fields(new);
                post["type"] = new.kind.as_str().into();
                post["name"] = from.set.name.as_str().into();
                post["content"] = new.value.as_str().into();
                batch.posts.push(post);
            }
        }
        batch
    }
}

/// The first step of a replacement that needs two: it only adds the new records.
fn addition(whole: &Replacement) -> Option<Replacement> {
    let old = whole.from.records();
    let added = Vec::from_iter(whole.to.iter().filter(|it| !is_in(it, &old)).cloned());
    let deletes = old.iter().any(|it| !is_in(it, &whole.to));
    // A CNAME can have no record beside it.
    let has_cname = old.iter().chain(&whole.to).any(|it| it.kind == RecordType::Cname);
    (!added.is_empty() && deletes && !has_cname)
        .then(|| Replacement { to: [old, added].concat(), ..whole.clone() })
}

fn is_in(record: &DnsRecord, list: &[DnsRecord]) -> bool {
    list.iter().any(|it| it.value == record.value)
}

fn add(listing: &mut Listing, json: &Value) -> Result<(), Error> {
    let ttl = json["ttl"].as_u64().and_then(|it| it.try_into().ok());
    let ttl = ttl.ok_or(Error::Malformed("a record has no TTL"))?;
    let ttl = if ttl == AUTO_TTL { AUTO_TTL_SECONDS } else { ttl };
    let kind = text(json, "type")?;
    let content = text(json, "content")?;
    let content = if ["CNAME", "NS"].contains(&kind) { &canonical(content) } else { content };
    let Some(record) = listing.add(kind, content, ttl, text(json, "id")?) else { return Ok(()) };
    if json["proxied"] == true {
        record.mode = RecordMode::Proxied;
    }
    let value = record.value.clone();
    let is_set = |key: &&str| match &json[*key] {
        Value::Object(settings) => settings.values().any(|it| *it != false),
        Value::Number(ttl) => ttl.as_u64() == Some(AUTO_TTL_SECONDS.into()),
        Value::Array(tags) => !tags.is_empty(),
        other => other.as_str().is_some_and(|it| !it.is_empty()),
    };
    if DETAILS.iter().any(is_set) {
        let details = DETAILS.into_iter().filter(is_set).map(|key| (key, json[key].clone()));
        listing.details.insert(value, Value::from_iter(details).to_string());
    }
    Ok(())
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
