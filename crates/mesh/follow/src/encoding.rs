//! Envelopes, batches and states as bytes.
//!
//! These functions are not generic, so that the serde code of those large types is compiled in this
//! crate only, instead of in each one that calls [`codec`].

use bytes::Bytes;
use control::{Actor, Batch, Command, CommandId, Envelope, State};
use model::limits::{COMMAND_BYTES_MAX, SNAPSHOT_BYTES_MAX};
use wire::codec::{self, Malformed};

/// The bytes of the [`Envelope`] with these parts.
pub fn encode_envelope(id: CommandId, actor: Option<&Actor>, command: &Command) -> Bytes {
    codec::encode(&Envelope::borrowed(id, actor, command))
}

/// The inverse of [`encode_envelope`].
pub fn decode_envelope(bytes: &[u8]) -> Result<Envelope, Malformed> {
    codec::decode(bytes, COMMAND_BYTES_MAX)
}

/// The bytes of a batch that is not in the log, such as one to rehearse.
pub fn encode_batch(batch: &Batch) -> Bytes {
    codec::encode(batch)
}

/// The inverse of [`encode_batch`].
pub fn decode_batch(bytes: &[u8]) -> Result<Batch, Malformed> {
    codec::decode(bytes, COMMAND_BYTES_MAX)
}

/// A snapshot.
pub fn encode_state(state: &State) -> Bytes {
    codec::encode(state)
}

/// The inverse of [`encode_state`].
pub fn decode_state(snapshot: &[u8]) -> Result<State, Malformed> {
    codec::decode(snapshot, SNAPSHOT_BYTES_MAX)
}
