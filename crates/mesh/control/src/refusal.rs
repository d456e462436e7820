//! Why a command is refused, in words for whoever sent it. Refusals are stored with the outcomes of
//! commands, so new ones go to the end, as with commands.

use std::fmt::Display;

use model::distribution::Misfit;
use model::resource::{Key, Kind};
use model::{CertificateName, Definition, DistributionName, Host, Instance, NodeName};
use serde::{Deserialize, Serialize};

/// Why a command changed nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The mesh is formed already: a second `--bootstrap`.
    #[error("the mesh is already formed: start without --bootstrap and give a --seed of it")]
    AlreadyFormed,
    /// The mesh is not formed yet.
    #[error("no mesh is formed here yet: start one node with --bootstrap")]
    NotFormed,
    /// Another data directory holds the name.
    #[error(
        "the name {name} belongs to a node with another data directory: \
         choose another --name, or stop that node and try again"
    )]
    NameTaken {
        /// The name.
        name: NodeName,
        /// The instance that has it.
        holder: Instance,
    },
    /// The node is not in the roster, or not as that instance.
    #[error("no node {0} with that instance in the roster")]
    NoSuchNode(NodeName),
    /// The roster is full.
    #[error(
        "the roster is full: a mesh has at most {0} nodes: remove unused nodes with \
         `shoal delete node`"
    )]
    RosterFull(u64),
    /// There is no such distribution.
    #[error("no site is called {0}")]
    NoSuchDistribution(DistributionName),
    /// Another distribution has this alias.
    #[error("the domain {host} belongs to the site {holder}: remove it there, or delete that site")]
    AliasTaken {
        /// The host.
        host: Host,
        /// The distribution that has it.
        holder: DistributionName,
    },
    /// A value is out of range or contradicts others.
    #[error("{key}: {problem}")]
    Misfit {
        /// The key, as a path.
        key: String,
        /// What was found and what was expected.
        problem: String,
    },
    /// The id was used for another command.
    #[error("this idempotency key belongs to another command: use a new one")]
    KeyReused,
    /// The lease is out of bounds.
    #[error("a lease of {given_ms} ms was given, expected {min_ms} to {max_ms}")]
    Lease {
        /// What was given.
        given_ms: u32,
        /// The shortest.
        min_ms: u32,
        /// The longest.
        max_ms: u32,
    },
    /// The recheck time is out of bounds.
    #[error("a recheck of {given_ms} ms was given, expected {min_ms} to {max_ms}")]
    Recheck {
        /// What was given.
        given_ms: u32,
        /// The shortest.
        min_ms: u32,
        /// The longest: no longer than the lease.
        max_ms: u32,
    },
    /// The mesh has the maximum number of distributions.
    #[error("the mesh has {0} sites, which is the limit")]
    DistributionsFull(u64),
    /// The maximum number of names has revoked certificates.
    #[error("certificates of {0} names are revoked, which is the limit: create a new CA")]
    RevocationsFull(u64),
    /// The purge has no scopes, or too many.
    #[error("a purge names 1 to {max} paths, {given} were given")]
    Scopes {
        /// How many were given.
        given: u64,
        /// The maximum.
        max: u64,
    },
    /// No invitation has this secret, or it has expired.
    #[error("this token is unknown or has expired: make another one with `shoal invite`")]
    NoSuchInvite,
    /// Another machine has used the invitation.
    #[error("another machine has used this token: make another one with `shoal invite`")]
    InviteUsed,
    /// The maximum number of invitations is open.
    #[error("{0} invitations are open, which is the limit: wait until some expire")]
    InvitesFull(u64),
    /// The distribution is not the one that the author of the command knew.
    #[error("the site {0} was changed concurrently: review it and try again")]
    DistributionChanged(DistributionName),
    /// A secret is sealed to another vault, or a new vault lacks a change.
    #[error("the key for secrets of this mesh has changed in the meantime: try again")]
    VaultChanged,
    /// An edge wants to replace a vault that it cannot open.
    #[error("{0} cannot open the key for secrets, so it may not replace it")]
    VaultClosed(NodeName),
    /// A node without the tier `edge` may not read secrets.
    #[error("{0} is no edge, and only edges can read the private keys of certificates")]
    NoEdge(NodeName),
    /// There is no space for another secret.
    #[error("the private keys in the log have {0} bytes, which is the limit: delete certificates")]
    SecretsFull(u64),
    /// The mesh has the maximum number of certificates.
    #[error("the mesh has {0} certificates, which is the limit")]
    CertificatesFull(u64),
    /// There is no such certificate.
    #[error("no certificate is called {0}")]
    NoSuchCertificate(CertificateName),
    /// An operator has imported a certificate of this name, which an ordered one does not replace.
    #[error("the certificate {0} was imported: delete it to have one ordered")]
    CertificateImported(CertificateName),
    /// A distribution relies on imported certificates, and none covers an alias.
    #[error(
        "the domain {alias} of the site {distribution} would have no imported \
         certificate{}: import one with `shoal import certificate`", beside(.nearest)
    )]
    Uncovered {
        /// The distribution.
        distribution: DistributionName,
        /// Its alias.
        alias: Host,
        /// The imported certificate whose hosts are most like it.
        nearest: Option<CertificateName>,
    },
    /// Another edge works on the order, or has done so in the meantime.
    #[error("another edge works on the order for {0}")]
    OrderClaimed(Host),
    /// The mesh orders no certificate for the host.
    #[error("{0} is no domain with certificate = \"auto\", or an imported certificate covers it")]
    NotOrdered(Host),
    /// The mesh has an account with the certificate authority already, or uses another one.
    #[error("the mesh has another account with the CA")]
    AccountKnown,
    /// The definition is not the one that the author of the command knew.
    #[error("the {0} was changed concurrently: review it and try again")]
    DefinitionChanged(Definition),
    /// There is no such definition.
    #[error("there is no {0}")]
    NoSuchDefinition(Definition),
    /// Something needs the definition.
    #[error("{user} uses the {definition}: change that first")]
    DefinitionUsed {
        /// The definition.
        definition: Definition,
        /// What refers to it.
        user: String,
    },
    /// There is no such resource.
    #[error("there is no {0}")]
    NoSuchResource(Key),
    /// The condition of a change does not hold.
    #[error("the {0} was changed concurrently: review it and try again")]
    ResourceChanged(Key),
    /// Another resource refers to the one that would be deleted.
    #[error("{user} uses the {key}: change that first")]
    ResourceUsed {
        /// The resource.
        key: Key,
        /// What refers to it.
        user: String,
    },
    /// The command's token was revoked while the command was on its way.
    #[error("the token is unknown or was revoked: create another one with `shoal token create`")]
    TokenRevoked,
    /// The command's token lacks a right. Only the leader says so; it is never in the log.
    #[error("{0}")]
    Forbidden(String),
    /// Some parts of a large batch have made room for those of others, or are somebody else's.
    #[error("parts of this large change are missing: send it again with a new idempotency key")]
    PartsMissing,
    /// Another resource has the name or the caller reference in the record of a change.
    #[error("the {0} has this Name or CallerReference already")]
    RecordTaken(Key),
    /// An invalidation with other paths has the caller reference.
    #[error("an invalidation with other paths has this CallerReference: use a new one")]
    CallerReferenceUsed,
}

/// Kinds that have a refusal of their own keep it, since older nodes store the same outcomes.
impl Refusal {
    /// Says that there is no such resource.
    pub fn missing(key: Key) -> Refusal {
        let own = match key.kind() {
            Kind::Distribution => key.name().parse().ok().map(Refusal::NoSuchDistribution),
            Kind::Certificate => key.name().parse().ok().map(Refusal::NoSuchCertificate),
            _ => key.as_definition().map(Refusal::NoSuchDefinition),
        };
        own.unwrap_or(Refusal::NoSuchResource(key))
    }

    pub(crate) fn changed(key: Key) -> Refusal {
        let own = match key.kind() {
            Kind::Distribution => key.name().parse().ok().map(Refusal::DistributionChanged),
            _ => key.as_definition().map(Refusal::DefinitionChanged),
        };
        own.unwrap_or(Refusal::ResourceChanged(key))
    }

    pub(crate) fn used(key: Key, user: String) -> Refusal {
        match key.as_definition() {
            Some(definition) => Refusal::DefinitionUsed { definition, user },
            None => Refusal::ResourceUsed { key, user },
        }
    }

    pub(crate) fn misfit(key: impl Display, problem: impl Into<String>) -> Refusal {
        Refusal::Misfit { key: key.to_string(), problem: problem.into() }
    }
}

impl From<Misfit> for Refusal {
    fn from(Misfit { key, problem }: Misfit) -> Refusal {
        Refusal::Misfit { key, problem }
    }
}

fn beside(nearest: &Option<CertificateName>) -> String {
    nearest.as_ref().map(|name| format!(" (the nearest one is {name})")).unwrap_or_default()
}
