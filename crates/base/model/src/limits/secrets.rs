//! Limits of the certificates that a mesh distributes to its edges, and of the secrets in its
//! vault.
//!
//! All of it is in the memory and on the disk of every node.

/// Certificates for viewers that a mesh distributes: one for each site.
pub const CERTIFICATES_MAX: usize = 10_000;
/// Bytes of a certificate for viewers with its issuers: four RSA certificates have 6 KiB.
pub const CERTIFICATE_BYTES_MAX: usize = 16 * 1024;
/// Bytes of the name of a secret: that of a certificate's key has the longest host name.
pub const SECRET_NAME_BYTES_MAX: usize = 300;
/// Bytes of one secret in the vault: an RSA key with 4,096 bits has 2.4 KiB.
pub const SECRET_BYTES_MAX: usize = 4 * 1024;
/// Bytes of all secrets in the vault, with names and overhead: a new vault takes over all of them
/// with one command. That is enough for 10,000 ECDSA keys or 1,200 long RSA keys.
pub const SECRETS_BYTES_MAX: usize = 3 * 1024 * 1024;
/// Certificates that an edge names in gossip because it cannot serve them. With the longest names,
/// they fit into one KiB.
pub const CERTIFICATES_LACKING_MAX: usize = 4;
/// Bytes of the certificate and of the signature with which an edge announces its key.
pub const ANNOUNCEMENT_BYTES_MAX: usize = 4 * 1024;
