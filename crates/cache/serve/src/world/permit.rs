//! The one check of rights for whatever a site makes a node connect to.
//!
//! Only [`OriginPermit::check`] makes a permit, and connections and limits can only be reached with
//! one.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{DistributionName, Origin};
use ports::{Ledger, OriginAnswer, OriginError, OriginRequest, Origins};

/// A server that a site may send requests to: an origin, or a service that its rules ask.
#[derive(Clone, Copy)]
pub struct OriginPermit<'a> {
    site: &'a DistributionName,
    origin: &'a Origin,
}

/// The connections to servers, for sites.
pub struct OriginClient(Arc<dyn Origins>);

impl<'a> OriginPermit<'a> {
    /// Refuses a tunnel that was not created for the site, and another site's folder or socket.
    #[inline]
    pub fn check(
        ledger: &dyn Ledger,
        site: &'a DistributionName,
        origin: &'a Origin,
    ) -> Result<OriginPermit<'a>, OriginError> {
        match origin.tunnel() {
            Some(name) if !ledger.state().has_tunnel(site, name) => {
                Err(OriginError::Unreachable(format!(
                    "the site has no tunnel {name}: run `shoal tunnel create {name} --site {site}`"
                )))
            }
            _ if origin.local().is_some_and(|owner| owner != site.as_str()) => {
                Err(OriginError::Unreachable(format!("the site can only reach local://{site}")))
            }
            _ => Ok(OriginPermit { site, origin }),
        }
    }

    pub(crate) fn site(self) -> &'a DistributionName {
        self.site
    }

    pub(crate) fn origin(self) -> &'a Origin {
        self.origin
    }
}

impl OriginClient {
    /// Puts the check before `origins`.
    pub fn new(origins: Arc<dyn Origins>) -> OriginClient {
        OriginClient(origins)
    }

    /// Sends `request` to the server of `permit`.
    #[inline]
    pub fn fetch(
        &self,
        permit: OriginPermit<'_>,
        mut request: OriginRequest,
    ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
        request.site = Some(permit.site.clone());
        self.0.fetch(permit.origin, request)
    }
}
