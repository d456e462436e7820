//! Limits of what decides who may have content: public keys, signatures, and encrypted fields.
//!
//! Definitions are in the memory and on the disk of every node.

/// Public keys that a mesh knows: each takes about a kilobyte.
pub const PUBLIC_KEYS_MAX: usize = 1_000;
/// Key groups of a mesh, and as many field-level encryptions and real-time logs.
pub const KEY_GROUPS_MAX: usize = 1_000;
/// Public keys in one group: CloudFront's quota is 5, and a rotation needs two.
pub const KEYS_IN_GROUP_MAX: usize = 10;
/// Key groups of one cache behavior (CloudFront's quota).
pub const TRUSTED_GROUPS_MAX: usize = 4;
/// Bytes of the name of a key, a key group or an encryption.
pub const DEFINITION_NAME_BYTES_MAX: usize = 128;
/// Bytes of a public key in PEM: an RSA key with 2,048 bits has 451.
pub const PUBLIC_KEY_BYTES_MAX: usize = 1_024;
/// Bytes of the name that readers of encrypted fields know their key provider by.
pub const PROVIDER_BYTES_MAX: usize = 128;
/// Signatures that one node remembers as correct. They need 256 KiB.
pub const SIGNATURES_REMEMBERED: usize = 16 * 1024;

/// Patterns for fields to encrypt (CloudFront's quota).
pub const ENCRYPTED_PATTERNS_MAX: usize = 10;
/// Fields that are encrypted in one request (CloudFront's quota): each costs an RSA operation.
pub const ENCRYPTED_FIELDS_MAX: usize = 10;
/// Bytes of one field to encrypt (CloudFront's quota).
pub const ENCRYPTED_FIELD_BYTES_MAX: usize = 16 * 1024;
/// Bytes of a body with fields to encrypt (CloudFront's quota). All of it is in memory.
pub const ENCRYPTED_BODY_BYTES_MAX: usize = 1024 * 1024;
/// Levels of objects and lists in a body with fields to encrypt: it is read once for each level.
pub const ENCRYPTED_DEPTH_MAX: usize = 32;
