//! What the HTTP APIs share: calls within a rate limit, and the list of an account's zones.

use std::sync::Arc;
use std::time::Duration;

use dns_records::{Error, Listing, Purpose, ancestors};
use follow::join_all;
use http::header::{RETRY_AFTER, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use http_client::endpoint::{Endpoint, Response};
use ports::Origins;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};

use crate::{Call, Zone};

/// Pages of one list.
pub(crate) const PAGES_MAX: usize = 100;
/// Names that are read one by one, and at once. More are read with the whole zone.
const FEW_NAMES: usize = 3;
const CALLS_MAX: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(10);
/// After a 429 without `Retry-After`, and at most.
const PAUSE: Duration = Duration::from_secs(60);
const PAUSE_MAX: Duration = Duration::from_secs(60 * 60);
/// How long a list of zones, or the error of reading it, stands for all who ask.
const ZONES_AGE: Duration = Duration::from_secs(5 * 60);
const FAILED_ZONES_AGE: Duration = Duration::from_secs(2);

type ZoneList = Result<Vec<Zone>, Error>;

/// The base URL of an API, and the calls that it allows.
pub(crate) struct Api {
    pub(crate) endpoint: Endpoint,
    origins: Arc<dyn Origins>,
    limit: Mutex<RateLimit>,
    zones: Mutex<Option<(Instant, ZoneList)>>,
}

/// One call in each `interval`, after a burst.
pub(crate) struct RateLimit {
    interval: Duration,
    burst: u32,
    /// When the calls so far would have ended without a burst.
    busy_until: Instant,
    paused_until: Instant,
}

impl RateLimit {
    pub(crate) fn new(interval: Duration, burst: u32) -> RateLimit {
        RateLimit { interval, burst, busy_until: Instant::now(), paused_until: Instant::now() }
    }

    /// When the next call may be sent.
    fn reserve(&mut self, now: Instant) -> Result<Instant, Error> {
        self.check_pause(now)?;
        self.busy_until = self.busy_until.max(now) + self.interval;
        Ok(now + (self.busy_until - now).saturating_sub(self.interval * self.burst))
    }

    fn check_pause(&self, now: Instant) -> Result<(), Error> {
        match self.paused_until > now {
            true => Err(Error::Throttled((self.paused_until - now).as_secs() + 1)),
            false => Ok(()),
        }
    }
}

impl Api {
    pub(crate) fn new(
        url: &str,
        limit: RateLimit,
        origins: Arc<dyn Origins>,
    ) -> Result<Api, Error> {
        let endpoint = Endpoint::parse(url).map_err(|it| Error::Unanswered(it.to_string()))?;
        Ok(Api { endpoint, origins, limit: Mutex::new(limit), zones: Mutex::default() })
    }

    /// `path` below the base URL.
    pub(crate) fn target(&self, path: &str) -> String {
        format!("{}{path}", self.endpoint.path.trim_end_matches('/'))
    }

    /// Sends one request. After a 429, none is sent for as long as that asks.
    pub(crate) async fn send(
        &self,
        (method, target): (Method, String),
        mut headers: HeaderMap,
        body: String,
    ) -> Result<Response, Error> {
        let turn = self.limit.lock().await.reserve(Instant::now())?;
        sleep_until(turn).await;
        self.limit.lock().await.check_pause(Instant::now())?;
        let agent = HeaderValue::from_static(concat!("Shoal/", env!("CARGO_PKG_VERSION")));
        headers.insert(USER_AGENT, agent);
        let endpoint = Endpoint { path: target, ..self.endpoint.clone() };
        let sent = timeout(TIMEOUT, endpoint.send(&*self.origins, method, headers, body.into()));
        let response = sent.await.map_err(|_| Error::Unanswered("timed out after 10 s".into()))?;
        let response = response.map_err(|it| Error::Unanswered(it.root_cause().to_string()))?;
        if response.status == StatusCode::TOO_MANY_REQUESTS {
            let asked = response.headers.get(RETRY_AFTER);
            let asked = asked.and_then(|it| {
                flow::retry_after(it.as_bytes(), http_client::endpoint::wall_clock())
            });
            let pause = asked.unwrap_or(PAUSE).min(PAUSE_MAX);
            self.limit.lock().await.paused_until = Instant::now() + pause;
            return Err(Error::Throttled(pause.as_secs()));
        }
        Ok(response)
    }

    /// The zone with the longest name that contains `name`. `list` gives all zones; one call of it
    /// serves all domains, since a new leader needs all of them at once.
    pub(crate) async fn zone(&self, name: &str, list: Call<'_, Vec<Zone>>) -> Result<Zone, Error> {
        let mut known = self.zones.lock().await;
        if let Some((at, zones)) = &*known {
            let found = zones.as_deref().map_err(Error::clone).and_then(|it| nearest(name, it));
            let is_usable = found.as_ref().is_ok_and(|zone| !zone.is_inactive);
            if at.elapsed() < if is_usable { ZONES_AGE } else { FAILED_ZONES_AGE } {
                return found;
            }
        }
        let zones = list.await;
        *known = Some((Instant::now(), zones.clone()));
        nearest(name, &zones?)
    }
}

/// How an API lists the records of a zone.
pub(crate) trait Lists: Sync {
    /// Fills `listings` from the whole zone. Returns false if that has more than `pages_max` pages.
    fn list_all<'a>(&'a self, listings: &'a mut [Listing], pages_max: usize) -> Call<'a, bool>;
    /// Fills one listing.
    fn list_one(&self, listing: Listing) -> Call<'_, Listing>;
}

/// Reads `listings` with the whole zone, unless that takes more calls than there are names.
pub(crate) async fn read(api: &dyn Lists, listings: Vec<Listing>) -> Vec<Result<Listing, Error>> {
    // Only the whole zone shows the names below a delegation.
    let has_delegation = listings.iter().any(|it| it.set.purpose == Purpose::Delegation);
    if has_delegation || listings.len() > FEW_NAMES {
        let mut filled = listings.clone();
        let pages_max = if has_delegation { PAGES_MAX } else { listings.len().min(PAGES_MAX) };
        match api.list_all(&mut filled, pages_max).await {
            Ok(true) => return filled.into_iter().map(Ok).collect(),
            Ok(false) => {}
            Err(error) => return vec![Err(error); listings.len()],
        }
    }
    let calls = &Semaphore::new(CALLS_MAX);
    join_all(listings.into_iter().map(|listing| async move {
        let _turn = calls.acquire().await;
        api.list_one(listing).await
    }))
    .await
}

/// Those of `listings` that a record of `name` belongs to. The others learn if it is below them.
pub(crate) fn listings_of<'a>(
    listings: &'a mut [Listing],
    name: &'a str,
) -> impl Iterator<Item = &'a mut Listing> {
    listings.iter_mut().filter_map(move |listing| {
        let before = name.strip_suffix(&listing.set.name)?;
        listing.has_children |= before.ends_with('.');
        before.is_empty().then_some(listing)
    })
}

fn nearest(name: &str, zones: &[Zone]) -> Result<Zone, Error> {
    for apex in ancestors(name) {
        let mut named = Vec::from_iter(zones.iter().filter(|zone| zone.name == apex));
        if named.iter().any(|zone| !zone.is_inactive) {
            named.retain(|zone| !zone.is_inactive);
        }
        match named[..] {
            [] => {}
            [zone] => return Ok(zone.clone()),
            _ => return Err(Error::SeveralZones(apex.to_owned())),
        }
    }
    Err(Error::NoZone(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn calls_beyond_the_burst_wait_for_their_turn() {
        let mut limit = RateLimit::new(Duration::from_secs(1), 2);
        let now = Instant::now();
        let waits = [(); 4].map(|()| (limit.reserve(now).unwrap() - now).as_secs());
        assert_eq!(waits, [0, 0, 1, 2]);
        limit.paused_until = now + Duration::from_secs(9);
        assert!(matches!(limit.reserve(now), Err(Error::Throttled(_))));
    }

    #[test]
    fn a_name_is_in_the_zone_with_the_longest_name() {
        let names =
            ["shop.example", "eu.shop.example", "p.example", "twice.example", "twice.example"];
        let zones = names.map(|name| Zone { name: name.into(), ..Zone::default() });
        let found = |name| nearest(name, &zones).map(|zone| zone.name);
        assert_eq!(found("www.eu.shop.example").unwrap(), "eu.shop.example");
        assert_eq!(found("shop.example").unwrap(), "shop.example");
        assert_eq!(found("top.example"), Err(Error::NoZone("top.example".into())));
        assert_eq!(found("a.twice.example"), Err(Error::SeveralZones("twice.example".into())));
    }
}
