//! How nodes get their certificates from the mesh: the join token, and the messages about
//! certificates.
//!
//! A new machine has no certificate yet. It recognises the mesh by the fingerprint of the authority
//! in its token, and shows the token's secret over that connection only. Everybody else asks over
//! an ordinary connection between nodes.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use bytes::Bytes;
use model::limits::{CERTIFY_BYTES_MAX, TOKEN_ADDRESSES_MAX};
use model::{Invalid, Region};
use serde::{Deserialize, Serialize};

use crate::codec::message;

const SCHEME: &str = "shoal1-";
/// The end of the secret of a token that names no region. The log has the secret's digest, so the
/// holder cannot add it. 96 random bits remain.
const ANY_REGION: [u8; 4] = *b"auto";
const TOKEN_FORM: &str = "the token that `shoal invite` printed, whole: shoal1-…@HOST:PORT";

/// 16 random or hashed bytes, as 32 hex digits in text. Not printed by `Debug`, since it may be a
/// secret.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Short(pub [u8; 16]);

impl Short {
    /// The secret of a token that lets the new machine choose its region.
    pub fn for_any_region(mut self) -> Short {
        self.0[16 - ANY_REGION.len()..].copy_from_slice(&ANY_REGION);
        self
    }

    /// Whether it is such a secret.
    pub fn is_for_any_region(self) -> bool {
        self.0.ends_with(&ANY_REGION)
    }
}

impl fmt::Debug for Short {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(not shown)")
    }
}

/// What a new machine needs to join a mesh: `shoal1-FINGERPRINT-SECRET@HOST:PORT,…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinToken {
    /// The start of the SHA-256 of the authority's certificate.
    pub authority: Short,
    /// Shows that the machine is invited.
    pub secret: Short,
    /// The addresses of nodes that may be asked.
    pub addresses: Vec<SocketAddr>,
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = |Short(bytes): Short| u128::from_be_bytes(bytes);
        write!(f, "{SCHEME}{:032x}-{:032x}@", hex(self.authority), hex(self.secret))?;
        let addresses: Vec<String> = self.addresses.iter().map(ToString::to_string).collect();
        f.write_str(&addresses.join(","))
    }
}

impl FromStr for JoinToken {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Self, Invalid> {
        // The secret must not end up in a log.
        let refuse = || Invalid::new("join token", "", TOKEN_FORM);
        let hex = |digits: &str| match digits.len() {
            32 => u128::from_str_radix(digits, 16).ok().map(|number| Short(number.to_be_bytes())),
            _ => None,
        };
        let rest = given.trim().strip_prefix(SCHEME).ok_or_else(refuse)?;
        let (proofs, addresses) = rest.split_once('@').ok_or_else(refuse)?;
        let (authority, secret) = proofs.split_once('-').ok_or_else(refuse)?;
        let addresses = addresses.split(',').take(TOKEN_ADDRESSES_MAX + 1).map(str::parse);
        let addresses = addresses.collect::<Result<Vec<_>, _>>().map_err(|_| refuse())?;
        match (hex(authority), hex(secret)) {
            (Some(authority), Some(secret)) if addresses.len() <= TOKEN_ADDRESSES_MAX => {
                Ok(JoinToken { authority, secret, addresses })
            }
            _ => Err(refuse()),
        }
    }
}

/// What a new machine sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enrolment {
    /// The secret of its token.
    pub secret: Short,
    /// Its public key (SubjectPublicKeyInfo in DER).
    pub key: Bytes,
}

/// The answer to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Enrolled {
    /// The new machine is a node now.
    Issued(Issued),
    /// It is not, for this reason.
    Refused(String),
}

/// A question about certificates, from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Certify {
    /// For a new machine: a certificate.
    Enrol(Enrolment),
    /// For the asking node: another certificate for this public key.
    Renew(Bytes),
    /// For the asking voter: the authority's key.
    Authority,
    /// Whether the other node has the authority's key.
    Presence,
    /// For a new machine that has chosen its region: a certificate.
    EnrolIn(Enrolment, Region),
}

/// The answer to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Certified {
    /// A certificate.
    Issued(Issued),
    /// The authority.
    Authority(SigningKey),
    /// The node has the authority's key.
    Present,
    /// It has not.
    Absent,
}

/// A certificate, with everything that its node needs beside its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issued {
    /// The certificate, in PEM.
    pub certificate: String,
    /// The authorities that the mesh trusts, in PEM.
    pub authorities: String,
    /// The addresses of some nodes.
    pub seeds: Vec<SocketAddr>,
}

/// The authority's certificate and key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningKey {
    /// The certificate, in PEM.
    pub certificate: String,
    /// The key, in PEM.
    pub key: String,
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey(not shown)")
    }
}

message!(Enrolled, CERTIFY_BYTES_MAX);
message!(Certify, CERTIFY_BYTES_MAX);
message!(Certified, CERTIFY_BYTES_MAX);

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> JoinToken {
        let addresses = ["192.0.2.1:7400", "[2001:db8::1]:7400"].map(|a| a.parse().unwrap()).into();
        JoinToken { authority: Short([1; 16]), secret: Short([0xfe; 16]), addresses }
    }

    #[test]
    fn a_token_is_one_word_and_reads_as_it_prints() {
        let text = token().to_string();
        assert!(!text.contains(char::is_whitespace));
        assert_eq!(text.parse::<JoinToken>().unwrap(), token());
        assert_eq!(format!("{text}\n").parse::<JoinToken>().unwrap(), token());
    }

    #[test]
    fn a_broken_token_is_refused_and_never_repeated() {
        let text = token().to_string();
        let many = format!("{text}{}", ",192.0.2.1:1".repeat(TOKEN_ADDRESSES_MAX));
        for bad in ["", "shoal1-", &text[1..], &text[..60], &text.replace('@', ""), &many] {
            let refusal = bad.parse::<JoinToken>().unwrap_err().to_string();
            assert!(refusal.contains("shoal invite") && !refusal.contains("fefe"), "{refusal}");
        }
        assert!(!format!("{:?}", token()).contains("254"));
    }
}
