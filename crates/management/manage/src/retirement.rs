//! Lets a drained node hand its cache and its traffic history over, in steps that the caller paces.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use model::{NodeName, Tier};
use wire::codec;
use wire::transfer::{self, Cursor, HandedOver, TRANSFERS_PROTOCOL};

use crate::error::{Error, check_range};
use crate::regions::site_losing_via;
use crate::session::Session;
use crate::view::{HandOver, HandOverRequest};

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
        }
        let next = next.map(|cursor| BASE64_URL_SAFE_NO_PAD.encode(codec::encode(&cursor)));
        Ok(HandOver { next, entries, checked, copied, copied_bytes, skipped, failed })
    }

    fn check_retirement(&self, name: &NodeName) -> Result<(), Error> {
        let state = self.state();
        let member = state.member(name).ok_or_else(|| Error::NoSuchNode(name.clone()))?;
        let peers = self.members.peers();
        let mut others = peers
            .iter()
            .filter(|it| it.alive && it.name != *name && state.draining_since(&it.name).is_none());
        let older = peers.iter().find(|it| it.protocol.is_some_and(|it| it < TRANSFERS_PROTOCOL));
        let why = if !peers.iter().any(|it| it.alive && it.name == *name) {
            format!(
                "it is down. Start it, or remove it without its cache: shoal delete node {name}"
            )
        } else if let Some(older) = older {
            format!("{} speaks an older protocol. Upgrade it first", older.name)
        } else if member.tiers.may_vote() && !others.clone().any(|it| it.tiers.may_vote()) {
            "no other regional or shield can take its cache. Add one, or undrain one".to_owned()
        } else if member.tiers.contains(Tier::Edge)
            && !others.any(|it| it.tiers.contains(Tier::Edge))
        {
            "no other edge can take its viewers. Add one, or undrain one".to_owned()
        } else if let Some(site) = site_losing_via(&state, member, None) {
            format!("the site {site} reaches an origin only via this node. Change that `via` first")
        } else {
            return Ok(());
        };
        Err(Error::Unacceptable(format!("{name} cannot retire: {why}")))
    }
}

fn read_cursor(text: &str) -> Option<Cursor> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
    codec::decode(&bytes, bytes.len()).ok()
}
