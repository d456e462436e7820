//! Certificates that the mesh orders itself (ACME, RFC 8555).
//!
//! An edge claims the order for one host, and works on it until it has the certificate. What it
//! would need to continue is in the log: the order's URL at the authority, the challenges, which
//! all edges answer, and the private key, in the vault. So any edge can continue the order when the
//! claim has expired. Here is only what the mesh agrees on; [`crate::orders`] decides what an edge
//! does, and the crate `acme` does it.

mod claim;
mod trouble;

use imbl::OrdMap;
use model::{Certificate, CertificateAuthority, Host, LogPosition, Sealed, SecretName};
use serde::{Deserialize, Serialize};

use crate::document::{self, Document};
use crate::invites::Digest;
use crate::maps;

pub use claim::{Claim, Claimant, Tenure, Watch};
pub use trouble::{Failure, Kind, Trouble};

impl Document for CertificateAuthority {
    const NOUN: &'static str = "certificate authority";
}

/// A change of orders, claims or the authority. New kinds go to the end, as with commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Certificates are ordered from this authority from now on.
    #[non_exhaustive]
    Use {
        /// The authority.
        #[serde(with = "document")]
        authority: CertificateAuthority,
        /// The secret that belongs to its `eab_key_id`.
        eab_key: Option<Sealed>,
    },
    /// No certificates are ordered any more.
    #[non_exhaustive]
    Stop,
    /// The mesh has an account with the authority.
    Register {
        /// The authority's directory, as the author of the command knew it.
        directory: String,
        /// The account.
        account: Account,
        /// Its private key.
        key: Sealed,
        /// The [`Account::thumbprint`] of the account that it replaces. If there is another one by
        /// now, the command is refused.
        replaces: Option<String>,
    },
    /// An edge claims the order for a host.
    Claim {
        /// The host.
        host: Host,
        /// The edge.
        by: Claimant,
        /// How long it works on it before it claims it again, in milliseconds.
        lasts_ms: u32,
        /// [`Claim::renewed`] of the claim that it replaces. If there is another one by now, the
        /// command is refused.
        replaces: Option<LogPosition>,
    },
    /// An edge needs its claim for longer.
    Keep {
        /// The host.
        host: Host,
        /// [`Claim::since`] of its author's claim. This and the following kinds are refused if
        /// somebody else has the claim by now.
        claim: LogPosition,
        /// How long it lasts from now on, in milliseconds.
        lasts_ms: u32,
    },
    /// The authority has the order, and waits for proof.
    Place {
        /// The host.
        host: Host,
        /// The author's claim.
        claim: LogPosition,
        /// The order's URL.
        url: String,
        /// The proofs that the authority accepts.
        challenges: Vec<Challenge>,
        /// The private key of the certificate.
        key: Sealed,
    },
    /// The order failed, or has to wait.
    Fail {
        /// The host.
        host: Host,
        /// The author's claim.
        claim: LogPosition,
        /// What happened.
        failure: Failure,
    },
    /// The authority has issued the certificate.
    Issue {
        /// The host.
        host: Host,
        /// The author's claim.
        claim: LogPosition,
        /// The certificate.
        certificate: Certificate,
        /// Its private key.
        key: Sealed,
    },
    /// The authority suggests when to renew a certificate (RFC 9773).
    Plan {
        /// The host.
        host: Host,
        /// When that certificate expires, in seconds since 1970: by now there may be another.
        expires: u64,
        /// When to renew it, in seconds since 1970.
        renew_at: u64,
    },
    /// An operator wants a new certificate now.
    Renew {
        /// The host.
        host: Host,
    },
    /// The authority has revoked a certificate, or will never do it.
    Revoked {
        /// The digest of the certificate.
        certificate: Digest,
    },
}

/// An account with the authority. Its private key is in the vault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The digest of its public key, which answers to challenges end with (RFC 7638).
    pub thumbprint: String,
}

impl Account {
    /// The name of its private key in the vault.
    pub fn key_name() -> SecretName {
        name("acme/account")
    }

    /// The name of the key that binds it to an account outside of ACME.
    pub fn eab_key_name() -> SecretName {
        name("acme/eab")
    }
}

fn name(text: &str) -> SecretName {
    SecretName::parse(text).expect("every host makes a short printable name")
}

/// How a host can be proven to belong to the mesh (RFC 8555 §8).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// A file on port 80 (HTTP-01).
    Http,
    /// A certificate on port 443 (TLS-ALPN-01, RFC 8737).
    Tls,
    /// A record in the DNS (DNS-01).
    Dns,
}

/// One proof that the authority accepts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Challenge {
    /// The way to prove it.
    pub proof: Proof,
    /// The random text that the authority wants to find.
    pub token: String,
}

/// An order that the authority has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placed {
    /// The position from which on edges answer its challenges.
    pub at: LogPosition,
    /// Its URL.
    pub url: String,
    /// Its challenges.
    pub challenges: Vec<Challenge>,
}

/// What the mesh knows about the certificate that it orders for one host, beside the certificate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Order {
    /// Who works on it.
    pub claim: Option<Claim>,
    /// The order under way.
    pub placed: Option<Placed>,
    /// Why the last attempts failed.
    pub trouble: Option<Trouble>,
    /// When to renew the present certificate, if the authority or an operator said so, in seconds
    /// since 1970.
    pub renew_at: Option<u64>,
}

impl Order {
    /// The name of the private key of the order under way for `host`, in the vault.
    pub fn key_name(host: &Host) -> SecretName {
        name(&format!("acme/order/{host}"))
    }
}

/// The authority, the account there, and the orders.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Acme {
    #[serde(with = "written")]
    pub(crate) authority: Option<CertificateAuthority>,
    pub(crate) account: Option<Account>,
    #[serde(deserialize_with = "maps::read")]
    pub(crate) orders: OrdMap<Host, Order>,
}

/// The authority as a document, if there is one.
mod written {
    use model::CertificateAuthority;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::document;

    #[derive(Serialize, Deserialize)]
    struct Written(#[serde(with = "document")] CertificateAuthority);

    pub(super) fn serialize<S: Serializer>(
        authority: &Option<CertificateAuthority>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        authority.clone().map(Written).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<CertificateAuthority>, D::Error> {
        let written = Option::<Written>::deserialize(deserializer)?;
        Ok(written.map(|Written(authority)| authority))
    }
}

impl Acme {
    /// The authority from which certificates are ordered.
    pub fn authority(&self) -> Option<&CertificateAuthority> {
        self.authority.as_ref()
    }

    /// The account with it.
    pub fn account(&self) -> Option<&Account> {
        self.account.as_ref()
    }

    /// The order for `host`, if there is anything to know about it.
    pub fn order(&self, host: &Host) -> Option<&Order> {
        self.orders.get(host)
    }

    /// All of them, by host.
    pub fn orders(&self) -> impl Iterator<Item = (&Host, &Order)> {
        self.orders.iter()
    }

    /// What the authority wants to find for `proof` at `host` (RFC 8555 §8.1).
    pub fn answers(&self, host: &Host, proof: Proof) -> impl Iterator<Item = String> {
        let account = self.account.as_ref();
        let placed = self.order(host).and_then(|order| order.placed.as_ref());
        let challenges = placed.into_iter().flat_map(|placed| &placed.challenges);
        let tokens = challenges.filter(move |one| one.proof == proof).map(|one| &one.token);
        tokens.filter_map(move |token| Some(format!("{token}.{}", account?.thumbprint)))
    }
}
