//! Watches the store of a node. The store is lost with its process, or the next process finds it on
//! its disk, and loads each entry before it uses it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use lab::MemoryStore;
use model::{CacheKey, Object};
use parking_lot::Mutex;
use ports::Entry;

use crate::history::Kept;
use crate::setting::Setting;
use crate::{deploys, viewers};

/// When a real store gives up a read, and has nothing.
const READ_TIMEOUT: Duration = Duration::from_millis(500);

/// A store that records its copies, so that the positions that they claim can be checked.
pub(crate) struct Watched {
    /// The store.
    pub(crate) inner: Arc<MemoryStore>,
    /// The node.
    pub(crate) node: usize,
    /// The records.
    pub(crate) setting: Arc<Setting>,
    /// Until then its disk hangs.
    pub(crate) hangs_until: Arc<Mutex<Duration>>,
}

impl ports::Store for Watched {
    fn find(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.inner.find(key)
    }

    fn peek(&self, key: &CacheKey) -> Option<Arc<Entry>> {
        self.inner.peek(key)
    }

    fn load(&self, key: &CacheKey) -> Option<BoxFuture<'static, ()>> {
        match self.setting.now() < *self.hangs_until.lock() {
            true => Some(Box::pin(self.setting.clock.sleep(READ_TIMEOUT))),
            false => self.inner.load(key),
        }
    }

    fn keep(&self, key: CacheKey, entry: Arc<Entry>, demand: ports::Demand) {
        if let Entry::Object(copy) = entry.as_ref() {
            let Object { attributes, head, .. } = &copy.object;
            let mut pages = self.setting.scenario.site.pages.iter();
            let page = pages.position(|page| page.attributes == **attributes);
            let (at, node, as_of) = (self.setting.now(), self.node, head.as_of);
            if let Some((page, version)) = page.zip(viewers::version_of(&head.headers.unpack())) {
                let kept = Kept { at, node, as_of };
                self.setting.history.write().keep(page, version, kept);
            }
        }
        if let Some(Object { attributes, tags, .. }) = entry.copy().map(|copy| &copy.object)
            && attributes.host.as_str() == deploys::HOST
        {
            let now = self.setting.now();
            let records = &mut self.setting.history.write().derived;
            if let Entry::Derived(_) = *entry {
                records.stored.push((now, self.node, entry.clone()));
            } else {
                records.tags.entry(attributes.path.to_string()).or_insert_with(|| tags.clone());
            }
        }
        self.inner.keep(key, entry, demand);
    }

    fn lend(&self, entry: Arc<Entry>) {
        self.inner.lend(entry);
    }

    fn page(&self, after: Option<CacheKey>, max: usize) -> Vec<(CacheKey, Arc<Entry>)> {
        self.inner.page(after, max)
    }

    fn drop_if(&self, key: &CacheKey, entry: &Arc<Entry>) {
        self.inner.drop_if(key, entry);
    }
}
