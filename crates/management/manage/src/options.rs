//! The options of every command: its idempotency key, the level to wait for, and the timeout.

use std::str::FromStr;
use std::time::Duration;

use control::CommandId;
use model::limits::{ADMIN_WAIT_MAX, IDEMPOTENCY_KEY_CHARS_MAX, PURGE_WAIT, SUBMIT};
use model::{Invalid, Level};

use crate::error::{Error, check_range};
use crate::view::WaitQuery;

/// A checked [`WaitQuery`], with defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WriteOptions {
    pub(crate) key: Option<String>,
    /// The command id for `key`.
    pub(crate) id: Option<CommandId>,
    pub(crate) level: Level,
    pub(crate) timeout: Duration,
}

impl WriteOptions {
    pub(crate) fn of(query: WaitQuery) -> Result<WriteOptions, Error> {
        WriteOptions::parse(query, Level::Applied, SUBMIT)
    }

    /// With a longer default timeout: an unreachable node delays `fenced` until its lease has
    /// expired.
    pub(crate) fn of_purge(query: WaitQuery, default: Level) -> Result<WriteOptions, Error> {
        WriteOptions::parse(query, default, PURGE_WAIT)
    }

    /// The options of a command that must be committed before this one. Its id follows from this
    /// one's, so a retry repeats both.
    pub(crate) fn of_part(&self, number: usize) -> WriteOptions {
        let id = self.id.map(|id| hashed_id(&format!("{id}/{number}")));
        WriteOptions { id, level: Level::Committed, ..self.clone() }
    }

    fn parse(query: WaitQuery, level: Level, default: Duration) -> Result<WriteOptions, Error> {
        let WaitQuery { wait, timeout_ms, idempotency_key: key } = query;
        let timeout = timeout(timeout_ms, default)?;
        let id = key.as_deref().map(command_id).transpose()?;
        Ok(WriteOptions { key, id, level: wait.unwrap_or(level), timeout })
    }
}

/// The command id in a path: as in receipts, or as the idempotency key chosen for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownId(pub(crate) CommandId, pub(crate) String);

impl FromStr for KnownId {
    type Err = Invalid;

    fn from_str(given: &str) -> Result<KnownId, Invalid> {
        Ok(KnownId(command_id(given)?, given.to_owned()))
    }
}

pub(crate) fn timeout(ms: Option<u64>, default: Duration) -> Result<Duration, Error> {
    let Some(ms) = ms else { return Ok(default) };
    check_range("timeout_ms", ms, ADMIN_WAIT_MAX.as_millis() as u64)?;
    Ok(Duration::from_millis(ms))
}

/// The command id for a key: 32 hex digits are an id as in receipts, anything else is hashed.
fn command_id(key: &str) -> Result<CommandId, Invalid> {
    let chars = key.chars().count();
    if chars == 0 || chars > IDEMPOTENCY_KEY_CHARS_MAX {
        return Err(Invalid::new("idempotency_key", key, "1 to 64 characters"));
    }
    if let (true, Ok(id)) = (is_printed_id(key), u128::from_str_radix(key, 16)) {
        return Ok(CommandId(id));
    }
    Ok(hashed_id(key))
}

pub(crate) fn is_printed_id(key: &str) -> bool {
    key.len() == 32 && key.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub(crate) fn hashed_id(key: &str) -> CommandId {
    let mut id = [0; 16];
    blake3::Hasher::new().update(key.as_bytes()).finalize_xof().fill(&mut id);
    CommandId(u128::from_be_bytes(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_id_parses_back_to_itself() {
        for id in [CommandId(0), CommandId(u128::MAX), CommandId(0x0123_4567)] {
            assert_eq!(command_id(&id.to_string()), Ok(id));
        }
        let upper = CommandId(0xabc).to_string().to_uppercase();
        assert_eq!(command_id(&upper), Ok(CommandId(0xabc)));
    }

    #[test]
    fn a_chosen_key_always_means_the_same_id() {
        assert_eq!(command_id("deploy-42"), command_id("deploy-42"));
        assert_ne!(command_id("deploy-42"), command_id("deploy-43"));
        let golden = &blake3::hash(b"deploy-42").to_hex()[..32];
        assert_eq!(command_id("deploy-42").unwrap().to_string(), golden);
        assert!(command_id("+2345678901234567890123456789012").is_ok());
    }

    #[test]
    fn a_key_has_1_to_64_characters() {
        assert!(command_id(&"ä".repeat(IDEMPOTENCY_KEY_CHARS_MAX)).is_ok());
        for bad in ["", &"x".repeat(IDEMPOTENCY_KEY_CHARS_MAX + 1)] {
            assert!(command_id(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn timeout_is_bounded_and_has_a_default() {
        let read = |timeout_ms| WriteOptions::of(WaitQuery { timeout_ms, ..WaitQuery::default() });
        assert_eq!(read(None).unwrap().timeout, Duration::from_secs(10));
        assert_eq!(read(None).unwrap().level, Level::Applied);
        assert_eq!(read(Some(120_000)).unwrap().timeout, ADMIN_WAIT_MAX);
        let purge = WriteOptions::of_purge(WaitQuery::default(), Level::Fenced).unwrap();
        assert_eq!((purge.level, purge.timeout), (Level::Fenced, Duration::from_secs(30)));
        for bad in [0, 120_001, u64::MAX] {
            let problem = read(Some(bad)).unwrap_err();
            assert!(problem.to_string().contains("expected 1 to 120000"), "{problem:?}");
        }
    }
}
