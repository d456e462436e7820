//! Makes join tokens for new nodes.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use control::{Command, CommandId, Digest, Invitation, Refusal};
use follow::{Follow, SubmitError};
use manage::view::{Invite, InviteRequest};
use model::limits::{INVITE, SUBMIT};
use model::{Level, Secret, Tiers};
use wire::enrol::{JoinToken, Short};

use crate::host::Machine;
use crate::certify::Certifier;

const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Writes an invitation into the log, and returns its token.
pub(crate) async fn make(
    certifier: Arc<Certifier>,
    authority: Short,
    wanted: InviteRequest,
    key: Option<String>,
) -> Result<Invite, SubmitError> {
    if !certifier.can_issue().await {
        return Err(SubmitError::Unacceptable(
            "no voter that can be reached has the key of the mesh's certificate authority: issue \
             the new node's certificate with `shoal ca issue` where the key is"
                .into(),
        ));
    }
    let follow = &certifier.follow;
    let drawn = CommandId(follow.host.dice());
    let key = key.unwrap_or_else(|| drawn.to_string());
    let (secret, id) = derive(follow.replica.state().secret(), &key, &wanted);
    let InviteRequest { name, region, tiers, lasts_seconds } = wanted;
    let made = Machine.wall().duration_since(UNIX_EPOCH).unwrap_or_default();
    let expires = made + lasts_seconds.map_or(INVITE, Duration::from_secs);
    let digest = Digest::of(&secret.0);
    let invitation = Invitation {
        secret: digest,
        name,
        region: region.unwrap_or_else(|| certifier.me.region.clone()),
        tiers: tiers.unwrap_or(Tiers::ALL),
        made: made.as_secs(),
        expires: expires.as_secs(),
    };
    // The error names the key that was drawn. A caller who gave one is told its own.
    commit(follow, id, invitation).await.map_err(|error| match error {
        SubmitError::Unknown { reason, .. } => SubmitError::Unknown { id: drawn, reason },
        refused => refused,
    })?;
    let invited = follow.replica.state().invited(&digest).cloned();
    let invited = invited.filter(|invited| invited.expires > made.as_secs()).ok_or_else(|| {
        let reason = "the invitation has expired or was revoked: make another one with a new key";
        SubmitError::Unacceptable(reason.into())
    })?;
    let control::Invited { name, region, tiers, expires, used_by: _ } = invited;
    let addresses = certifier.seeds();
    let token = JoinToken { authority, secret, addresses: addresses.clone() }.to_string();
    Ok(Invite { token, name, region, tiers, expires, addresses })
}

/// The secret of the token and the id of the command. The log has the id, which tells nothing about
/// the secret or the key.
fn derive(mesh: &Secret, key: &str, wanted: &InviteRequest) -> (Short, CommandId) {
    let input = serde_json::to_vec(&(mesh, key, wanted)).expect("names and numbers are JSON");
    let mut output = blake3::Hasher::new_derive_key("shoal invite 1").update(&input).finalize_xof();
    let (mut secret, mut id) = ([0; 16], [0; 16]);
    output.fill(&mut secret);
    output.fill(&mut id);
    (Short(secret), CommandId(u128::from_be_bytes(id)))
}

/// Returns once this node has applied the invitation, or an earlier attempt at it.
async fn commit(follow: &Follow, id: CommandId, invitation: Invitation) -> Result<(), SubmitError> {
    // Any node may be asked about the token next.
    match follow::submit(follow, id, Command::Invite(invitation), Level::Applied, SUBMIT).await {
        // A retry has another date.
        Ok(_) | Err(SubmitError::Refused(Refusal::KeyReused)) => {}
        Err(error) => return Err(error),
    }
    let applied = async {
        loop {
            let verdict = follow.replica.state().outcome(&id).map(|it| it.verdict.clone());
            match verdict {
                Some(verdict) => return verdict.map_err(SubmitError::Refused),
                None => tokio::time::sleep(LOOK_EVERY).await,
            }
        }
    };
    let behind = || SubmitError::Unknown { id, reason: "this node is behind the log".into() };
    tokio::time::timeout(SUBMIT, applied).await.map_err(|_| behind())?
}
