//! What `https = true` asks of `shoal apply` beside the site's own settings.

use anyhow::ensure;
use manage::view::{AuthorityRequest, Certificates, Identity};
use model::Host;
use sitefile::Site;
use terminal::output;

use super::{DEADLINE, mesh};
use crate::client::Globals;
use crate::command::certificate_orders::{self, DefaultAuthority};

/// The domains that it orders certificates for.
pub(super) fn domains(file: &Site) -> Vec<Host> {
    let sites = file.distribution.iter().filter(|site| file.with_https.contains(&site.name));
    sites.flat_map(|site| certificate_orders::orderable(&site.aliases)).collect()
}

/// Those of `domains` that the mesh does not order yet. One customer's broken DNS must not fail every
/// later change.
pub(super) async fn added(mut domains: Vec<Host>, globals: &Globals) -> anyhow::Result<Vec<Host>> {
    if domains.is_empty() {
        return Ok(domains);
    }
    let Certificates { certificates } = globals.admin.get("/v1/certificates", DEADLINE).await?;
    let mut failing = 0;
    for known in certificates.iter().filter(|it| it.next_renewal.is_some()) {
        let own = domains.extract_if(.., |domain| domain.as_str() == known.name).count();
        failing += if known.last_error.is_some() { own } else { 0 };
    }
    if failing > 0 && !globals.json {
        output::note(format!(
            "the certificate order fails for {failing} of the earlier domains: `shoal get certificates` says why"
        ));
    }
    Ok(domains)
}

/// The CA to set, if the mesh has none.
pub(super) async fn authority(
    default: &DefaultAuthority,
    globals: &Globals,
) -> anyhow::Result<Option<AuthorityRequest>> {
    let caller: Identity = globals.admin.get("/v1/caller", DEADLINE).await?;
    if caller.distributions.is_none() {
        return default.request(&globals.admin).await;
    }
    ensure!(
        mesh::capabilities(&globals.admin).await?.has_certificate_authority,
        "https = true: the mesh has no CA yet, and only a token for the whole mesh chooses one: ask \
         an administrator to apply an [acme] table"
    );
    Ok(None)
}
