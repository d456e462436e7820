//! Answers machines that know the join secret.
//!
//! To the log, such a machine is invited and uses its invitation at once, so certificates are dated
//! and revoked as with tokens.

use std::path::PathBuf;
use std::sync::Arc;

use control::{Command, Digest, Invitation};
use follow::Members;
use machine::Machine;
use model::limits::{CLOCK_SKEW_MAX, ENROLMENT};
use transport::{Applicant, JoinRequest, JoinResponse, JoinSecret, Refused};
use wire::enrol::{Enrolment, Issued, Short};

use crate::certify::Certifier;
use crate::commit::commit;

/// How a node with a join secret answers.
pub struct SecretEnrolment {
    /// Read for each request, so that the secret can be replaced without a restart.
    pub secret_file: PathBuf,
    /// The response while this node has no log.
    pub without_log: JoinResponse,
}

impl SecretEnrolment {
    /// The present secret. The reason for a failure is only logged, since anybody may be asking.
    pub fn secret(&self) -> Result<JoinSecret, Refused> {
        JoinSecret::read(&self.secret_file).map_err(|error| {
            tracing::warn!("new nodes cannot join: {:#}", anyhow::Error::new(error));
            Refused("it cannot read its join secret: see its log".into())
        })
    }
}

/// Answers an authenticated request.
pub async fn answer(certifier: Arc<Certifier>, request: JoinRequest) -> JoinResponse {
    if let Some(enrolment) = &certifier.secret_enrolment
        && certifier.follow.replica.state().mesh().is_none()
    {
        return enrolment.without_log.clone();
    }
    let response = match request {
        JoinRequest::Probe => {
            certifier.authorities().map(|authorities| JoinResponse::Member { authorities })
        }
        JoinRequest::Locate(request) => certifier.locate(request).await.map(JoinResponse::Location),
        JoinRequest::Enrol(applicant) => {
            enrol(&certifier, applicant).await.map(JoinResponse::Issued)
        }
    };
    response.unwrap_or_else(|Refused(reason)| JoinResponse::Refused(reason))
}

async fn enrol(certifier: &Certifier, applicant: Applicant) -> Result<Issued, Refused> {
    check_name(certifier, &applicant)?;
    // Or each retry would add an invitation to the log.
    if !certifier.can_issue().await {
        return Err(Refused(
            "no voter that can be reached has the key of the mesh's CA: if the CA is offline, \
             create this node's certificate with `shoal ca issue`"
                .into(),
        ));
    }
    let Applicant { name, region, tiers, key } = applicant;
    let secret = Short(certifier.follow.host.dice().to_be_bytes());
    let made = Machine.since_1970();
    let invitation = Invitation {
        secret: Digest::of(&secret.0),
        name: Some(name),
        region,
        tiers,
        made: made.as_secs(),
        // The voter that signs checks this against its own clock.
        expires: (made + ENROLMENT + CLOCK_SKEW_MAX).as_secs(),
    };
    commit(&certifier.follow, Command::Invite(invitation)).await?;
    certifier.enrol(Enrolment { secret, key }, None, None).await
}

/// A node that lost its disk may have its name back. Another node with the same name may not.
fn check_name(certifier: &Certifier, applicant: &Applicant) -> Result<(), Refused> {
    let Applicant { name, region, .. } = applicant;
    let state = certifier.follow.replica.state();
    let Some(holder) = state.member(name) else { return Ok(()) };
    if holder.region != *region {
        return Err(Refused(format!(
            "{name} is a node of the region {}: choose another name, or remove that node with \
             `shoal delete node {name}`",
            holder.region
        )));
    }
    let peers = certifier.neighbours.peers();
    if *name == certifier.me.name || peers.iter().any(|peer| peer.name == *name && peer.alive) {
        return Err(Refused(format!(
            "{name} still counts as alive: unless it has just stopped, choose another name"
        )));
    }
    Ok(())
}
