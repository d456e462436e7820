//! Warns of what the files need and the mesh lacks, and of lists that no site of the mesh uses.

use machine::Machine;
use manage::view::{Capabilities, Distributions, Tunnels};
use model::Distribution;
use model::resource::Document;

use super::DEADLINE;
use crate::client::{Admin, Globals, LARGE_TIMEOUT};

/// The warnings. `sets_authority` says that the same command gives the mesh a CA.
pub(super) async fn warnings(
    sites: &[Distribution],
    definitions: &[Document],
    sets_authority: bool,
    globals: &Globals,
) -> anyhow::Result<Vec<String>> {
    let mut found = unused_lists(sites, definitions, &globals.admin).await?;
    if sites.iter().any(Capabilities::matter_to) {
        let mut capabilities = capabilities(&globals.admin).await?;
        capabilities.has_certificate_authority |= sets_authority;
        found.extend(sites.iter().flat_map(|site| capabilities.warnings(site)));
    }
    for site in sites {
        let expired = lint::expired_crls(site, Machine.since_1970().as_secs());
        found.extend(expired.iter().map(|warning| format!("{}: {warning}", site.name)));
    }
    // A node without tunnels refuses the site itself.
    if sites.iter().flat_map(Tunnels::named_by).next().is_some()
        && let Ok(tunnels) = globals.admin.get::<Tunnels>("/v1/tunnels", DEADLINE).await
    {
        for site in sites {
            found.extend(Tunnels::missing(site, |name| tunnels.serves(&site.name, name)));
        }
    }
    Ok(found)
}

/// What the mesh offers.
pub(super) async fn capabilities(admin: &Admin) -> anyhow::Result<Capabilities> {
    admin.get("/v1/capabilities", DEADLINE).await
}

/// The mesh's sites are only read if those in the files leave a list unused.
async fn unused_lists(
    sites: &[Distribution],
    definitions: &[Document],
    admin: &Admin,
) -> anyhow::Result<Vec<String>> {
    if lint::unused_lists(definitions, &[]).is_empty() {
        return Ok(Vec::new());
    }
    let mut users: Vec<Document> = sites.iter().cloned().map(Document::from).collect();
    if !lint::unused_lists(definitions, &users).is_empty() {
        let Distributions { distributions: mut others, .. } =
            admin.get_documents("/v1/distributions", LARGE_TIMEOUT).await?;
        others.retain(|other| sites.iter().all(|site| site.name != other.name));
        users.extend(others.into_iter().map(Document::Distribution));
    }
    Ok(lint::unused_lists(definitions, &users))
}
