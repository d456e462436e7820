//! Commands: every change of the replicated state, and the outcomes of applying one.

mod batch;
mod envelope;
mod id;
mod rollout;
mod settings;
mod site;

use model::cloudfront::InvalidationBatch;
use model::{
    Certificate, CertificateName, Definition, Definitions, Distribution, DistributionName, Effect,
    Instance, Invalidation, LogPosition, Member, NodeName, PublicKey, Region, Scope, Sealed,
    Secret, SecretName, SignedKey, Zone,
};
use serde::{Deserialize, Serialize};

use crate::changes::Changed;
use crate::invites::{Digest, Invitation};
use crate::owners::Assignment;
pub use crate::refusal::Refusal;
use crate::times::Times;
use crate::vault::NewVault;
use crate::{acme, dns, document, functions};

pub use batch::{Batch, Change, Condition, Restore};
pub use envelope::{Actor, Envelope};
pub use id::{CommandId, Fingerprint};
pub use rollout::{Step, Target};

/// A change of the replicated state. Add new kinds at the end, since bincode stores a kind as its
/// index. Never change an existing kind; only documents such as [`Distribution`] can get new keys.
/// The kinds that are `#[non_exhaustive]` are only read from old logs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(
    clippy::large_enum_variant,
    reason = "commands are few and seldom moved, and a box would stand wherever one is made"
)]
pub enum Command {
    /// The first entry of a mesh: its name and its first node.
    Form {
        /// The mesh's name, as in its certificates.
        mesh: String,
        /// The node that was told to bootstrap.
        founder: Member,
        /// How long nodes may serve cached copies without confirmation.
        times: Times,
        /// The key for marks of purged URLs and tags, drawn when the mesh is formed.
        secret: Secret,
    },
    /// A node enters the roster, or updates its entry.
    Join {
        /// The node.
        member: Member,
        /// The dead instance whose name it takes over.
        replaces: Option<Instance>,
    },
    /// A node leaves the roster, if that instance still holds the name.
    Leave {
        /// Its name.
        name: NodeName,
        /// The instance that leaves.
        instance: Instance,
    },
    /// A distribution is created or replaced.
    #[non_exhaustive]
    PutDistribution(#[serde(with = "document")] Distribution),
    /// A distribution is deleted, with everything cached for it.
    #[non_exhaustive]
    DeleteDistribution(DistributionName),
    /// Cached content is purged.
    Invalidate(Invalidation),
    /// Viewers changed resources at origins, whose cached copies are invalidated. Its outcome is
    /// not stored: nobody asks for it, and applying the command twice does no harm.
    Change(Vec<Changed>),
    /// A node leaves the roster, whatever its instance, and certificates for its name that were
    /// issued before a given time are no longer accepted.
    Revoke {
        /// Its name.
        name: NodeName,
        /// That time in seconds since 1970, by the clock of the node that received the request.
        issued_before: u64,
    },
    /// A process of a node starts (R25).
    Start {
        /// The node.
        node: NodeName,
        /// The data directory that it runs on.
        instance: Instance,
        /// Drawn at random by the process.
        incarnation: u64,
    },
    /// A process has sent its last response.
    Stop {
        /// The node.
        node: NodeName,
        /// The process; a later one of the same node stays listed.
        incarnation: u64,
    },
    /// A new machine may join.
    Invite(Invitation),
    /// A machine uses an invitation, and gets a certificate.
    Enrol {
        /// The digest of the invitation's secret.
        secret: Digest,
        /// The digest of the machine's public key.
        key: Digest,
        /// The date of the certificate, in seconds since 1970.
        now: u64,
    },
    /// A member gets another certificate, before its last one expires.
    Renew {
        /// The node.
        node: NodeName,
        /// The data directory that it runs on.
        instance: Instance,
        /// The date of the certificate, in seconds since 1970.
        now: u64,
    },
    /// Several distributions are created or replaced: all of them, or none.
    #[non_exhaustive]
    PutDistributions {
        /// The distributions.
        #[serde(with = "document::list")]
        distributions: Vec<Distribution>,
        /// What the author of the command knew under these names. If one of them is different by
        /// now, the command is refused.
        #[serde(with = "document::list")]
        known: Vec<Distribution>,
    },
    /// An edge announces the key to which others can seal the vault for it.
    Announce {
        /// The edge.
        node: NodeName,
        /// The data directory that it runs on.
        instance: Instance,
        /// The key.
        key: SignedKey,
    },
    /// More edges can open the vault.
    ShareVault {
        /// The vault's public key. If there is another one by now, the command is refused.
        vault: PublicKey,
        /// The vault's private key, sealed to the key of each of these edges.
        keys: Vec<(NodeName, Sealed)>,
    },
    /// A new vault replaces the present one.
    DrawVault(NewVault),
    /// A secret is added to the vault, or replaced.
    #[non_exhaustive]
    PutSecret {
        /// Its name.
        name: SecretName,
        /// The secret, sealed to the present vault.
        secret: Sealed,
    },
    /// A secret is deleted, if there is one of that name.
    #[non_exhaustive]
    DeleteSecret(SecretName),
    /// A certificate for viewers is added or replaced.
    #[non_exhaustive]
    PutCertificate {
        /// Its name.
        name: CertificateName,
        /// The certificate.
        certificate: Certificate,
        /// Its private key, sealed to the present vault.
        key: Sealed,
    },
    /// A certificate for viewers is deleted, with its key.
    #[non_exhaustive]
    DeleteCertificate(CertificateName),
    /// Something about the certificates that the mesh orders itself changes.
    Acme(acme::Change),
    /// The shields of a region ask an origin, since they reach it fastest.
    PlaceShields {
        /// One of the keys of [`crate::shields`].
        server: String,
        /// The region.
        region: Region,
    },
    /// Distributions and definitions are created or replaced: all of them, or none.
    #[non_exhaustive]
    PutSite {
        /// What is written.
        given: Site,
        /// What the author of the command knew under these names. If some of it is different by
        /// now, the command is refused.
        known: Site,
    },
    /// A definition is deleted. A public key is also removed from its groups.
    #[non_exhaustive]
    DeleteDefinition(Definition),
    /// No new viewers are sent to a node.
    Drain(NodeName),
    /// They are again.
    Undrain(NodeName),
    /// Nodes answer DNS queries for this zone, instead of the last one.
    ServeZone(Zone),
    /// Functions, or what they read, change.
    #[non_exhaustive]
    Functions(functions::Change),
    /// Resources change.
    Apply(Batch),
    /// Stores the next part of a batch that is too large for one command. It has no effect yet.
    Stage {
        /// The id of the [`Command::Commit`] that will follow.
        batch: CommandId,
        /// The part.
        part: Batch,
    },
    /// Applies the parts that were staged for this command's id, as one batch.
    Commit {
        /// How many there must be.
        parts: u32,
    },
    /// A purge through CloudFront's API, which is kept as it was sent. If the distribution has one
    /// with this caller reference and these paths, nothing happens.
    CreateInvalidation {
        /// What is purged.
        purge: Invalidation,
        /// What the client sent.
        batch: InvalidationBatch,
    },
    /// A rollout starts, moves on or ends.
    Rollout(Step),
    /// From here on, the owners of resources are recorded. A restore sends it
    /// first, with the owners of what it will create.
    Owners(Vec<Assignment>),
    /// Every member has applied this position. The leader logs it for distributions with
    /// `when_fenced = "stale-if-error"`.
    AppliedByAll(LogPosition),
    /// What the mesh knows about the records of a domain changes.
    Dns(dns::Change),
    /// The same for the delegation, and for the details of replaced records.
    DnsUpdate(dns::Update),
}

impl Command {
    /// Creates or replaces one resource.
    pub fn put(document: impl Into<model::resource::Document>) -> Command {
        Command::Apply(vec![Change::put(document)].into())
    }

    /// Deletes one resource.
    pub fn delete(key: impl Into<model::resource::Key>) -> Command {
        Command::Apply(vec![Change::delete(key.into())].into())
    }

    /// The changes of resources that it has, now or for later.
    pub fn given_changes(&self) -> &[Change] {
        match self {
            Command::Apply(Batch { changes, .. })
            | Command::Stage { part: Batch { changes, .. }, .. }
            | Command::Rollout(Step::Start { changes, .. }) => changes,
            _ => &[],
        }
    }

    /// What it purges, if it does nothing else.
    pub fn as_purge(&self) -> Option<&Invalidation> {
        match self {
            Command::Invalidate(purge) | Command::CreateInvalidation { purge, .. } => Some(purge),
            _ => None,
        }
    }
}

/// Distributions, and definitions to which they may refer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    /// The definitions.
    #[serde(with = "document")]
    pub definitions: Definitions,
    /// The distributions.
    #[serde(with = "document::list")]
    pub distributions: Vec<Distribution>,
}

/// The outcome of a command. It is stored with its position, so that a repeated command gets the
/// same answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The position at which the command was first applied or refused.
    pub position: LogPosition,
    /// Why it was refused, if it was: then nothing changed.
    pub verdict: Result<(), Refusal>,
    /// The fingerprint of the command.
    pub fingerprint: Fingerprint,
}

/// An invalidation in the list of recent ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The command's id.
    pub id: CommandId,
    /// Its position in the log.
    pub position: LogPosition,
    /// The distribution whose content was purged.
    pub distribution: DistributionName,
    /// Whether the content was removed or became stale.
    pub effect: Effect,
    /// How many scopes it named.
    pub scopes: u32,
    /// The first of them.
    pub first: Scope,
}
