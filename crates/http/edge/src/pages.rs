//! Prefetches the error pages of all sites, so that they are cached when the origin is down.
//!
//! They are ordinary copies, which purges cover. Each is looked up again every few seconds, so a
//! purged or expired one returns. While that ends in no hit, the pauses double.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::Method;
use model::behavior::ViewerProtocolPolicy;
use model::limits::origins::PAGE_HOSTS_MAX;
use model::{Distribution, DistributionName, Host, Moment, Path, Tier};
use parking_lot::Mutex;
use policy::Scheme;
use ports::Account;
use ports::account::Verdict;

use crate::decision::Decision;
use crate::describe::url_in;
use crate::execute::execute;
use crate::request::{Kind, ViewerRequest};
use crate::steps::{Context, Progress};
use crate::subrequest::{Parent, subrequest};
use crate::{Edge, warm};

const TICK: Duration = Duration::from_secs(1);
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// The longest pause for a page that is stored but has always expired, and for one that is not.
const PAUSE_STORED_MAX: Duration = Duration::from_secs(16);
const PAUSE_MAX: Duration = Duration::from_secs(64);
/// The hosts of one site are taken from its viewers at most so often.
const HOST_INTERVAL: Duration = Duration::from_secs(1);

/// What an edge knows about the pages of each site that has any.
#[derive(Default)]
pub(crate) struct Pages(Mutex<BTreeMap<DistributionName, SitePages>>);

#[derive(Default)]
struct SitePages {
    /// The ones that viewers have used, the latest first. Aliases have wildcards, and no ports.
    bases: VecDeque<Base>,
    added_at: Option<Moment>,
    pages: Vec<Page>,
    /// Whether a task has taken the `pages`.
    is_running: bool,
}

/// What selects a copy beside its path.
#[derive(Clone, PartialEq, Eq)]
struct Base {
    scheme: Scheme,
    host: Host,
    port: Option<u16>,
}

#[derive(Clone)]
struct Page {
    /// The version of the site that names it.
    site: Arc<Distribution>,
    base: Base,
    path: Path,
    due: Moment,
    pause: Duration,
}

impl Pages {
    /// Notes the host of a request that is no hit.
    pub(crate) fn note(&self, request: &ViewerRequest, now: Moment) {
        if request.kind != Kind::Viewer || request.site().page_paths().next().is_none() {
            return;
        }
        let ViewerRequest { scheme, port, .. } = *request;
        let base = Base { scheme, host: request.resolved.requested_url.host.clone(), port };
        let mut all = self.0.lock();
        let site = all.entry(request.site().name.clone()).or_default();
        match site.bases.iter().position(|it| *it == base) {
            Some(at) => drop(site.bases.remove(at)),
            None if site.added_at.is_some_and(|at| now.since(at) < HOST_INTERVAL) => return,
            None => site.added_at = Some(now),
        }
        site.bases.truncate(PAGE_HOSTS_MAX - 1);
        site.bases.push_front(base);
    }
}

/// Runs until the future is dropped.
pub fn prefetch_pages(edge: Arc<Edge>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            edge.world.host.tick(TICK).await;
            start_due(&edge);
        }
    })
}

/// Each site has a task of its own, since its origin may hang.
fn start_due(edge: &Arc<Edge>) {
    let state = edge.world.ledger.state();
    let mut sites = BTreeMap::<_, Vec<_>>::new();
    for site in state.served_distributions() {
        if site.enabled && site.page_paths().next().is_some() {
            sites.entry(&site.name).or_default().push(site);
        }
    }
    edge.pages.0.lock().retain(|name, _| sites.contains_key(name));
    for (name, versions) in sites {
        let pages = edge.pages.0.lock().entry(name.clone()).or_default().begin(&versions);
        if let Some(pages) = pages {
            edge.world.host.spawn(refresh(edge.clone(), name.clone(), pages).boxed());
        }
    }
}

impl SitePages {
    /// The pages that the `versions` of the site need now, unless a task has them.
    fn begin(&mut self, versions: &[&Arc<Distribution>]) -> Option<Vec<Page>> {
        if std::mem::replace(&mut self.is_running, true) {
            return None;
        }
        let mut pages = Vec::new();
        for site in versions {
            let mut paths = Vec::from_iter(site.page_paths());
            paths.sort_by_key(|path| path.as_str());
            paths.dedup();
            let unused = named_bases(site).filter(|it| !self.bases.contains(it));
            for base in self.bases.iter().cloned().chain(unused) {
                pages.extend(paths.iter().map(|path| self.page(site, &base, path)));
            }
        }
        Some(pages)
    }

    /// It is due at once after a change of its site.
    fn page(&self, site: &Arc<Distribution>, base: &Base, path: &Path) -> Page {
        let is_same =
            |it: &&Page| Arc::ptr_eq(&it.site, site) && it.base == *base && it.path == *path;
        self.pages.iter().find(is_same).cloned().unwrap_or_else(|| Page {
            site: site.clone(),
            base: base.clone(),
            path: path.clone(),
            due: Moment::START,
            pause: PAUSE_MIN,
        })
    }
}

/// Those of the aliases without a wildcard.
fn named_bases(site: &Distribution) -> impl Iterator<Item = Base> {
    let schemes = match site.default_cache_behavior.viewer_protocol_policy {
        ViewerProtocolPolicy::AllowAll => &[Scheme::Https, Scheme::Http][..],
        ViewerProtocolPolicy::RedirectToHttps | ViewerProtocolPolicy::HttpsOnly => &[Scheme::Https],
    };
    let hosts = site.aliases.iter().filter(|alias| !alias.as_str().contains('*'));
    hosts
        .flat_map(|host| {
            schemes.iter().map(|&scheme| Base { scheme, host: host.clone(), port: None })
        })
        .take(PAGE_HOSTS_MAX)
}

async fn refresh(edge: Arc<Edge>, site: DistributionName, mut pages: Vec<Page>) {
    let host = &edge.world.host;
    for page in &mut pages {
        if page.due <= host.now() {
            page.pause = model::duration::back_off(page.pause, 1, look_up(&edge, page).await);
            page.due = host.now().plus(page.pause);
        }
    }
    if let Some(known) = edge.pages.0.lock().get_mut(&site) {
        known.pages = pages;
        known.is_running = false;
    }
}

/// Requests `page` as an error does. Returns the longest pause after that.
async fn look_up(edge: &Arc<Edge>, Page { site, base, path, .. }: &Page) -> Duration {
    let parent = Parent::anonymous(base.scheme, base.port, &[]);
    let mut request = subrequest(parent, Kind::ErrorPage, url_in(site, &base.host, path.clone()));
    request.headers.metadata.is_background = true;
    let mut account = Account::open(edge.world.host.now(), Tier::Edge, Method::GET);
    let mut progress = Progress::default();
    let decision = Context::new(edge, &mut request, &mut account, &mut progress).decide().await;
    if !matches!(decision, Decision::Lookup(_)) {
        return PAUSE_MIN;
    }
    let Ok(response) = execute(edge, request, decision, &mut account).await else {
        return PAUSE_MAX;
    };
    if !response.status.is_success() {
        PAUSE_MAX
    } else if account.verdict == Verdict::Hit {
        PAUSE_MIN
    } else if account.stored {
        warm::read(response).await;
        PAUSE_STORED_MAX
    } else {
        PAUSE_MAX
    }
}
