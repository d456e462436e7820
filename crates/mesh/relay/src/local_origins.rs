//! This machine's folders and sockets, which a reload replaces.

use std::collections::BTreeMap;
use std::sync::Arc;

use folder::LocalOrigin;
use follow::Replica;
use parking_lot::Mutex;

/// By the name of their site.
#[derive(Default)]
pub struct LocalOrigins(Mutex<BTreeMap<String, LocalOrigin>>);

impl LocalOrigins {
    /// Those that stay keep their release.
    pub fn replace(&self, new: &BTreeMap<String, LocalOrigin>) {
        let mut old = self.0.lock().clone();
        let keep_or_watch = |(site, origin): (&String, &LocalOrigin)| {
            let kept = old.extract_if(.., |name, it| name == site && it == origin).next();
            kept.unwrap_or_else(|| {
                origin.watch();
                (site.clone(), origin.clone())
            })
        };
        let all = new.iter().map(keep_or_watch).collect();
        *self.0.lock() = all;
        old.values().for_each(LocalOrigin::close);
    }

    pub fn get(&self, site: &str) -> Option<LocalOrigin> {
        self.0.lock().get(site).cloned()
    }

    /// Finds, each time that it is called, another site whose guards `site` would bypass, since both
    /// have one folder or socket.
    pub(crate) fn guarding_site(
        self: Arc<Self>,
        site: &str,
        replica: Arc<Replica>,
    ) -> impl Fn() -> Option<String> + Send + use<> {
        let site = site.to_owned();
        move || {
            let state = replica.state();
            state.is_open_first_site(&site).then_some(())?;
            let all = self.0.lock();
            let path = all.get(&site)?.path();
            let mut others = all.iter().filter(|(name, it)| **name != site && it.path() == path);
            others.find(|(name, _)| state.has_guards(name)).map(|(name, _)| name.clone())
        }
    }

    pub fn sites(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }
}
