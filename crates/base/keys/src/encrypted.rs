//! Encrypts backups as age files (age-encryption.org/v1), so that standard tools open them too.

use age::secrecy::SecretString;
use age::{DecryptError, pq, scrypt};

/// How every file begins.
pub const MAGIC: &[u8] = b"age-encryption.org/";

/// scrypt with 2^18 rounds and 256 MiB, as the `age` command uses. The library's default depends on
/// the machine, and a slower one would refuse the file.
const WORK_FACTOR: u8 = 18;
/// 4 GiB: the limit of the `age` command.
const WORK_FACTOR_MAX: u8 = 22;

/// Why something cannot be encrypted or decrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The passphrase or key does not open it.
    #[error("the passphrase is wrong")]
    WrongKey,
    /// Its end is missing, or bytes have changed.
    #[error("the file is truncated or damaged: use another copy")]
    Damaged,
    /// It is something else.
    #[error("expected a file from `shoal backup`, which age has encrypted with a passphrase")]
    Format,
    /// The text is no recipient.
    #[error("expected a post-quantum recipient of age, which begins with age1pq1")]
    Recipient,
}

/// A key pair for one transfer of private keys.
pub struct Identity(pq::Identity);

/// Encrypts `plain` with a passphrase. That takes about a second.
pub fn with_passphrase(passphrase: &str, plain: &[u8]) -> Vec<u8> {
    let mut recipient = scrypt::Recipient::new(SecretString::from(passphrase.to_owned()));
    recipient.set_work_factor(WORK_FACTOR);
    age::encrypt(&recipient, plain).expect("one recipient and a buffer cannot fail")
}

/// The inverse of [`with_passphrase`]. It returns nothing unless the whole file is intact.
pub fn open_with_passphrase(passphrase: &str, file: &[u8]) -> Result<Vec<u8>, Error> {
    if !file.starts_with(MAGIC) {
        return Err(Error::Format);
    }
    let mut identity = scrypt::Identity::new(SecretString::from(passphrase.to_owned()));
    identity.set_max_work_factor(WORK_FACTOR_MAX);
    age::decrypt(&identity, file).map_err(cause)
}

/// Encrypts `plain` for the holder of an [`Identity`].
pub fn for_recipient(recipient: &str, plain: &[u8]) -> Result<Vec<u8>, Error> {
    let recipient: pq::Recipient = recipient.parse().map_err(|_| Error::Recipient)?;
    age::encrypt(&recipient, plain).map_err(|_| Error::Recipient)
}

impl Identity {
    /// A new one.
    pub fn generate() -> Identity {
        Identity(pq::Identity::generate())
    }

    /// Its public half.
    pub fn recipient(&self) -> String {
        self.0.to_public().to_string()
    }

    /// The inverse of [`for_recipient`].
    pub fn open(&self, file: &[u8]) -> Result<Vec<u8>, Error> {
        age::decrypt(&self.0, file).map_err(cause)
    }
}

fn cause(error: DecryptError) -> Error {
    match error {
        DecryptError::DecryptionFailed | DecryptError::KeyDecryptionFailed => Error::WrongKey,
        DecryptError::InvalidHeader | DecryptError::InvalidMac | DecryptError::Io(_) => {
            Error::Damaged
        }
        _ => Error::Format,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_file_opens_and_only_with_its_identity() {
        let (identity, plain) = (Identity::generate(), vec![7; 70_000]);
        let file = for_recipient(&identity.recipient(), &plain).unwrap();
        assert_eq!(identity.open(&file), Ok(plain));
        assert!(Identity::generate().open(&file).is_err());
        // Also at the end of a chunk of 64 KiB.
        for missing in [1, 70_000 - 65_536 + 16, file.len() - 100] {
            assert_eq!(identity.open(&file[..file.len() - missing]), Err(Error::Damaged));
        }
        assert_eq!(for_recipient("age1", b""), Err(Error::Recipient));
    }
}
