//! Keeps everything of other sites from a token for some distributions: in what it reads, in
//! reports and in errors.

use std::collections::BTreeSet;
use std::sync::Arc;

use control::{Denial, Refusal, State};
use model::resource::{Key, Kind};
use model::{DistributionName, Host, Right, Url};

use crate::error::Error;
use crate::session::Session;

impl Session {
    /// The state, as far as the caller may see it.
    pub fn state(&self) -> Arc<State> {
        let whole = self.log.state();
        if self.is_scoped() { Arc::new(whole.restricted_to(&self.token)) } else { whole }
    }

    /// This node's metrics as OpenMetrics text.
    pub fn metrics(&self) -> String {
        let page = self.process.metrics();
        if !self.is_scoped() {
            return page;
        }
        let is_shown = |line: &&str| {
            let label = line.split_once("distribution=\"").and_then(|(_, it)| it.split('"').next());
            line.starts_with('#') || label.is_some_and(|it| self.token.covers(it))
        };
        page.split_inclusive('\n').filter(is_shown).collect()
    }

    pub(crate) fn is_scoped(&self) -> bool {
        self.token.distributions.is_some()
    }

    pub(crate) fn may_list(&self, kind: Kind) -> bool {
        !kind.controls_access() || self.token.has(Right::Admin)
    }

    /// Checks that a distribution of the caller answers for `host`.
    pub(crate) fn require_host(&self, host: &Host) -> Result<(), Error> {
        let is_own = !self.is_scoped() || self.log.state().is_host_of(&self.token, host);
        Ok(is_own.then_some(()).ok_or_else(|| Denial::Host(host.clone()))?)
    }

    /// Whether the caller may see a URL in a report, which may lack its scheme and its end.
    pub(crate) fn may_see(&self, url: &str) -> bool {
        let has_scheme = url.starts_with("http://") || url.starts_with("https://");
        let mut parts = url.split('/').skip(if has_scheme { 2 } else { 0 });
        let is_own = |authority: &str| {
            let parsed = Url::parse(&format!("http://{authority}/"));
            parsed.is_ok_and(|url| self.require_host(&url.authority.host).is_ok())
        };
        !self.is_scoped() || (parts.next().is_some_and(is_own) && parts.next().is_some())
    }

    /// The sites that own a resource, as far as the caller may see them; `None` for the mesh.
    pub(crate) fn owner(&self, state: &State, key: &Key) -> Option<BTreeSet<DistributionName>> {
        let sites = state.owner(key)?.iter();
        Some(sites.filter(|name| self.token.covers(name.as_str())).cloned().collect())
    }

    /// Takes the names of other sites' resources out of a refusal.
    pub(crate) fn redact(&self, error: Error) -> Error {
        let (Error::Refused(refusal), true) = (&error, self.is_scoped()) else { return error };
        let user = "another resource".to_owned();
        Error::Refused(match refusal.clone() {
            Refusal::AliasTaken { host, holder } if !self.token.covers(holder.as_str()) => {
                return Denial::Host(host).into();
            }
            Refusal::Uncovered { distribution, alias, .. } => {
                Refusal::Uncovered { distribution, alias, nearest: None }
            }
            Refusal::DefinitionUsed { definition, .. } => {
                Refusal::DefinitionUsed { definition, user }
            }
            Refusal::RecordTaken(_) => {
                return Error::Exists("another resource has this Name or CallerReference".into());
            }
            Refusal::ResourceUsed { key, .. } => Refusal::ResourceUsed { key, user },
            other => other,
        })
    }
}
