//! Which responses are versioned files, and which answers say that the origin has lost one.

mod name;

use std::time::Duration;

use http::header::{CACHE_CONTROL, CONTENT_TYPE, ORIGIN};
use http::{HeaderMap, StatusCode};
use model::{Host, Origin, Path, RequestHeaders, VersionedFiles};

use crate::Scheme;
use crate::encoding::weight_of;
use name::Confidence;

/// Next.js has the hash of some files in their directory. In development, they have no lifetime.
const OF_NEXTJS: &str = "/_next/static/";
const LONG_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
const CODE: [&str; 5] = ["js", "mjs", "cjs", "css", "wasm"];
const FONTS: [&str; 5] = ["woff2", "woff", "ttf", "otf", "eot"];

/// A path, split at the hash in its file name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hashed<'a> {
    /// What comes before the hash, with the directory.
    pub prefix: &'a str,
    /// What comes after it.
    pub suffix: &'a str,
    confidence: Confidence,
}

impl<'a> Hashed<'a> {
    /// The parts of a script, a style sheet, a font or WebAssembly whose name has the form of one
    /// with a hash.
    pub fn of(path: &'a Path) -> Option<Hashed<'a>> {
        let path = path.without_query();
        let (stem, _) = path.rsplit_once('.').filter(|_| is_asset(path))?;
        let (hash, confidence) = name::find_hash(stem)?;
        Some(Hashed { prefix: &path[..hash.start], suffix: &path[hash.end..], confidence })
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
    let is_immutable = || weight_of(response, &CACHE_CONTROL, "immutable").is_some();
    is_named(files, path, is_immutable, lifetime) && !is_page(response)
}

/// Whether any response for `path` can be one.
pub fn may_be_versioned(files: &VersionedFiles, path: &Path) -> bool {
    is_named(files, path, || true, LONG_LIFETIME)
}

/// Whether the `response` is a page that an origin sends in place of a versioned file that it lacks.
pub fn is_fallback_page(files: &VersionedFiles, path: &Path, response: &HeaderMap) -> bool {
    is_page(response) && is_asset(path.without_query()) && may_be_versioned(files, path)
}

/// Whether the `Origin` of a request is that of its own URL. Browsers send it for module scripts and
/// fonts, and then need no CORS headers.
pub fn has_own_origin(headers: &RequestHeaders, scheme: Scheme, host: &Host) -> bool {
    headers.get(ORIGIN).is_some_and(|origin| match HeaderMap::get(headers, "sec-fetch-site") {
        Some(site) => site == "same-origin",
        None => *origin == format!("{}://{}", scheme.as_str(), headers.authority(host)),
    })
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

fn is_named(
    files: &VersionedFiles,
    path: &Path,
    is_immutable: impl FnOnce() -> bool,
    lifetime: Duration,
) -> bool {
    match files {
        VersionedFiles::Hashed(false) => false,
        VersionedFiles::Hashed(true) => match Hashed::of(path).map(|it| it.confidence) {
            Some(Confidence::Certain) => true,
            Some(Confidence::Possible) if is_immutable() => true,
            _ => path.without_query().contains(OF_NEXTJS) && lifetime >= LONG_LIFETIME,
        },
        VersionedFiles::Paths(patterns) => {
            patterns.iter().any(|it| crate::readings::covers(it, path.without_query().as_bytes()))
        }
    }
}

fn is_asset(path: &str) -> bool {
    is_code(path) || has_extension(path, &FONTS)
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

    /// With a lifetime of a day, and also with `immutable`.
    fn verdicts(path: &str) -> [bool; 2] {
        ["max-age=86400", "max-age=86400, Immutable"].map(|said| {
            let response = HeaderMap::from_iter([(CACHE_CONTROL, said.parse().unwrap())]);
            is_versioned(
                &VersionedFiles::Hashed(true),
                &Path::parse(path).unwrap(),
                &response,
                LONG_LIFETIME,
            )
        })
    }

    #[test]
    fn names_of_bundlers_are_split_at_their_hash() {
        for (path, expected) in [
            ("/static/js/Audio.E7mXXQ9p.js", "/static/js/Audio.*.js"),
            ("/assets/index-C1J-R_N2.css?v=1", "/assets/index-*.css"),
            ("/assets/a.md.B7x2kQ9a.lean.js", "/assets/a.md.*.lean.js"),
            ("/assets/queries-LIOgKzLg2.js", "/assets/queries-*.js"),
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
    fn immutable_decides_only_for_a_name_that_may_be_a_hash() {
        let certain = [
            "/assets/index-C1JORDN2.css",
            "/app.0a1b2c3d.js",
            "/chunk-5BK2QXZT.js",
            "/chunks/B2Gpw_fT.js",
            "/_nuxt/DhOdXL36.js",
            "/_next/static/id/_buildManifest.js",
        ];
        let possible =
            ["/app.20260101.js", "/app.i18nInit.js", "/_nuxt/a372e58.js", "/a.IE9fixes.css"];
        let words = [
            "/assets/page-Settings.js",
            "/Control.Geocoder.js",
            "/Shop.Services.wasm",
            "/assets/lang-ui-zh_CN.js",
            "/my-app-main.js",
            "/ed25519.js",
            "/0a1b2c3d/app.js",
            "/a.0a1b2c3d.png",
            "/a?/_next/static/",
        ];
        for (paths, expected) in
            [(&certain[..], [true; 2]), (&possible, [false, true]), (&words, [false; 2])]
        {
            paths.iter().for_each(|path| assert_eq!(verdicts(path), expected, "{path}"));
        }
    }
}
