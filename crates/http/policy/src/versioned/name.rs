//! Finds the hash that a bundler has put into the name of a file.

use std::cmp::Reverse;
use std::ops::Range;

/// Characters of the hashes of Vite, Rollup and esbuild, and of the shortest in hex that is common.
const HASH_CHARS: usize = 8;
/// What may stand between the hash and the extension.
const QUALIFIERS: [&str; 4] = [".lean", ".chunk", ".bundle", ".min"];
/// Words that look random.
const ABBREVIATIONS: [&str; 14] = [
    "a11y", "b2b", "b2c", "e2e", "h264", "i18n", "ie11", "ios", "jquery", "k8s", "l10n", "oauth",
    "p2p", "utf8",
];
/// Where Nuxt and SvelteKit have chunks whose name is only a hash.
const CHUNK_DIRECTORIES: [&str; 2] = ["/_nuxt/", "/immutable/chunks/"];
/// For each letter, those that often follow it in English identifiers.
const FOLLOWERS: [&str; 26] = [
    "bcdfgiklmnprstuvwxy",
    "aeilorsuy",
    "acehiklorstuy",
    "abdefgilmoprstuy",
    "abcdefgijlmnopqrstuvwxy",
    "aefilorstuy",
    "aeghilmnorsu",
    "aeilortu",
    "abcdefgklmnoprstvxz",
    "aeos",
    "deilsu",
    "abdefhiklopstuvy",
    "abceilmopsuwy",
    "acdefgiklnoprstuvy",
    "abcdfgiklmnoprstuvwx",
    "adehilmoprstuy",
    "lu",
    "acdefgiklmnoprstuvy",
    "acefhiklmopqstuwy",
    "acehilmnoprstuy",
    "abcdefgilmnoprst",
    "aeio",
    "adeinors",
    "ceipt",
    "egnps",
    "aeo",
];

/// How sure it is that a part of a name is a hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Confidence {
    /// It has the form of one, but reads as words.
    Unlikely,
    /// A person may have written it.
    Possible,
    Certain,
}

/// Where the hash is in `stem`, a path without its extension.
pub(super) fn find_hash(stem: &str) -> Option<(Range<usize>, Confidence)> {
    let name = stem.rfind('/').map_or(0, |slash| slash + 1);
    let mut end = stem.len();
    let in_hex = stem[name..].rsplit(['.', '-', '_', '~']).filter_map(|word| {
        let range = end - word.len()..end;
        end = range.start.saturating_sub(1);
        Some((range, of_hex(word)?))
    });
    let stem = QUALIFIERS.iter().find_map(|it| stem.strip_suffix(it)).unwrap_or(stem);
    // Rollup adds a digit to tell names apart that differ only in case.
    let numbered = stem.strip_suffix(|it: char| it.is_ascii_digit());
    let in_base64 = [stem].into_iter().chain(numbered).filter_map(|short| {
        let (before, hash) = short.split_at_checked(short.len().checked_sub(HASH_CHARS)?)?;
        Some((before.len()..stem.len(), of_base64(before, hash)?))
    });
    in_hex.chain(in_base64).min_by_key(|(range, it)| Reverse((*it, range.end)))
}

fn of_hex(word: &str) -> Option<Confidence> {
    word.bytes().all(|it| it.is_ascii_hexdigit()).then_some(())?;
    let runs = word.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()).count();
    match (word.len(), runs) {
        // A date, perhaps.
        (HASH_CHARS.., 1) => Some(Confidence::Possible),
        (HASH_CHARS.., _) => Some(Confidence::Certain),
        // Those of Nuxt 2, but not `ed25519`.
        (7, 3..) => Some(Confidence::Possible),
        _ => None,
    }
}

fn of_base64(before: &str, hash: &str) -> Option<Confidence> {
    hash.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it)).then_some(())?;
    let is_of_vite = before.rsplit_once('/').is_some_and(|(it, _)| it.ends_with("/assets"));
    let (possible, certain) = match before.as_bytes().last()? {
        b'/' | b'-' | b'.' if !hash.bytes().any(|it| it.is_ascii_uppercase()) => (7, 12),
        b'/' if CHUNK_DIRECTORIES.iter().any(|it| before.ends_with(it)) => (3, 4),
        b'/' => (4, 7),
        b'-' if is_of_vite => (3, 4),
        b'-' | b'.' => (3, 5),
        _ => return None,
    };
    let is_written = has_locale(hash) || hash.matches(['-', '_']).count() > 1;
    let lowercase = hash.to_ascii_lowercase();
    Some(match irregularity(hash) {
        score if score >= possible && ABBREVIATIONS.iter().any(|it| lowercase.contains(it)) => {
            Confidence::Possible
        }
        score if score >= certain + 3 * usize::from(is_written) => Confidence::Certain,
        score if score >= possible && !has_locale(hash) => Confidence::Possible,
        _ => Confidence::Unlikely,
    })
}

/// One for each word or number, each single letter, and each rare pair of letters. `Settings` has
/// 1, `IE9fixes` 3, and 94 % of random hashes 5 or more.
fn irregularity(text: &str) -> usize {
    let bytes = text.as_bytes();
    let continues = |at: usize| match (at.checked_sub(1).map(|it| bytes[it]), bytes.get(at)) {
        (Some(b'0'..=b'9'), Some(b'0'..=b'9')) => true,
        (Some(b'a'..=b'z' | b'A'..=b'Z'), Some(b'a'..=b'z')) => true,
        (Some(b'A'..=b'Z'), Some(b'A'..=b'Z')) => {
            !bytes.get(at + 1).is_some_and(u8::is_ascii_lowercase)
        }
        _ => false,
    };
    let score = |at: usize| match bytes[at].to_ascii_lowercase() {
        b'0'..=b'9' => usize::from(!continues(at)),
        letter @ b'a'..=b'z' if continues(at) => {
            let followers = FOLLOWERS[usize::from(bytes[at - 1].to_ascii_lowercase() - b'a')];
            usize::from(!followers.as_bytes().contains(&letter))
        }
        b'a'..=b'z' => 1 + usize::from(!continues(at + 1)),
        _ => 0,
    };
    (0..bytes.len()).map(score).sum()
}

/// Whether it ends like `zh_CN` or `pt-BR`.
fn has_locale(text: &str) -> bool {
    matches!(text.as_bytes(), [.., b'a'..=b'z', b'a'..=b'z', b'-' | b'_', b'A'..=b'Z', b'A'..=b'Z'])
}
