//! Moves this node to another region while it runs, so that it keeps its cache and its vote.
//!
//! The certificate names the region, and the roster follows it. A node that stops between the two
//! steps completes the move when it starts.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use machine::Machine;
use model::Member;
use transport::{Credentials, Refused};
use wire::enrol::{Enrolment, Short};

use crate::certify::Certifier;
use crate::commit::commit;
use crate::renewal::OwnCertificate;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Stores the certificate of the invitation with `secret`, for this node's present key.
pub async fn install(
    papers: &OwnCertificate,
    certifier: &Certifier,
    secret: Short,
) -> Result<(), Refused> {
    let Member { name, tiers, .. } = &certifier.me;
    if let Some(region) = &papers.configured_region {
        return Err(Refused(format!(
            "its settings name the region {region}: remove `region`, --region or SHOAL_REGION, and \
             start it again"
        )));
    }
    if certifier.invited(secret)?.tiers != *tiers {
        return Err(Refused("the invitation is for other tiers".into()));
    }
    let key = papers.credentials().key();
    let enrolment = Enrolment { secret, key: key.public().into() };
    let issued = certifier.enrol(enrolment, Some(name.clone()), None).await?;
    let installed = Credentials::install(&papers.directory, &key, &issued, Machine.wall());
    installed.map(drop).map_err(|error| Refused(format!("{:#}", anyhow::Error::new(error))))
}

/// Updates the roster whenever this node has begun to use a certificate for another region.
pub async fn update_roster(papers: Arc<OwnCertificate>, certifier: Arc<Certifier>) {
    let Certifier { me, follow, links, .. } = &*certifier;
    let mut announced = me.region.clone();
    loop {
        follow.host.tick(CHECK_INTERVAL).await;
        let region = papers.credentials().identity().region.clone();
        let listed = follow.replica.state().member(&me.name).map(|member| member.instance);
        if region == announced || listed != Some(me.instance) {
            continue;
        }
        // Peers check the command against the certificate with which the connection began.
        links.reconnect();
        let member = Member { region: region.clone(), ..me.clone() };
        match commit(follow, Command::Join { member, replaces: None }).await {
            Ok(()) => {
                tracing::info!(%region, "moved to another region");
                announced = region;
            }
            Err(Refused(reason)) => {
                tracing::warn!(%region, reason, "could not move yet");
                tokio::time::sleep(5 * CHECK_INTERVAL).await;
            }
        }
    }
}
