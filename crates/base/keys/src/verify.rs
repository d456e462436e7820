//! Uses public keys, for requests of viewers.

use aws_lc_rs::rsa::{OAEP_SHA256_MGF1SHA256, OaepPublicEncryptingKey, PublicEncryptingKey};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA1_ASN1, ECDSA_P256_SHA256_ASN1, RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
    RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey, VerificationAlgorithm,
};
use model::{FieldLevelEncryption, KeyKind, SiteKey};
use policy::access::{Claim, SignatureHash};

use crate::message;

/// The public keys of sites.
pub struct SiteKeys;

impl ports::SiteKeys for SiteKeys {
    fn has_signed(&self, key: &SiteKey, claim: &Claim) -> bool {
        let algorithm: &'static dyn VerificationAlgorithm = match (key.kind(), claim.hash) {
            (KeyKind::Rsa, SignatureHash::Sha1) => &RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
            (KeyKind::Rsa, SignatureHash::Sha256) => &RSA_PKCS1_2048_8192_SHA256,
            (KeyKind::Ecdsa, SignatureHash::Sha1) => &ECDSA_P256_SHA1_ASN1,
            (KeyKind::Ecdsa, SignatureHash::Sha256) => &ECDSA_P256_SHA256_ASN1,
        };
        let verifier = UnparsedPublicKey::new(algorithm, key.der());
        verifier.verify(&claim.policy, &claim.signature).is_ok()
    }

    fn encrypt(
        &self,
        encryption: &FieldLevelEncryption,
        key: &SiteKey,
        text: &[u8],
    ) -> Option<Vec<u8>> {
        let key = PublicEncryptingKey::from_der(key.der()).ok()?;
        let key = OaepPublicEncryptingKey::new(key).ok()?;
        let wrap = |secret: &[u8]| {
            let mut wrapped = vec![0; key.ciphertext_size()];
            key.encrypt(&OAEP_SHA256_MGF1SHA256, secret, &mut wrapped, None).ok()?;
            Some(wrapped)
        };
        let key_name = encryption.key_name.as_ref().unwrap_or(&encryption.public_key);
        let names = (encryption.provider.as_str(), key_name.as_str());
        message::seal(names, &wrap, text)
    }
}
