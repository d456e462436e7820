//! The identity in a certificate: mesh, region, name and tiers, in one URI among its subject
//! alternative names.
//!
//! The form is `shoal://MESH/REGION/NAME?tiers=edge,regional`. Every certificate also has the same
//! DNS name, which TLS checks. Parsing is bounded and never panics, since a certificate is
//! untrusted until its chain is verified.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use model::limits::{CLOCK_SKEW_MAX, IDENTITY_BYTES_MAX};
use model::{Instance, Invalid, NodeName, Region, Tiers};
use wire::hello::Mesh;
use wire::introduction::Introduction;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

use crate::validity::Validity;

/// The DNS name in every certificate, which every dialling side requires.
pub const COMMON_NAME: &str = "mesh.shoal";

const SCHEME: &str = "shoal://";
const FORM: &str = "shoal://MESH/REGION/NAME?tiers=edge,regional,shield";

/// The identity of a node in its certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The mesh that it belongs to.
    pub mesh: Mesh,
    /// Its name.
    pub name: NodeName,
    /// The region it is in.
    pub region: Region,
    /// The tiers that it may serve.
    pub tiers: Tiers,
}

/// The identity in a certificate, and when it is valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Certified {
    /// The node's identity.
    pub(crate) identity: Identity,
    /// From when it was issued until it expires.
    pub(crate) validity: Validity,
}

impl Certified {
    /// Reads a leaf certificate. Does not verify the certificate.
    pub(crate) fn from_certificate(der: &[u8]) -> Result<Certified, Invalid> {
        let identity = Identity::from_certificate(der)?;
        let (_, certificate) = X509Certificate::from_der(der)
            .map_err(|_| Invalid::new("certificate", "", "X.509 in DER"))?;
        let since_1970 = |time: ASN1Time| {
            Duration::from_secs(u64::try_from(time.timestamp()).unwrap_or_default())
        };
        // Certificates are dated a little earlier than they are issued.
        let issued = since_1970(certificate.validity().not_before) + CLOCK_SKEW_MAX;
        let lasts = since_1970(certificate.validity().not_after).saturating_sub(issued);
        let validity = Validity { from: SystemTime::UNIX_EPOCH + issued, lasts };
        Ok(Certified { identity, validity })
    }
}

impl Identity {
    /// Reads the identity in a leaf certificate. Does not verify the certificate.
    pub fn from_certificate(der: &[u8]) -> Result<Identity, Invalid> {
        let refuse = |expected| Invalid::new("certificate", "", expected);
        let (_, certificate) =
            X509Certificate::from_der(der).map_err(|_| refuse("X.509 in DER"))?;
        let names = certificate.subject_alternative_name().ok().flatten();
        let names = names.ok_or_else(|| refuse("subject alternative names"))?;
        let mut ours = names.value.general_names.iter().filter_map(|name| match name {
            GeneralName::URI(uri) if uri.starts_with(SCHEME) => Some(*uri),
            _ => None,
        });
        match (ours.next(), ours.next()) {
            (Some(uri), None) => uri.parse(),
            (None, _) | (Some(_), Some(_)) => Err(refuse(FORM)),
        }
    }
}

impl FromStr for Identity {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Self, Invalid> {
        let refuse = || Invalid::new("node identity", given, FORM);
        if given.len() > IDENTITY_BYTES_MAX {
            return Err(refuse());
        }
        let rest = given.strip_prefix(SCHEME).ok_or_else(refuse)?;
        let (place, tiers) = rest.split_once("?tiers=").ok_or_else(refuse)?;
        let mut labels = place.split('/');
        let (Some(mesh), Some(region), Some(name), None) =
            (labels.next(), labels.next(), labels.next(), labels.next())
        else {
            return Err(refuse());
        };
        Ok(Identity {
            mesh: mesh.parse()?,
            name: name.parse()?,
            region: region.parse()?,
            tiers: tiers.parse()?,
        })
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Identity { mesh, name, region, tiers } = self;
        write!(f, "{SCHEME}{mesh}/{region}/{name}?tiers={tiers}")
    }
}

/// The identity of a peer, from its certificate and its hello.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerIdentity {
    /// The mesh that it belongs to: always ours.
    pub mesh: Mesh,
    /// Its name.
    pub name: NodeName,
    /// The region it is in.
    pub region: Region,
    /// The tiers that it may serve.
    pub tiers: Tiers,
    /// When its certificate was issued, and how long it lasts.
    pub validity: Validity,
    /// The identity of its data directory.
    pub instance: Instance,
    /// The address that it sends from; nodes dial from the port they listen on.
    pub address: SocketAddr,
    /// The protocol version of the connection: the highest one that both ends support. All messages
    /// for this peer are encoded by it.
    pub protocol: u16,
    /// What it said of itself when the connection began, unless it was still starting.
    pub introduction: Option<Introduction>,
}

impl PeerIdentity {
    /// When its certificate was issued, in seconds since 1970.
    pub fn issued(&self) -> u64 {
        self.validity.from.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs()
    }

    pub(crate) fn new(
        certified: Certified,
        instance: Instance,
        address: SocketAddr,
        protocol: u16,
        introduction: Option<Introduction>,
    ) -> Self {
        let Certified { identity: Identity { mesh, name, region, tiers }, validity } = certified;
        PeerIdentity {
            mesh,
            name,
            region,
            tiers,
            validity,
            instance,
            address,
            protocol,
            introduction,
        }
    }
}

/// An address in the form that the directory uses: a socket for both families shows IPv4 addresses
/// as IPv6.
pub(crate) fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_reads_as_it_prints() {
        let text = "shoal://m/eu-west/edge-1?tiers=edge,shield";
        let identity: Identity = text.parse().unwrap();
        assert_eq!(identity.to_string(), text);
        assert_eq!((identity.name.as_str(), identity.region.as_str()), ("edge-1", "eu-west"));
    }

    #[test]
    fn anything_else_is_refused() {
        let long = format!("shoal://m/r/n?tiers={}", "edge,".repeat(200));
        for bad in [
            "",
            "https://m/r/n?tiers=edge",
            "shoal://m/r/n",
            "shoal://m/n?tiers=edge",
            "shoal://m/r/n/x?tiers=edge",
            "shoal://m/r/N?tiers=edge",
            "shoal:///r/n?tiers=edge",
            "shoal://m/r/n?tiers=",
            "shoal://m/r/n?tiers=edge&x=1",
            &long,
        ] {
            assert!(bad.parse::<Identity>().is_err(), "{bad}");
        }
    }

    #[test]
    fn invalid_certificates_are_refused() {
        for bad in [&[][..], &[0x30], &[0x30, 0x84, 0xff, 0xff, 0xff, 0xff], &[0xff; 4096]] {
            assert!(Identity::from_certificate(bad).is_err());
        }
    }
}
