//! Compares passwords with the hashes that `htpasswd` writes.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest, Md5};
use model::rule::{HashScheme, PasswordHash};
use sha_crypt::{Params, sha256_crypt, sha512_crypt};

/// bcrypt's cost for new hashes. Edges pay it for each new viewer of a protected site.
const COST: u32 = 10;

/// The bcrypt hash of `password`, with a new salt. `None` if the system gives no randomness.
pub fn hash(password: &str) -> Option<String> {
    let mut salt = [0; 16];
    aws_lc_rs::rand::fill(&mut salt).ok()?;
    Some(bcrypt::hash_with_salt(password, COST, salt).ok()?.to_string())
}

/// Whether `password` has `hash`. That may take a quarter of a second.
pub fn matches(hash: &PasswordHash, password: &[u8]) -> bool {
    let text = hash.reveal();
    let is = |own: String| verify_slices_are_equal(own.as_bytes(), text.as_bytes()).is_ok();
    match hash.scheme() {
        Some(HashScheme::Bcrypt) => bcrypt::verify(password, text).unwrap_or(false),
        Some(HashScheme::Apr1) => is(apr1(password, text.split('$').nth(2).unwrap_or_default())),
        Some(HashScheme::ShaCrypt) => sha_crypt(password, text).is_some_and(is),
        Some(HashScheme::Sha1) => is(format!(
            "{{SHA}}{}",
            BASE64_STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, password))
        )),
        None => false,
    }
}

/// `password` hashed with the settings in `hash`. The library's own parser refuses salts with
/// characters such as `_`, which `crypt(3)` takes.
fn sha_crypt(password: &[u8], hash: &str) -> Option<String> {
    let (settings, _) = hash.rsplit_once('$')?;
    let (start, salt) = settings.rsplit_once('$')?;
    let rounds = start.split_once("rounds=").map(|(_, rounds)| rounds.parse::<u32>());
    let rounds = rounds.unwrap_or(Ok(Params::RECOMMENDED_ROUNDS)).ok()?;
    let params = Params::new(rounds.max(Params::ROUNDS_MIN)).ok()?;
    // The digest is written in groups of three bytes, a third of its length apart.
    let group = |at: usize, third: usize, turn: usize| {
        let mut group = vec![at, at + third, at + 2 * third];
        group.rotate_left(turn % 3);
        group
    };
    let digest = if start.starts_with("$5") {
        let groups = (0..10).map(|at| group(at, 10, 2 * at)).chain([vec![31, 30]]);
        encode(&sha256_crypt(password, salt.as_bytes(), params), groups)
    } else {
        let groups = (0..21).map(|at| group(at, 21, at)).chain([vec![63]]);
        encode(&sha512_crypt(password, salt.as_bytes(), params), groups)
    };
    Some(format!("{settings}${digest}"))
}

/// Apache's variant of MD5-crypt, which is the default of `htpasswd`.
fn apr1(password: &[u8], salt: &str) -> String {
    let alternate = Md5::digest([password, salt.as_bytes(), password].concat());
    let mut start = [password, b"$apr1$", salt.as_bytes()].concat();
    start.extend(alternate.iter().cycle().take(password.len()));
    let bits = (0..usize::BITS - password.len().leading_zeros()).map(|at| password.len() >> at & 1);
    start.extend(bits.map(|bit| if bit == 1 { 0 } else { password[0] }));
    let mut sum: [u8; 16] = Md5::digest(start).into();
    for round in 0..1_000 {
        let (first, last) =
            if round % 2 == 1 { (password, &sum[..]) } else { (&sum[..], password) };
        let unless = |every: usize, part| if round % every == 0 { &[][..] } else { part };
        sum = Md5::digest([first, unless(3, salt.as_bytes()), unless(7, password), last].concat())
            .into();
    }
    let groups: [&[usize]; 6] =
        [&[0, 6, 12], &[1, 7, 13], &[2, 8, 14], &[3, 9, 15], &[4, 10, 5], &[11]];
    format!("$apr1${salt}${}", encode(&sum, groups.into_iter().map(Vec::from)))
}

/// The Base64 of `crypt(3)`, for the bytes of `sum` at the indexes in each of `groups`.
fn encode(sum: &[u8], groups: impl Iterator<Item = Vec<usize>>) -> String {
    const ALPHABET: &[u8] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    let letters = groups.flat_map(|group| {
        let number = group.iter().fold(0, |number, at| number << 8 | usize::from(sum[*at]));
        (0..=group.len()).map(move |at| char::from(ALPHABET[number >> (6 * at) & 63]))
    });
    letters.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hashes are from `openssl passwd`.
    #[test]
    fn sha_crypt_takes_any_salt_and_new_hashes_are_verified() {
        for text in [
            "$5$my_salt$DCnlS0J1OEtiUgwlffveFqjmpJRH5lwbtpMOlSSoPq1",
            "$6$rounds=1000$a-b$maZFDGoIrqlizFjC3Tp4pfuKE2q/OdDPSJ7UEl9iptG0yL9jgnC\
             YImtD6RoRiXEKhmHgNjKYRbANJ9gR6N2BT1",
            &hash("secret").unwrap(),
        ] {
            let hash = PasswordHash::try_from(text.to_owned()).unwrap();
            assert!(matches(&hash, b"secret") && !matches(&hash, b"secreT"), "{text}");
        }
    }
}
