//! A certificate for HTTPS on one's own machine, which no public authority would issue.
//!
//! Its authority exists for this one certificate, and its private key is not kept. So whoever lets
//! a browser trust it trusts nothing else.

use std::time::SystemTime;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

use crate::authority::dated;
use crate::error::TransportError;
use crate::validity::Validity;

/// The hosts that it is for.
const HOSTS: [&str; 2] = ["localhost", "*.localhost"];

/// The certificate with its private key, all in PEM.
pub struct Localhost {
    /// The certificate.
    pub certificate: String,
    /// Its private key.
    pub key: String,
    /// The certificate of its authority, for clients.
    pub authority: String,
}

impl Localhost {
    /// Makes a new one, which is valid for ten years.
    pub fn draw(now: SystemTime) -> Result<Localhost, TransportError> {
        let validity = Validity::of_authority(now);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let authority_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let mut authority = dated(validity);
        authority.distinguished_name.push(DnType::CommonName, "shoal on this machine");
        authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let authority_pem = authority.self_signed(&authority_key)?.pem();
        let dates = dated(validity);
        let mut params = CertificateParams::new(HOSTS.map(str::to_owned))?;
        (params.not_before, params.not_after) = (dates.not_before, dates.not_after);
        params.distinguished_name = dates.distinguished_name;
        params.distinguished_name.push(DnType::CommonName, HOSTS[0]);
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let certificate = params.signed_by(&key, &Issuer::new(authority, authority_key))?.pem();
        Ok(Localhost { certificate, key: key.serialize_pem(), authority: authority_pem })
    }
}
