//! The ids of the commands of a token for some distributions.
//!
//! The log knows a command by its id alone. So such a token never chooses the id: it is a keyed
//! digest of the token and its idempotency key, which no other caller can arrive at.

use control::{CommandId, State};

use crate::options::{WriteOptions, is_printed_id};
use crate::session::Session;

impl Session {
    /// `options` with the id under which their command enters the log.
    pub(crate) fn with_own_id(&self, options: &WriteOptions) -> WriteOptions {
        if !self.is_scoped() {
            return options.clone();
        }
        // An id that the log drew would be printed as the key, and then give another id.
        let drawn = || CommandId::drawn(self.host.dice(), self.process.date());
        let given = options.id.unwrap_or_else(drawn);
        let key = options.key.clone().unwrap_or_else(|| given.to_string());
        let id = self.scoped_id(&self.log.state(), given);
        WriteOptions { key: Some(key), id: Some(id), ..options.clone() }
    }

    /// The id of the command that the caller knows by `key`: its own, or the id in a receipt.
    pub(crate) fn own_id(&self, id: CommandId, key: Option<&str>) -> CommandId {
        let Some(key) = key.filter(|_| self.is_scoped()) else { return id };
        let state = self.log.state();
        let own = self.scoped_id(&state, id);
        let is_known =
            state.outcome(&own).is_some() || state.invalidations().any(|record| record.id == own);
        if is_known || !is_printed_id(key) { own } else { id }
    }

    /// An id that says when it was drawn still does so afterwards.
    fn scoped_id(&self, state: &State, given: CommandId) -> CommandId {
        let id = given.0.to_be_bytes();
        let sites = self.token.distributions.iter().flatten().map(|name| name.as_str().as_bytes());
        let parts: Vec<&[u8]> =
            [&id[..], self.name().as_bytes()].into_iter().chain(sites).collect();
        let digest = u128::from_be_bytes(state.secret().mac("command id 1", &parts));
        given.drawn_at().map_or(CommandId(digest), |at| CommandId::drawn(digest, at))
    }
}
