//! Uses private keys, for the commands of their owners.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::{OAEP_SHA256_MGF1SHA256, OaepPrivateDecryptingKey, PrivateDecryptingKey};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, RSA_PKCS1_SHA256, RsaKeyPair,
};

use crate::message;

/// A private key: RSA, or ECDSA with the curve P-256.
pub struct PrivateKey {
    pair: Pair,
    /// Only RSA keys in PKCS#8 can decrypt.
    decrypting: Option<OaepPrivateDecryptingKey>,
}

enum Pair {
    Rsa(RsaKeyPair),
    Ecdsa(EcdsaKeyPair),
}

/// A file has no usable private key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoKey {
    /// It is not PEM.
    #[error("expected a private key in PEM")]
    NoPem,
    /// The key is encrypted.
    #[error("the key is protected with a passphrase: remove it with `openssl pkey`")]
    Encrypted,
    /// It is another kind of key, or something else.
    #[error("expected a private key of RSA or ECDSA P-256")]
    Unknown,
}

impl PrivateKey {
    /// Reads a key in PEM, as openssl writes it.
    pub fn read(text: &str) -> Result<PrivateKey, NoKey> {
        // `openssl ecparam -genkey` writes the parameters first.
        let blocks = text::pem::blocks(text).unwrap_or_default();
        let block = blocks.iter().find(|it| it.tag() != "EC PARAMETERS").ok_or(NoKey::NoPem)?;
        let label = block.tag();
        let der = block.contents();
        let algorithm = &ECDSA_P256_SHA256_ASN1_SIGNING;
        let pair = match label {
            "PRIVATE KEY" => RsaKeyPair::from_pkcs8(der)
                .map(Pair::Rsa)
                .or_else(|_| EcdsaKeyPair::from_pkcs8(algorithm, der).map(Pair::Ecdsa)),
            "RSA PRIVATE KEY" => RsaKeyPair::from_der(der).map(Pair::Rsa),
            "EC PRIVATE KEY" => EcdsaKeyPair::from_private_key_der(algorithm, der).map(Pair::Ecdsa),
            "ENCRYPTED PRIVATE KEY" => return Err(NoKey::Encrypted),
            _ => return Err(NoKey::Unknown),
        };
        let pair = pair.map_err(|_| NoKey::Unknown)?;
        let decrypting = PrivateDecryptingKey::from_pkcs8(der).ok();
        let decrypting = decrypting.and_then(|key| OaepPrivateDecryptingKey::new(key).ok());
        Ok(PrivateKey { pair, decrypting })
    }

    /// The signature of `policy` with SHA-256; `None` if the system has no randomness.
    pub fn sign(&self, policy: &[u8]) -> Option<Vec<u8>> {
        let random = SystemRandom::new();
        match &self.pair {
            Pair::Rsa(key) => {
                let mut signature = vec![0; key.public_modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &random, policy, &mut signature).ok()?;
                Some(signature)
            }
            Pair::Ecdsa(key) => Some(key.sign(&random, policy).ok()?.as_ref().to_vec()),
        }
    }

    /// The text of an encrypted field; `None` if it is not for this key.
    pub fn decrypt(&self, field: &[u8]) -> Option<Vec<u8>> {
        let key = self.decrypting.as_ref()?;
        let unwrap = |wrapped: &[u8]| {
            let mut secret = vec![0; key.min_output_size()];
            let secret = key.decrypt(&OAEP_SHA256_MGF1SHA256, wrapped, &mut secret, None).ok()?;
            Some(secret.to_vec())
        };
        message::open(&unwrap, field)
    }
}
