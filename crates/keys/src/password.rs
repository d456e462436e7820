//! Compares passwords with the hashes that `htpasswd` writes.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest, Md5};
use model::rule::{HashScheme, PasswordHash};
use sha_crypt::{PasswordVerifier, ShaCrypt};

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
        Some(HashScheme::ShaCrypt) => ShaCrypt::default().verify_password(password, text).is_ok(),
        Some(HashScheme::Sha1) => is(format!(
            "{{SHA}}{}",
            BASE64_STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, password))
        )),
        None => false,
    }
}

/// Apache's variant of MD5-crypt, which is the default of `htpasswd`.
fn apr1(password: &[u8], salt: &str) -> String {
    const ALPHABET: &[u8] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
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
    let letters = groups.iter().flat_map(|group| {
        let number = group.iter().fold(0, |number, at| number << 8 | usize::from(sum[*at]));
        (0..=group.len()).map(move |at| char::from(ALPHABET[number >> (6 * at) & 63]))
    });
    format!("$apr1${salt}${}", letters.collect::<String>())
}
