//! Why a certificate or its key cannot be used.

use text::pem::PemError;

/// Certificates in a chain: real ones have two to four, and a handshake carries them all.
pub(crate) const CHAIN_LENGTH_MAX: usize = 32;

/// Why a certificate cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// No certificate was found.
    #[error("the chain has no certificate in PEM")]
    NoCertificate,
    /// The text of the chain is damaged.
    #[error("the chain, {0}")]
    ChainPem(PemError),
    /// The text of the key is damaged or encrypted.
    #[error("the key, {0}")]
    KeyPem(PemError),
    /// It is a bundle of CAs, and not a chain.
    #[error("the chain has over {CHAIN_LENGTH_MAX} certificates: keep yours and its issuers")]
    TooLong,
    /// One of the chain's certificates is malformed.
    #[error("certificate {0} of the chain is not X.509")]
    Malformed(usize),
    /// No private key was found.
    #[error("there is no private key in PEM that can be read without a password")]
    NoKey,
    /// The key is of a kind that TLS does not use.
    #[error("the private key is neither ECDSA, Ed25519 nor RSA with 2048 to 8192 bits")]
    UnknownKey,
    /// The key belongs to another certificate.
    #[error("the private key does not belong to any certificate of the chain")]
    OtherKey,
    /// The certificate is for an address or a person, and not for a host.
    #[error("the certificate names no host (as a subject alternative name)")]
    NoNames,
    /// A certificate of the chain is not yet valid.
    #[error("certificate {place} of the chain is only valid from {from}")]
    Early {
        /// Its place, counted from 1.
        place: usize,
        /// The first moment at which it is valid.
        from: String,
    },
    /// A certificate of the chain has expired.
    #[error("certificate {place} of the chain expired on {until}")]
    Expired {
        /// Its place, counted from 1.
        place: usize,
        /// The last moment at which it was valid.
        until: String,
    },
}

impl CertificateError {
    /// Whether the private key is wrong, and not the chain.
    pub fn is_about_key(&self) -> bool {
        use CertificateError::{KeyPem, NoKey, OtherKey, UnknownKey};
        matches!(self, KeyPem(_) | NoKey | UnknownKey | OtherKey)
    }
}
