//! Which responses are versioned files, and which answers say that the origin has lost one.

use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::{HeaderMap, StatusCode};
use model::{Origin, Path, VersionedFiles};

/// A name that only may have a hash also needs so long a lifetime: `jquery.Validate.js` has none.
const LONG_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// Characters of the hashes of Vite and Rollup, and of the shortest in hex.
const HASH_CHARS: usize = 8;
const CODE: [&str; 5] = ["js", "mjs", "cjs", "css", "wasm"];
const FONTS: [&str; 5] = ["woff2", "woff", "ttf", "otf", "eot"];

/// A path, split at the hash in its file name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hashed<'a> {
    /// What comes before the hash, with the directory.
    pub prefix: &'a str,
    /// What comes after it.
    pub suffix: &'a str,
    /// Whether it can hardly be a word.
    is_certain: bool,
}

impl<'a> Hashed<'a> {
    /// The parts of a script, a style sheet, a font or WebAssembly with a hash in its name.
    pub fn of(path: &'a Path) -> Option<Hashed<'a>> {
        let path = path.without_query();
        let (stem, _) =
            path.rsplit_once('.').filter(|_| is_code(path) || has_extension(path, &FONTS))?;
        let name = stem.rfind('/').map_or(0, |slash| slash + 1);
        let split = |start: usize, end: usize, is_certain| Hashed {
            prefix: &path[..start],
            suffix: &path[end..],
            is_certain,
        };
        let mut end = stem.len();
        for word in stem[name..].rsplit(['.', '-', '_', '~']) {
            let has = |kind: fn(&u8) -> bool| word.as_bytes().iter().any(kind);
            if word.len() >= HASH_CHARS && word.bytes().all(|it| it.is_ascii_hexdigit()) {
                let is_certain = has(u8::is_ascii_digit) && has(u8::is_ascii_alphabetic);
                return Some(split(end - word.len(), end, is_certain));
            }
            end = end.saturating_sub(word.len() + 1);
        }
        let start = stem.len().checked_sub(HASH_CHARS).filter(|start| *start > name)?;
        let (before, hash) = stem.split_at_checked(start)?;
        let is_base64 = hash.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
        let is_no_word = hash.bytes().any(|it| it.is_ascii_uppercase() || it.is_ascii_digit());
        let is_of_vite = before.ends_with('-') && stem[..name].ends_with("/assets/");
        (is_base64 && is_no_word && before.ends_with(['.', '-']))
            .then(|| split(start, stem.len(), is_of_vite))
    }

    /// Whether both are releases of one file.
    pub fn is_same_file(&self, other: &Hashed<'_>) -> bool {
        self.prefix == other.prefix && self.suffix == other.suffix
    }
}

/// Whether `path` is that of a script, a style sheet or WebAssembly.
pub fn is_code(path: &str) -> bool {
    has_extension(path, &CODE)
}

/// Whether the 200 for `path` with these headers, which is fresh for `lifetime`, is a versioned file.
pub fn is_versioned(
    files: &VersionedFiles,
    path: &Path,
    response: &HeaderMap,
    lifetime: Duration,
) -> bool {
    let is_named = match files {
        VersionedFiles::Hashed(false) => false,
        VersionedFiles::Hashed(true) => match Hashed::of(path) {
            Some(hashed) => hashed.is_certain || lifetime >= LONG_LIFETIME,
            None => path.as_str().contains("/_next/static/") && lifetime >= LONG_LIFETIME,
        },
        VersionedFiles::Paths(patterns) => {
            patterns.iter().any(|it| crate::readings::covers(it, path.without_query().as_bytes()))
        }
    };
    is_named && !is_page(response)
}

/// Whether any response for `path` can be one.
pub fn may_be_versioned(files: &VersionedFiles, path: &Path) -> bool {
    is_versioned(files, path, &HeaderMap::new(), LONG_LIFETIME)
}

/// Whether an answer says that `origin` has no such file: a 404, its fallback page, or the 403 with
/// which S3 says so.
pub fn is_missing(status: StatusCode, response: &HeaderMap, origin: Option<&Origin>) -> bool {
    match status {
        StatusCode::NOT_FOUND => true,
        StatusCode::FORBIDDEN => origin.is_some_and(|origin| origin.access.is_some()),
        StatusCode::OK | StatusCode::PARTIAL_CONTENT => is_page(response),
        _ => false,
    }
}

fn is_page(response: &HeaderMap) -> bool {
    let start = response.get(CONTENT_TYPE).and_then(|it| it.as_bytes().get(.."text/html".len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(b"text/html"))
}

fn has_extension(path: &str, known: &[&str]) -> bool {
    path.rsplit_once('.').is_some_and(|(_, extension)| known.contains(&extension))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is(path: &str, seconds: u64) -> bool {
        let path = Path::parse(path).unwrap();
        let lifetime = Duration::from_secs(seconds);
        is_versioned(&VersionedFiles::Hashed(true), &path, &HeaderMap::new(), lifetime)
    }

    #[test]
    fn names_of_bundlers_are_split_at_their_hash() {
        for (path, expected) in [
            ("/static/js/Audio.E7mXXQ9p.js", "/static/js/Audio.*.js"),
            ("/assets/index-C1J-R_N2.css?v=1", "/assets/index-*.css"),
            ("/lab/1082.c5aae43282a27dc3.js", "/lab/1082.*.js"),
            ("/js/main.0a1b2c3d.chunk.js", "/js/main.*.chunk.js"),
            ("/chunks/4bd1b696-182b6b13bdad92e3.js", "/chunks/4bd1b696-*.js"),
            ("/media/c9a5bc6a7c948fb0-s.p.woff2", "/media/*-s.p.woff2"),
        ] {
            let path = Path::parse(path).unwrap();
            let Hashed { prefix, suffix, .. } = Hashed::of(&path).unwrap();
            assert_eq!(format!("{prefix}*{suffix}"), expected);
        }
    }

    #[test]
    fn doubtful_name_needs_a_long_lifetime() {
        for path in
            ["/jquery.Validate.js", "/app.20260101.js", "/_next/static/id/_buildManifest.js"]
        {
            assert!(!is(path, 3_600) && is(path, 86_400), "{path}");
        }
        assert!(is("/assets/index-C1JORDN2.css", 60) && is("/app.0a1b2c3d.js", 60));
        for path in
            ["/jquery.validate.js", "/my-app-main.js", "/0a1b2c3d/app.js", "/a.0a1b2c3d.png"]
        {
            assert!(!is(path, 86_400), "{path}");
        }
    }
}
