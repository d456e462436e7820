//! Session tickets, which let a viewer resume its session at any edge of the mesh.
//!
//! A ticket is the encrypted state of a session; the viewer keeps it. The key for each ticket is
//! derived from the mesh's current ticket key, fresh random bytes, and the terms of the connection.
//! So a ticket is worthless once a distribution has another security policy. rustls compares the
//! name in it with the one that the viewer connects for, and a name without a certificate is
//! refused before any ticket is read.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::{hmac, rand};
use model::limits::TICKET_KEY_EVERY;
use model::ticket_key::{TicketKey, TicketKeys};
use rustls::server::ProducesTickets;

const NAME_BYTES: usize = 16;
const SALT_BYTES: usize = 32;

/// The keys that this edge knows now.
#[derive(Debug, Default)]
pub struct SessionKeys(ArcSwap<Current>);

#[derive(Debug, Default)]
struct Current {
    known: TicketKeys,
    encrypting: Option<TicketKey>,
}

impl SessionKeys {
    /// Uses `keys` from `now` on, in seconds since 1970. To be called again as time passes, since a
    /// new key does not encrypt at once.
    pub fn replace(&self, keys: TicketKeys, now: u64) {
        let encrypting = keys.encrypting(now).cloned();
        self.0.store(Arc::new(Current { known: keys, encrypting }));
    }

    /// All keys.
    pub fn known(&self) -> TicketKeys {
        self.0.load().known.clone()
    }
}

/// Makes and reads the tickets of connections with the same terms.
pub(crate) struct Tickets {
    pub(crate) keys: Arc<SessionKeys>,
    /// What these connections have in common and others have not.
    pub(crate) terms: String,
}

impl Tickets {
    /// The key for the ticket with this salt. It is used once, so its nonce can be constant.
    fn cipher(&self, key: &TicketKey, salt: &[u8]) -> Option<LessSafeKey> {
        let mut derived = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &key.secret));
        derived.update(salt);
        derived.update(self.terms.as_bytes());
        let key = UnboundKey::new(&AES_256_GCM, derived.sign().as_ref()).ok()?;
        Some(LessSafeKey::new(key))
    }
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

impl ProducesTickets for Tickets {
    fn enabled(&self) -> bool {
        true
    }

    /// Seconds for which a ticket can be used at least: until the second new key after it.
    fn lifetime(&self) -> u32 {
        u32::try_from(TICKET_KEY_EVERY.as_secs()).unwrap_or(u32::MAX)
    }

    fn encrypt(&self, plain: &[u8]) -> Option<Vec<u8>> {
        let current = self.keys.0.load();
        let key = current.encrypting.as_ref()?;
        let mut salt = [0; SALT_BYTES];
        rand::fill(&mut salt).ok()?;
        let mut sealed = plain.to_vec();
        self.cipher(key, &salt)?
            .seal_in_place_append_tag(nonce(), Aad::empty(), &mut sealed)
            .ok()?;
        Some([&key.name[..], &salt, &sealed].concat())
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        let (name, rest) = ticket.split_at_checked(NAME_BYTES)?;
        let (salt, sealed) = rest.split_at_checked(SALT_BYTES)?;
        let current = self.keys.0.load();
        let cipher = self.cipher(current.known.named(name)?, salt)?;
        let mut plain = sealed.to_vec();
        let length = cipher.open_in_place(nonce(), Aad::empty(), &mut plain).ok()?.len();
        plain.truncate(length);
        Some(plain)
    }
}

impl fmt::Debug for Tickets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tickets for {}", self.terms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(at: u8) -> TicketKey {
        TicketKey { drawn_at: at.into(), name: [at; 16], secret: [at; 32] }
    }

    fn edge(keys: &[TicketKey], terms: &str) -> Tickets {
        let known = SessionKeys::default();
        known.replace(TicketKeys::default().with(keys.iter().cloned()), 1_000_000);
        Tickets { keys: Arc::new(known), terms: terms.into() }
    }

    #[test]
    fn a_ticket_is_read_by_every_edge_with_its_key_and_terms() {
        let ticket = edge(&[key(1)], "a").encrypt(b"session").unwrap();
        let read = |reader: Tickets| reader.decrypt(&ticket);
        assert_eq!(read(edge(&[key(1)], "a")).unwrap(), b"session");
        assert_eq!(read(edge(&[key(1), key(2)], "a")).unwrap(), b"session");
        assert_eq!(read(edge(&[key(1)], "b")), None, "another security policy");
        assert_eq!(read(edge(&[key(2), key(3)], "a")), None, "its key is forgotten");
        assert_eq!(read(edge(&[TicketKey { secret: [9; 32], ..key(1) }], "a")), None);
        let again = edge(&[key(1)], "a").encrypt(b"session").unwrap();
        assert_ne!(again, ticket, "nobody can tell that two tickets are of one session");
    }

    #[test]
    fn a_changed_ticket_is_refused() {
        let edge = edge(&[key(1)], "a");
        let ticket = edge.encrypt(b"session").unwrap();
        for at in 0..ticket.len() {
            let mut changed = ticket.clone();
            changed[at] ^= 1;
            assert_eq!(edge.decrypt(&changed), None, "{at}");
            assert_eq!(edge.decrypt(&ticket[..at]), None, "{at}");
        }
    }

    #[test]
    fn without_a_key_there_are_no_tickets() {
        assert_eq!(edge(&[], "a").encrypt(b"session"), None);
    }
}
