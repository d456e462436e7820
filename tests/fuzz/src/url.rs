//! The PROXY header, and hosts, paths, URLs, playlists and the scopes of purges.

use std::sync::LazyLock;

use gateway::fuzzing::proxy_header;
use model::behavior::PathPattern;
use model::playlist::Playlist;
use model::url::{escape, has_raw_query, with_raw_query};
use model::{Authority, CacheBehavior, Distribution, Glob, Host, Path, Scope, Url, percent};

/// Bytes up to which a text is within the limit for URLs, even if all of it is percent-encoded.
const SHORT_BYTES: usize = model::limits::URL_BYTES_MAX / 4;

/// A distribution that needs a signature for `/private/*`.
static DISTRIBUTION: LazyLock<Distribution> = LazyLock::new(|| {
    let name = "shop".parse().expect("a valid name");
    let open = Distribution::of_origin(name, "http://origin.example").expect("a valid origin");
    let private = CacheBehavior {
        path_pattern: Some(PathPattern::parse("/private/*").expect("a valid pattern")),
        trusted_key_groups: vec!["members".parse().expect("a valid name")],
        ..open.default_cache_behavior.clone()
    };
    Distribution { cache_behaviors: vec![private], ..open }
});

/// Reads `input` as each of them.
pub fn check(input: &[u8]) {
    check_proxy_header(input);
    assert_eq!(percent::decode(percent::component(input).as_bytes()), input);
    let Ok(text) = str::from_utf8(input) else { return };
    let playlist = Playlist::parse(&format!("#EXTM3U\n{text}")).expect("it has the first line");
    assert!(playlist.files.iter().chain(&playlist.keys).all(|it| text.contains(it)));
    if let Some((signature, rest)) = policy::access::in_path(text) {
        assert_eq!(format!("/{signature}{rest}"), text);
    }
    if let Ok(authority) = Authority::parse(text) {
        assert_eq!(Authority::parse(&authority.to_string()).as_ref(), Ok(&authority));
        assert_eq!(Host::parse(authority.host.as_str()), Ok(authority.host));
    }
    if let Ok(path) = Path::parse(text) {
        check_path(&path);
        check_guards(&path);
    }
    if let Some((_, query)) = text.split_once('?').filter(|_| has_raw_query(text)) {
        assert!(with_raw_query(escape(input, b"")).ends_with(query));
    }
    if text.len() <= SHORT_BYTES {
        check_typed(text);
    }
}

/// A header is incomplete until its last byte, and does not depend on what follows it.
fn check_proxy_header(input: &[u8]) {
    let Ok(Some((bytes, viewer))) = proxy_header(input) else { return };
    assert_eq!(proxy_header(&input[..bytes]), Ok(Some((bytes, viewer))));
    assert!((0..bytes).all(|end| proxy_header(&input[..end]) == Ok(None)));
}

/// Every node parses a path again, and must get the same.
fn check_path(path: &Path) {
    assert_eq!(Path::parse(path.as_str()).as_ref(), Ok(path));
    assert!(path.without_query().split('/').all(|segment| segment != "." && segment != ".."));
    let merged = path.with_slashes_merged();
    assert!(!merged.without_query().contains("//"));
    assert_eq!(Path::parse(merged.as_str()), Ok(merged));
}

/// A path needs a signature if a file server would find a private file by it.
fn check_guards(path: &Path) {
    let decoded = percent::decode(path.without_query().as_bytes());
    let mut segments = Vec::new();
    for segment in decoded.split(|byte| b"/\\".contains(byte)) {
        match segment {
            b"" | b"." => {}
            b".." => drop(segments.pop()),
            name => segments.push(name),
        }
    }
    if let [b"private", _, ..] = segments[..] {
        assert!(!policy::guards(&DISTRIBUTION, [path]).is_empty(), "{path} is open");
    }
}

/// What operators type.
fn check_typed(text: &str) {
    if let Ok(url) = Url::parse(text) {
        check_path(&url.path);
        let again = Url::parse(&url.to_string()).expect("a printed URL is valid");
        assert_eq!((again.authority.host, again.target), (url.authority.host, url.target));
    }
    if let Ok(scope) = Scope::parse(text) {
        let merged = scope.with_slashes_merged();
        assert_eq!(merged.with_slashes_merged(), merged);
        scope.implied();
    }
    if let (Ok(glob), Ok(path)) = (Glob::parse(text), Path::parse(&text.replace('*', "x"))) {
        glob.matches(&path);
        check_path(&glob.widened());
    }
}
