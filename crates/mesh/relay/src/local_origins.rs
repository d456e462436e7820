//! This machine's folders and sockets, which a reload replaces.

use std::collections::BTreeMap;

use folder::{FileRequest, LocalOrigin};
use follow::Replica;
use http::StatusCode;
use http::header::IF_NONE_MATCH;
use parking_lot::Mutex;
use ports::{Body, OriginAnswer, OriginRequest};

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

    /// The 304 of the folder of `site`, if that is known at once.
    pub(crate) fn revalidate(
        &self,
        site: &str,
        replica: &Replica,
        request: &mut OriginRequest,
    ) -> Option<OriginAnswer> {
        let OriginRequest { method, host, target, headers, .. } = request;
        headers.base().get(IF_NONE_MATCH)?;
        let folder = self.get(site).filter(|_| self.guarding_site(site, replica).is_none())?;
        let request =
            FileRequest { method, host: &host.to_string(), target, headers: headers.edit() };
        let headers = folder.revalidate(request)?;
        Some(OriginAnswer { status: StatusCode::NOT_MODIFIED, headers, body: Body::Empty })
    }

    /// Another site whose guards `site` would bypass, since both have one folder or socket.
    pub(crate) fn guarding_site(&self, site: &str, replica: &Replica) -> Option<String> {
        let state = replica.state();
        state.is_open_first_site(site).then_some(())?;
        let all = self.0.lock();
        let path = all.get(site)?.path();
        let mut others = all.iter().filter(|(name, it)| *name != site && it.path() == path);
        others.find(|(name, _)| state.has_guards(name)).map(|(name, _)| name.clone())
    }

    pub fn sites(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }
}
