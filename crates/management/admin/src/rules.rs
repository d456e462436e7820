//! The right that each route needs. Which resources, hosts and requests a token for some
//! distributions gets there is decided by [`manage`].

use http::Method;
use manage::{Error, Session};
use model::Right::{self, Admin, Purge, Read, Write};

use Rule::{AnyToken, Mesh, Open, Site};

/// Who may use a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Everybody.
    Open,
    /// Every token, whatever its rights.
    AnyToken,
    /// A token with this right, also for only some distributions.
    Site(Right),
    /// A token with this right for the whole mesh.
    Mesh(Right),
}

/// Methods, path and rule.
pub(crate) const RULES: &[(&str, &str, Rule)] = &[
    ("GET", "/healthz", Open),
    ("GET", "/readyz", Open),
    ("GET", "/openapi.json", AnyToken),
    ("GET", "/metrics", Site(Read)),
    ("GET", "/v1/address-sets", Site(Read)),
    ("GET", "/v1/address-sets/{name}", Site(Read)),
    ("POST", "/v1/address-sets/{name}", Site(Write)),
    ("GET", "/v1/advice", Site(Read)),
    ("GET", "/v1/audit", Site(Admin)),
    ("POST", "/v1/backup", Mesh(Admin)),
    ("GET", "/v1/caches", Site(Read)),
    ("GET", "/v1/caches/entries", Site(Read)),
    ("DELETE", "/v1/caches/entries", Site(Purge)),
    ("POST", "/v1/caches/verify", Mesh(Admin)),
    ("GET", "/v1/caller", AnyToken),
    ("GET", "/v1/capabilities", Site(Read)),
    ("GET", "/v1/certificate-authority", Mesh(Read)),
    ("PUT DELETE", "/v1/certificate-authority", Mesh(Write)),
    ("GET", "/v1/certificates", Site(Read)),
    ("PUT DELETE", "/v1/certificates/{name}", Site(Write)),
    ("POST", "/v1/certificates/{name}/renewal", Site(Write)),
    ("PUT", "/v1/countries", Mesh(Write)),
    ("GET", "/v1/definitions", Site(Read)),
    ("DELETE", "/v1/definitions/{table}/{name}", Site(Write)),
    ("GET", "/v1/distribution-names", Site(Read)),
    ("GET", "/v1/distributions", Site(Read)),
    ("POST", "/v1/distributions", Site(Write)),
    ("GET", "/v1/distributions/{name}", Site(Read)),
    ("GET", "/v1/distributions/{name}/https", Site(Read)),
    ("PUT DELETE", "/v1/distributions/{name}", Site(Write)),
    ("GET", "/v1/dns", Site(Read)),
    ("POST", "/v1/dns", Mesh(Write)),
    ("POST", "/v1/dns/restore", Mesh(Write)),
    ("GET", "/v1/domains/{name}", AnyToken),
    ("GET", "/v1/functions", Site(Read)),
    ("POST", "/v1/functions/trial", Site(Write)),
    ("PUT", "/v1/functions/{name}", Site(Write)),
    ("POST", "/v1/functions/{name}/publication", Site(Write)),
    ("GET", "/v1/handling", Site(Read)),
    ("GET", "/v1/invalidations", AnyToken),
    ("POST", "/v1/invalidations", Site(Purge)),
    ("GET", "/v1/invalidations/{id}", AnyToken),
    ("POST", "/v1/invites", Mesh(Admin)),
    ("GET", "/v1/links", Mesh(Read)),
    ("PUT", "/v1/mesh-settings", Mesh(Admin)),
    ("DELETE", "/v1/nodes/{name}", Mesh(Admin)),
    ("PUT DELETE", "/v1/nodes/{name}/drain", Mesh(Admin)),
    ("POST", "/v1/nodes/{name}/hand-over", Mesh(Admin)),
    ("PUT", "/v1/nodes/{name}/region", Mesh(Admin)),
    ("POST", "/v1/notifications/{name}/test", Mesh(Write)),
    ("GET", "/v1/origins", Site(Read)),
    ("POST", "/v1/password-hash", Site(Write)),
    ("GET", "/v1/process", Mesh(Read)),
    ("GET", "/v1/ranking", Site(Read)),
    ("POST", "/v1/rehearsals", Site(Write)),
    ("GET", "/v1/rehearsals/{id}", Site(Read)),
    ("DELETE", "/v1/rehearsals/{id}", Site(Write)),
    ("POST", "/v1/reload", Mesh(Admin)),
    ("GET", "/v1/request-log", Site(Read)),
    ("GET", "/v1/requests", Site(Read)),
    ("GET", "/v1/resources", Site(Read)),
    ("POST", "/v1/resources", Site(Write)),
    ("GET", "/v1/resources/{kind}", Site(Read)),
    ("GET", "/v1/resources/{kind}/{name}", Site(Read)),
    ("PUT DELETE", "/v1/resources/{kind}/{name}", Site(Write)),
    ("GET", "/v1/resources/{kind}/{name}/difference", Site(Read)),
    ("GET", "/v1/resources/{kind}/{name}/history", Site(Read)),
    ("POST", "/v1/resources/{kind}/{name}/rollback", Site(Write)),
    ("POST", "/v1/rollback", Site(Write)),
    ("GET", "/v1/resources/{kind}/{name}/toml", Site(Read)),
    ("POST", "/v1/restart", Mesh(Admin)),
    ("POST", "/v1/restore", Mesh(Admin)),
    ("GET", "/v1/rollouts", Site(Read)),
    ("POST", "/v1/rollouts", Site(Write)),
    ("POST", "/v1/rollouts/{id}/abort", Site(Write)),
    ("POST", "/v1/rollouts/{id}/promotion", Site(Write)),
    ("GET", "/v1/route", Mesh(Read)),
    ("POST", "/v1/site-check", Mesh(Write)),
    ("POST", "/v1/site-file/check", Site(Write)),
    ("GET", "/v1/status", AnyToken),
    ("GET", "/v1/stores", Site(Read)),
    ("GET", "/v1/stores/{name}", Site(Read)),
    ("POST", "/v1/stores/{name}", Site(Write)),
    ("GET", "/v1/timeline", Site(Read)),
    ("GET POST", "/v1/tokens", Site(Admin)),
    ("DELETE", "/v1/tokens/{name}", Site(Admin)),
    ("POST", "/v1/trace", Site(Read)),
    ("GET", "/v1/traffic", Site(Read)),
    ("GET", "/v1/tunnels", Site(Read)),
    ("POST", "/v1/tunnels", Site(Admin)),
    ("GET", "/v1/versioned-files", Site(Read)),
    ("GET", "/v1/images", Site(Read)),
    ("POST", "/v1/warm", Site(Purge)),
];

impl Rule {
    /// The rule of the route with this path template.
    pub(crate) fn of(method: &Method, path: &str) -> Option<Rule> {
        let method = if method == Method::HEAD { "GET" } else { method.as_str() };
        let matches = |(methods, own, _): &&(&str, &str, Rule)| {
            *own == path && methods.split(' ').any(|one| one == method)
        };
        RULES.iter().find(matches).map(|(.., rule)| *rule)
    }

    pub(crate) fn check(self, session: &Session) -> Result<(), Error> {
        match self {
            Open | AnyToken => Ok(()),
            Site(right) => session.require(right),
            Mesh(right) => session.require_mesh(right),
        }
    }

    /// For the API document.
    #[cfg(test)]
    pub(crate) fn describe(self) -> String {
        match self {
            Open => "none".to_owned(),
            AnyToken => "any".to_owned(),
            Site(right) => right.to_string(),
            Mesh(right) => format!("{right}, whole mesh"),
        }
    }
}
