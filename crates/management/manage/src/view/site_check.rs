//! Whether a site can work in this mesh, and on the network.

use model::behavior::ViewerProtocolPolicy;
use model::{Distribution, Origin};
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
    /// Those with one.
    #[serde(default)]
    pub edges_with_countries: Vec<String>,
    /// The names of all nodes and regions, which `via` may have.
    #[serde(default)]
    pub nodes_and_regions: Vec<String>,
    /// The folders and sockets of each node.
    #[serde(default)]
    pub local_origins: Vec<NodeLocalOrigins>,
}

/// The sites for which a node has a folder or socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeLocalOrigins {
    /// The node.
    pub node: String,
    /// Its region.
    pub region: String,
    /// Missing if the node does not answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites: Option<Vec<String>>,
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
            || site.origins.iter().any(|it| !it.via.is_empty() || it.local().is_some())
    }

    /// Names the edges that lack a countries file, if others have one.
    pub fn countries_warning(&self) -> Option<String> {
        let with = self.edges_with_countries.first()?;
        let without = self.edges_without_countries.join(", ");
        (!without.is_empty()).then(|| {
            format!(
                "viewers have no country on {without}, unlike on {with}: run `shoal import countries FILE`"
            )
        })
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
                "uses countries, but viewers have none on {}: run `shoal import countries FILE`",
                self.edges_without_countries.join(", ")
            ));
        }
        let known = &self.nodes_and_regions;
        for name in site.origins.iter().flat_map(|origin| &origin.via) {
            if !known.contains(&name.to_string()) {
                found.push(format!(
                    "via names {name}, which is no node and no region: `shoal status` lists them"
                ));
            }
        }
        found.extend(site.origins.iter().filter_map(|origin| self.missing_folder(origin)));
        found.iter().map(|warning| format!("{}: {warning}", site.name)).collect()
    }

    /// The warning if `origin` is a folder that none of its nodes has.
    fn missing_folder(&self, origin: &Origin) -> Option<String> {
        let name = origin.local()?;
        let is_named = |it: &&NodeLocalOrigins| {
            origin.via.is_empty()
                || origin
                    .via
                    .iter()
                    .any(|via| [&it.node, &it.region].iter().any(|it| *it == via.as_str()))
        };
        let nodes = Vec::from_iter(self.local_origins.iter().filter(is_named));
        let lacks = |it: &&NodeLocalOrigins| {
            it.sites.as_ref().is_some_and(|all| all.iter().all(|it| it != name))
        };
        let first = nodes.first().filter(|_| nodes.iter().all(lacks))?;
        Some(format!(
            "no node{} has a folder or socket for it, so viewers get 502: run `shoal folder {name} \
             PATH` on {}",
            if origin.via.is_empty() { "" } else { " in its via" },
            first.node
        ))
    }
}

fn needs_https(site: &Distribution) -> bool {
    let mut policies = site.behaviors().map(|(_, behavior)| behavior.viewer_protocol_policy);
    site.orders_certificates() || policies.any(|policy| policy != ViewerProtocolPolicy::AllowAll)
}
