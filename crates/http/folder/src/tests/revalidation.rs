//! Revalidation without a thread, which must never confirm what a thread would not.

use std::os::unix::fs::PermissionsExt;

use http::header::{ETAG, IF_NONE_MATCH};
use http::{HeaderValue, Method};

use super::*;

#[path = "../../../../../tests/skip.rs"]
mod skip;

fn revalidate(origin: &LocalOrigin, target: &str, etag: &HeaderValue) -> Option<HeaderMap> {
    let headers = &HeaderMap::from_iter([(IF_NONE_MATCH, etag.clone())]);
    origin.revalidate(FileRequest { method: &Method::GET, host: "a", target, headers })
}

/// The `ETag` of `target`, once that is confirmed without a thread.
async fn confirmed(origin: &LocalOrigin, target: &str) -> HeaderValue {
    // The kernel sets the access time of a new link again and again, which no cached look-up may.
    for _ in 0..1_000 {
        assert!(get(origin, target, "").await.starts_with("HTTP/1.1 200"));
        if let Some(headers) = revalidate(origin, target, &HeaderValue::from_static("*")) {
            return headers[ETAG].clone();
        }
    }
    panic!("{target} is never confirmed");
}

/// [`site`] with both settings files, unless it is on a file system that always needs a thread.
fn local_site() -> Option<(tempfile::TempDir, LocalOrigin)> {
    let (home, origin) = site();
    fs::write(home.path().join("www/_headers"), "/docs/*\n  X-A: 1\n").unwrap();
    fs::write(home.path().join("www/_redirects"), "/old /docs/\n").unwrap();
    if !access::is_local(&fs::File::open(home.path()).unwrap()) {
        skip::missing("TMPDIR on ext4, XFS, Btrfs or tmpfs");
        return None;
    }
    Some((home, origin))
}

#[tokio::test]
async fn an_unchanged_file_is_confirmed_with_its_headers() {
    let Some((_home, origin)) = local_site() else { return };
    let etag = confirmed(&origin, "/docs/").await;
    assert_eq!(revalidate(&origin, "/docs/", &etag).unwrap()["x-a"], "1");
    assert_eq!(revalidate(&origin, "/docs/", &HeaderValue::from_static("\"other\"")), None);
}

#[tokio::test]
async fn nothing_is_confirmed_that_needs_the_disk_or_is_refused() {
    let Some((_home, origin)) = local_site() else { return };
    confirmed(&origin, "/docs/").await;
    let any = HeaderValue::from_static("*");
    assert_eq!(revalidate(&origin, "/about.html", &any), None, "it has not been hashed");
    for target in ["/latest/", "/.env", "/env", "/out/key", "/", "/_headers", "/missing", "/old"] {
        get(&origin, target, "").await;
        assert_eq!(revalidate(&origin, target, &any), None, "{target}");
    }
}

#[tokio::test]
async fn no_change_is_missed() {
    let changes: [fn(&Path) -> io::Result<()>; 11] = [
        |home| fs::write(home.join("www/docs/index.html"), "www/docs/other.html"),
        |home| fs::remove_file(home.join("www/docs/index.html")),
        |home| fs::rename(home.join("www/docs"), home.join("www/moved")),
        |home| {
            fs::set_permissions(home.join("www/docs/index.html"), PermissionsExt::from_mode(0o0))
        },
        |home| fs::write(home.join("www/_headers"), "/docs/*\n  X-A: 2\n"),
        |home| fs::remove_file(home.join("www/_headers")),
        |home| fs::rename(home.join("www/_headers"), home.join("www/_old")),
        |home| fs::rename(home.join("www/about.html"), home.join("www/_headers")),
        |home| fs::write(home.join("www/_redirects"), "/docs/* /about 302!\n"),
        |home| fs::remove_file(home.join("current")),
        |home| {
            fs::create_dir(home.join("next"))?;
            fs::remove_file(home.join("current"))?;
            symlink("next", home.join("current"))
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let Some((home, origin)) = local_site() else { return };
        let etag = confirmed(&origin, "/docs/").await;
        change(home.path()).unwrap();
        assert_eq!(revalidate(&origin, "/docs/", &etag), None, "change {number}");
    }
}
