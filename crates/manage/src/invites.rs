//! Makes join tokens for new nodes.

use std::time::Duration;

use control::{Command, CommandId, Digest, Invitation, Refusal};
use follow::SubmitError;
use model::limits::{IDEMPOTENCY_KEY_CHARS_MAX, INVITE, INVITE_MAX, SUBMIT};
use model::{Level, Secret, Tiers};
use wire::enrol::{JoinToken, Short};

use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{Invite, InviteRequest};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Session {
    /// Writes an invitation into the log, and returns its token. The same request with the same
    /// idempotency key gets the same one.
    pub async fn invite(
        &self,
        wanted: InviteRequest,
        key: Option<String>,
    ) -> Result<Invite, Error> {
        let lasts_seconds = wanted.lasts_seconds.unwrap_or(INVITE.as_secs());
        check_range("lasts_seconds", lasts_seconds, INVITE_MAX.as_secs())?;
        let key = key.unwrap_or_else(|| CommandId(self.host.dice()).to_string());
        let (least, most) = (Invite::KEY_CHARS_MIN, IDEMPOTENCY_KEY_CHARS_MAX);
        if !(least..=most).contains(&key.chars().count()) {
            let detail = format!("idempotency_key: expected {least} to {most} random characters");
            return Err(Error::Invalid(detail));
        }
        let (authority, addresses) = self.keys.enrolment().await.ok_or_else(|| {
            let reason = "no voter that can be reached has the key of the mesh's \
                CA: issue the new node's certificate with `shoal ca issue` where the key is";
            Error::Unacceptable(reason.into())
        })?;
        let (secret, id) = derive(self.state().secret(), &key, &wanted);
        let (digest, made) = (Digest::of(&secret.0), self.process.date().as_secs());
        let invitation = Invitation {
            secret: digest,
            name: wanted.name,
            region: wanted.region.unwrap_or_else(|| self.me.region.clone()),
            tiers: wanted.tiers.unwrap_or(Tiers::ALL),
            made,
            expires: made + lasts_seconds,
        };
        self.submit_invitation(id, invitation).await.map_err(|it| Error::of(it, Some(key)))?;
        let invited = self.state().invited(&digest).cloned();
        let invited = invited.filter(|invited| invited.expires > made).ok_or_else(|| {
            let reason =
                "the invitation has expired or was revoked: make another one with a new key";
            Error::Unacceptable(reason.into())
        })?;
        let control::Invited { name, region, tiers, expires, used_by: _ } = invited;
        let token = JoinToken { authority, secret, addresses: addresses.clone() }.to_string();
        Ok(Invite { token, name, region, tiers, expires, addresses })
    }

    /// Returns once this node has applied the invitation, or an earlier attempt at it.
    async fn submit_invitation(
        &self,
        id: CommandId,
        invitation: Invitation,
    ) -> Result<(), SubmitError> {
        // Any node may be asked about the token next.
        match self.send(Some(id), Command::Invite(invitation), Level::Applied, SUBMIT).await {
            // A retry has another date.
            Ok(_) | Err(SubmitError::Refused(Refusal::KeyReused)) => {}
            Err(error) => return Err(error),
        }
        let deadline = self.host.now().plus(SUBMIT);
        while self.host.now() < deadline {
            if let Some(outcome) = self.state().outcome(&id) {
                return outcome.verdict.clone().map_err(SubmitError::Refused);
            }
            self.host.sleep(POLL_INTERVAL).await;
        }
        Err(SubmitError::Unknown { id, reason: "this node is behind the log".into() })
    }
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
