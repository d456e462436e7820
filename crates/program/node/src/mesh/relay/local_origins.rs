//! This machine's folders and sockets, which a reload replaces.

use std::collections::BTreeMap;
use std::sync::Mutex;

use folder::LocalOrigin;
use serve::lock;

/// By the name of their site.
#[derive(Default)]
pub(crate) struct LocalOrigins(Mutex<BTreeMap<String, LocalOrigin>>);

impl LocalOrigins {
    /// Those that stay keep their release.
    pub(crate) fn replace(&self, new: &BTreeMap<String, LocalOrigin>) {
        let mut old = lock(&self.0).clone();
        let keep_or_watch = |(site, origin): (&String, &LocalOrigin)| {
            let kept = old.extract_if(.., |name, it| name == site && it == origin).next();
            kept.unwrap_or_else(|| {
                origin.watch();
                (site.clone(), origin.clone())
            })
        };
        let all = new.iter().map(keep_or_watch).collect();
        *lock(&self.0) = all;
        old.values().for_each(LocalOrigin::close);
    }

    pub(crate) fn get(&self, site: &str) -> Option<LocalOrigin> {
        lock(&self.0).get(site).cloned()
    }

    pub(crate) fn sites(&self) -> Vec<String> {
        lock(&self.0).keys().cloned().collect()
    }
}
