//! Lets a drained node hand its cache over, in steps that the caller paces. The last step also moves
//! its traffic history, its vote and the voters' secrets.

use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use control::State;
use follow::join_all;
use model::{NodeName, Tier};
use wire::codec;
use wire::members::{Pending, ReleaseVote};
use wire::transfer::{self, Cursor, HandedOver};

use crate::error::{Error, check_range};
use crate::regions::sites_losing_via;
use crate::session::Session;
use crate::view::{HandOver, HandOverRequest};

/// How long a vote may take to move. A dead voter is only replaced after 30 s.
const VOTE_TIMEOUT: Duration = Duration::from_secs(60);
const VOTE_POLL: Duration = Duration::from_millis(250);

impl Session {
    /// Lets the node `name` offer the next entries of its cache to their new owners.
    pub async fn hand_over(
        &self,
        name: NodeName,
        request: HandOverRequest,
    ) -> Result<HandOver, Error> {
        let cursor = request.cursor.as_deref().map_or(Some(Cursor::default()), read_cursor);
        let cursor = cursor
            .ok_or_else(|| Error::Invalid("cursor: expected the `next` of the last step".into()))?;
        let bytes_max = request.bytes_max.unwrap_or(u64::MAX);
        check_range("bytes_max", bytes_max, u64::MAX)?;
        self.check_retirement(&name)?;
        if request.dry_run {
            return Ok(HandOver::default());
        }
        let step = self.nodes.ask(&name, &transfer::HandOver { cursor, bytes_max }).await;
        let HandedOver { next, entries, checked, copied, copied_bytes, skipped, failed } = step
            .map_err(|error| {
                Error::Unacceptable(format!("{name} has not handed its cache over: {error}"))
            })?;
        if next.is_none() {
            self.nodes.ask(&name, &wire::history::HandOverHistory).await.map_err(|error| {
                Error::Unacceptable(format!(
                    "{name} has not handed its traffic history over: {error}"
                ))
            })?;
            self.release_vote(&name).await?;
        }
        let next = next.map(|cursor| BASE64_URL_SAFE_NO_PAD.encode(codec::encode(&cursor)));
        Ok(HandOver { next, entries, checked, copied, copied_bytes, skipped, failed })
    }

    /// Waits until the node has neither a vote nor secrets of the voters.
    async fn release_vote(&self, name: &NodeName) -> Result<(), Error> {
        let deadline = self.host.now().plus(VOTE_TIMEOUT);
        let query = &ReleaseVote(name.clone());
        loop {
            self.check_retirement(name)?;
            let peers = self.members.peers();
            let asked = peers.iter().filter(|it| it.alive && (it.votes || it.name == *name));
            let responses = join_all(asked.map(|it| async move {
                Some((it.name.clone(), self.nodes.ask(&it.name, query).await.ok()?))
            }));
            let responses = Vec::from_iter(responses.await.into_iter().flatten());
            let Some(pending) = Pending::of(name, &responses) else { return Ok(()) };
            if self.host.now() > deadline {
                let why = match pending {
                    _ if self.state().draining_since(name).is_none() => "it is not drained",
                    Pending::Leader => "the mesh has no quorum. Start the voters that are down",
                    Pending::Vote => "no other node has taken its vote. See `shoal status`",
                    Pending::Secrets => "no voter has taken the mesh's keys. See `shoal status`",
                };
                return Err(Error::Unacceptable(format!("{name} cannot retire: {why}")));
            }
            self.host.sleep(VOTE_POLL).await;
        }
    }

    fn check_retirement(&self, name: &NodeName) -> Result<(), Error> {
        let state = self.state();
        let member = state.member(name).ok_or_else(|| Error::NoSuchNode(name.clone()))?;
        let peers = self.members.peers();
        let mut others = peers
            .iter()
            .filter(|it| it.alive && it.name != *name && state.draining_since(&it.name).is_none());
        let why = if !peers.iter().any(|it| it.alive && it.name == *name) {
            format!(
                "it is down. Start it, or remove it without its cache: shoal delete node {name}"
            )
        } else if member.tiers.may_vote() && !others.clone().any(|it| it.tiers.may_vote()) {
            "no other regional or shield can take its cache. Add one, or undrain one".to_owned()
        } else if member.tiers.contains(Tier::Edge)
            && !others.any(|it| it.tiers.contains(Tier::Edge))
        {
            "no other edge can take its viewers. Add one, or undrain one".to_owned()
        } else if let Some(site) = sites_losing_via(&state, member, None).first() {
            format!("the site {site} reaches an origin only via this node. Change that `via` first")
        } else if has_only_key(&state, name) {
            "no other edge has the private keys of the certificates. Add an edge with HTTPS, or \
             undrain one"
                .to_owned()
        } else {
            return Ok(());
        };
        Err(Error::Unacceptable(format!("{name} cannot retire: {why}")))
    }
}

/// Whether no edge that stays can open the secrets which `leaver` can.
fn has_only_key(state: &State, leaver: &NodeName) -> bool {
    let vault = state.vault();
    let stays = |edge: &&NodeName| *edge != leaver && state.draining_since(edge).is_none();
    let mut others = vault.edges().map(|(edge, _)| edge).filter(stays);
    vault.secrets().next().is_some()
        && vault.key_for(leaver).is_some()
        && others.all(|edge| vault.key_for(edge).is_none())
}

fn read_cursor(text: &str) -> Option<Cursor> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
    codec::decode(&bytes, bytes.len()).ok()
}
