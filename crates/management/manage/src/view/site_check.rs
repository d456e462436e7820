//! Whether a site can work in this mesh, and on the network.

use model::Distribution;
use model::behavior::ViewerProtocolPolicy;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What the mesh offers to sites.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Capabilities {
    /// Whether it has a CA to order certificates from.
    pub has_certificate_authority: bool,
    /// The live edges without a port for HTTPS.
    pub edges_without_https: Vec<String>,
    /// The live edges without a countries file.
    pub edges_without_countries: Vec<String>,
    /// The names of all nodes and regions, which `via` may have.
    #[serde(default)]
    pub nodes_and_regions: Vec<String>,
}

/// The domains and the origin of a site that may not exist yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteCheckRequest {
    /// Up to 10 host names.
    pub domains: Vec<String>,
    /// The origin's URL or address.
    pub origin: String,
}

/// What this node has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteCheck {
    /// Whether the DNS has the address of an edge, for each domain.
    pub domains: Vec<CheckResult>,
    /// Whether the origin answers a request for `/`.
    pub origin: CheckResult,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CheckResult {
    /// Whether all is well.
    pub ok: bool,
    /// What was found, and what to do about it.
    pub message: String,
}

/// A password for `basic_auth`.
#[derive(Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordRequest {
    /// 1 to 72 bytes. It is neither stored nor logged.
    pub password: String,
}

/// The hash of a password.
#[derive(Clone, Serialize, ToSchema)]
pub struct HashedPassword {
    /// For `basic_auth.users`, as `htpasswd -B` writes it.
    pub hash: String,
}

impl Capabilities {
    /// Whether `site` needs any of them.
    pub fn matter_to(site: &Distribution) -> bool {
        needs_https(site)
            || site.needs_countries()
            || site.origins.iter().any(|it| !it.via.is_empty())
    }

    /// What `site` needs, and the mesh lacks.
    pub fn warnings(&self, site: &Distribution) -> Vec<String> {
        let mut found = Vec::new();
        if site.orders_certificates() && !self.has_certificate_authority {
            found.push(
                "no certificate is ordered, since the mesh has no CA: apply a file with https = true \
                 or an [acme] table"
                    .to_owned(),
            );
        }
        if needs_https(site) && !self.edges_without_https.is_empty() {
            found.push(format!(
                "needs HTTPS, but there is no port for it on {}: start each with --https 443, unless \
                 a proxy in front of it ends TLS",
                self.edges_without_https.join(", ")
            ));
        }
        if site.needs_countries() && !self.edges_without_countries.is_empty() {
            found.push(format!(
                "uses countries, but viewers have none on {}: set http.countries_file there",
                self.edges_without_countries.join(", ")
            ));
        }
        // A node of an earlier release lists none.
        let known = &self.nodes_and_regions;
        for name in site.origins.iter().flat_map(|origin| &origin.via) {
            if !known.is_empty() && !known.contains(&name.to_string()) {
                found.push(format!(
                    "via names {name}, which is no node and no region: `shoal status` lists them"
                ));
            }
        }
        found.iter().map(|warning| format!("{}: {warning}", site.name)).collect()
    }
}

fn needs_https(site: &Distribution) -> bool {
    let mut policies = site.behaviors().map(|(_, behavior)| behavior.viewer_protocol_policy);
    site.orders_certificates() || policies.any(|policy| policy != ViewerProtocolPolicy::AllowAll)
}
