//! The secret of a mesh: the key of the 64-bit hashes, called marks, by which nodes record purged
//! names and the tags of copies.
//!
//! Marks are short: whoever could compute them could find a URL with the same mark as another, and
//! have that one purged. SipHash is made for this case: short texts, hashed often, chosen by
//! strangers who see the effect (Aumasson and Bernstein, "SipHash", 2012). The key is drawn when
//! the mesh is formed, stored in its log, and never printed.

use std::fmt;
use std::hash::Hasher;

use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

/// A key that the nodes of one mesh share.
#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret([u64; 2]);

impl Secret {
    /// The secret made from a random number.
    pub const fn new(drawn: u128) -> Secret {
        Secret([drawn as u64, (drawn >> 64) as u64])
    }

    /// The mark of `text`.
    pub fn mark(&self, text: &str) -> u64 {
        let Secret([one, other]) = *self;
        SipHasher13::new_with_keys(one, other).hash(text.as_bytes())
    }

    /// A MAC of `parts` that may be shown to viewers. Each `purpose` has its own key.
    pub fn mac(&self, purpose: &str, parts: &[&[u8]]) -> [u8; 16] {
        let key = blake3::derive_key(purpose, self.0.map(u64::to_le_bytes).as_flattened());
        let mut hasher = blake3::Hasher::new_keyed(&key);
        for part in parts {
            hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
        }
        hasher.finalize().as_bytes().as_chunks().0[0]
    }

    /// Starts a mark that is computed piece by piece, so that prefixes of a text are marked in one
    /// pass.
    pub fn marker(&self) -> Marker {
        let Secret([one, other]) = *self;
        Marker(SipHasher13::new_with_keys(one, other))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(not shown)")
    }
}

/// Computes the mark of a text piece by piece.
pub struct Marker(SipHasher13);

impl Marker {
    /// Takes the next piece.
    pub fn read(&mut self, piece: &str) {
        self.0.write(piece.as_bytes());
    }

    /// The mark of all pieces so far.
    pub fn mark(&self) -> u64 {
        self.0.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_of_a_text_has_the_same_mark_as_alone() {
        let (secret, text) = (Secret::new(7), "/a/bc/defghijklm/n?o=p");
        for end in 0..=text.len() {
            let mut marker = secret.marker();
            for piece in [&text[..end / 2], "", &text[end / 2..end]] {
                marker.read(piece);
            }
            assert_eq!(marker.mark(), secret.mark(&text[..end]), "{end} bytes");
        }
    }

    #[test]
    fn marks_are_the_same_in_every_build_and_others_under_another_secret() {
        // The key 00 01 … 0f of the authors' own test vectors.
        let secret = Secret::new(0x0f0e_0d0c_0b0a_0908_0706_0504_0302_0100);
        assert_eq!(secret.mark(""), 0xabac_0158_050f_c4dc);
        assert_ne!(secret.mark("/"), Secret::new(1).mark("/"));
        assert_ne!(Secret::new(1).mark("/"), Secret::new(1 << 64).mark("/"));
    }

    #[test]
    fn a_secret_is_never_printed() {
        assert_eq!(format!("{:?}", Secret::new(0x1234)), "Secret(not shown)");
    }
}
