//! The keys for TLS session tickets, which edges ask each other for. Only edges get an answer.

use bytes::Bytes;
use model::limits::TICKET_KEYS_BYTES_MAX;
use model::ticket_key::{TicketKey, TicketKeys};

use crate::codec::{self, Malformed};

/// A key as fields: when it was drawn, its name, its secret.
type Fields = (u64, [u8; 16], [u8; 32]);

/// Encodes the answer: all keys that an edge knows.
pub fn encode(keys: &TicketKeys) -> Bytes {
    let fields = |key: &TicketKey| (key.drawn_at, key.name, key.secret);
    let keys: Vec<Fields> = keys.all().iter().map(fields).collect();
    codec::encode(&keys)
}

/// Decodes the answer.
pub fn decode(message: &[u8]) -> Result<TicketKeys, Malformed> {
    let keys: Vec<Fields> = codec::decode(message, TICKET_KEYS_BYTES_MAX)?;
    let key = |(drawn_at, name, secret)| TicketKey { drawn_at, name, secret };
    Ok(TicketKeys::default().with(keys.into_iter().map(key)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_arrive_as_they_were_sent() {
        let key = |at: u8| TicketKey { drawn_at: at.into(), name: [at; 16], secret: [at; 32] };
        let keys = TicketKeys::default().with([key(1), key(2)]);
        let message = encode(&keys);
        assert_eq!(message.len(), 1 + 8 + 2 * (8 + 16 + 32));
        assert_eq!(message[..18], [1, 2, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 2]);
        assert_eq!(decode(&message).unwrap(), keys);
        assert!(decode(&message[..message.len() - 1]).is_err());
    }
}
