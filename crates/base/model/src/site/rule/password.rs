//! The hashes of passwords, as `htpasswd` writes them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::limits::rules::{BCRYPT_COST_MAX, SHA_CRYPT_ROUNDS_MAX};
use crate::name::Invalid;
use crate::redact::{NOT_SHOWN, is_placeholder};

/// The hash of a password. It is not printed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PasswordHash(String);

/// How a password was hashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HashScheme {
    /// `htpasswd -B`.
    Bcrypt,
    /// `htpasswd -m`, its default.
    Apr1,
    /// `htpasswd -2` or `-5`.
    ShaCrypt,
    /// `htpasswd -s`.
    Sha1,
}

impl PasswordHash {
    /// Its scheme; `None` if it only stands for a hash that is not shown.
    pub fn scheme(&self) -> Option<HashScheme> {
        let is_digest = |text: &str, length| {
            let is_known = |byte: u8| byte.is_ascii_alphanumeric() || b"./+=".contains(&byte);
            text.len() == length && text.bytes().all(is_known)
        };
        let is_at_most = |number: &str, max| number.parse::<u32>().is_ok_and(|it| it <= max);
        let (scheme, fits) = match self.0.split('$').collect::<Vec<_>>()[..] {
            ["", "2a" | "2b" | "2y", cost, digest] => {
                (HashScheme::Bcrypt, is_at_most(cost, BCRYPT_COST_MAX) && is_digest(digest, 53))
            }
            ["", "apr1", salt, digest] => {
                (HashScheme::Apr1, salt.len() <= 8 && is_digest(digest, 22))
            }
            ["", id @ ("5" | "6"), ref rounds @ .., salt, digest] if rounds.len() <= 1 => {
                let mut rounds = rounds.iter().map(|it| it.strip_prefix("rounds=").unwrap_or(""));
                let fits = rounds.all(|it| is_at_most(it, SHA_CRYPT_ROUNDS_MAX))
                    && salt.len() <= 16
                    && is_digest(digest, if id == "5" { 43 } else { 86 });
                (HashScheme::ShaCrypt, fits)
            }
            [whole] => (HashScheme::Sha1, is_digest(whole.strip_prefix("{SHA}")?, 28)),
            _ => return None,
        };
        fits.then_some(scheme)
    }

    /// Whether any password can have it. Earlier releases have stored hashes that none can.
    pub fn is_possible(&self) -> bool {
        let digest = self.0.rsplit('$').next().unwrap_or_default();
        match self.scheme() {
            Some(HashScheme::Bcrypt) => {
                let cost = self.0.split('$').nth(2).unwrap_or_default();
                cost.len() == 2 && cost >= "04" && !digest.contains(['+', '='])
            }
            Some(HashScheme::Apr1 | HashScheme::ShaCrypt) => !digest.contains(['+', '=']),
            Some(HashScheme::Sha1) => {
                !digest.contains('.') && digest.find('=') == Some(digest.len() - 1)
            }
            None => true,
        }
    }

    /// The hash, to compare a password with.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    pub(crate) fn is_shown(&self) -> bool {
        !is_placeholder(&self.0)
    }
}

/// The error does not quote the text, which may be a password.
impl TryFrom<String> for PasswordHash {
    type Error = Invalid;
    fn try_from(given: String) -> Result<PasswordHash, Invalid> {
        let expected = "bcrypt up to cost 12, Apache's MD5, SHA-crypt or SHA-1: use `htpasswd -B`";
        let hash = PasswordHash(given);
        let fits = hash.scheme().is_some() || !hash.is_shown();
        fits.then_some(hash).ok_or_else(|| Invalid::new("password hash", NOT_SHOWN, expected))
    }
}

impl From<PasswordHash> for String {
    fn from(hash: PasswordHash) -> String {
        hash.0
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NOT_SHOWN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_crypt_and_costly_hashes_are_refused_without_being_quoted() {
        let bcrypt = |cost| format!("$2y${cost}${}", "a".repeat(53));
        let sha = |rounds| format!("$5$rounds={rounds}$salt${}", "a".repeat(43));
        for good in [bcrypt(12), sha(SHA_CRYPT_ROUNDS_MAX)] {
            assert!(PasswordHash::try_from(good).is_ok());
        }
        for bad in ["hunter2".into(), "rOVL0k/supDAY".into(), bcrypt(13), sha(700_001)] {
            let error = PasswordHash::try_from(bad.clone()).unwrap_err().to_string();
            assert!(!error.contains(&bad), "{error}");
        }
    }
}
