//! Makes join tokens for new nodes.

use std::time::Duration;

use control::{Command, CommandId, Digest, Invitation, Invited, Refusal};
use follow::SubmitError;
use model::limits::{IDEMPOTENCY_KEY_CHARS_MAX, INVITE, INVITE_MAX, SUBMIT};
use model::{Level, Secret, Tiers, size};
use wire::enrol::{JoinToken, Short};

use crate::error::{Error, check_range};
use crate::ports::NodeSetup;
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
        let (token, invited) = self.create_join_token(wanted, key).await?;
        let Invited { name, region, tiers, expires, used_by: _ } = invited;
        Ok(Invite {
            token: token.to_string(),
            command: format!("shoal serve --join {token}{}", flags(self.process.setup())),
            name,
            region,
            finds_region: token.secret.is_for_any_region(),
            tiers,
            expires,
            addresses: token.addresses,
        })
    }

    pub(crate) async fn create_join_token(
        &self,
        wanted: InviteRequest,
        key: Option<String>,
    ) -> Result<(JoinToken, Invited), Error> {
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
        let peers = self.members.peers();
        let member = peers.iter().find(|peer| Some(&peer.name) == wanted.name.as_ref());
        let region = wanted.region.or_else(|| member.map(|member| member.region.clone()));
        let finds_region = region.is_none();
        let digest = Digest::of(&if finds_region { secret.for_any_region() } else { secret }.0);
        let made = self.process.date().as_secs();
        let invitation = Invitation {
            secret: digest,
            name: wanted.name.or_else(|| self.state().name_outside_via()),
            region: region.unwrap_or_else(|| self.region()),
            tiers: wanted.tiers.unwrap_or(Tiers::ALL),
            made,
            expires: made + lasts_seconds,
        };
        self.submit_invitation(id, invitation).await.map_err(|it| Error::of(it, Some(key)))?;
        // The first attempt with this key may have decided otherwise.
        let find =
            |secret: Short| Some((secret, self.state().invited(&Digest::of(&secret.0))?.clone()));
        let found = find(secret).or_else(|| find(secret.for_any_region()));
        let (secret, invited) = found.filter(|(_, it)| it.expires > made).ok_or_else(|| {
            let reason =
                "the invitation has expired or was revoked: make another one with a new key";
            Error::Unacceptable(reason.into())
        })?;
        Ok((JoinToken { authority, secret, addresses }, invited))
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

/// The flags of `shoal serve` for a node like this one. Its IP addresses mean nothing elsewhere.
fn flags(NodeSetup { http, https, disk_bytes }: NodeSetup) -> String {
    let mut flags = String::new();
    for (flag, address) in [("--http", http), ("--https", https)] {
        let Some(address) = address else { continue };
        if !address.ip().to_canonical().is_loopback() {
            flags += &format!(" {flag} {}", address.port());
        }
    }
    if disk_bytes > 0 {
        let gib = (disk_bytes as f64 * 1000.0 / size::GIB as f64).round() / 1000.0;
        flags += &format!(" --disk-gib {gib}");
    }
    flags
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_has_only_public_ports_and_an_existing_disk() {
        for (http, https, disk_bytes, expect) in [
            ("127.0.0.1:8080", "[::1]:8443", 0, ""),
            ("0.0.0.0:80", "192.0.2.1:443", 10 * size::GIB, " --http 80 --https 443 --disk-gib 10"),
            ("[::]:8080", "", 102 * size::MIB, " --http 8080 --disk-gib 0.1"),
        ] {
            let setup =
                NodeSetup { http: http.parse().ok(), https: https.parse().ok(), disk_bytes };
            assert_eq!(flags(setup), expect);
        }
    }
}
