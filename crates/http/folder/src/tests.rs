use std::fs;
use std::os::unix::fs::symlink;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::access::Access;

mod deploys;
mod lines;
mod revalidation;

/// Files are this old for the server, unless a test sets another clock.
const AGE: Duration = Duration::from_hours(1);

#[expect(clippy::disallowed_methods, reason = "it is compared with the times of real files")]
fn now() -> SystemTime {
    SystemTime::now()
}

/// Lets the server check its folder, as it would after these `seconds`.
fn check_after(origin: &LocalOrigin, seconds: u64) {
    let releases = &origin.server.releases;
    let now = (origin.server.clock)();
    [now, now + Duration::from_secs(seconds)].iter().for_each(|it| releases.check(*it).unwrap());
}

/// A site in `www`, behind the link `current`, beside a secret.
fn site() -> (tempfile::TempDir, LocalOrigin) {
    let home = tempfile::tempdir().unwrap();
    let files = [
        "data/key",
        "www/.env",
        "www/.git/config",
        "www/.well-known/a",
        "www/docs/index.html",
        "www/files/ä b.txt",
        "www/about.html",
        "www/docs/_headers",
    ];
    for name in files {
        fs::create_dir_all(home.path().join(name).parent().unwrap()).unwrap();
        fs::write(home.path().join(name), name).unwrap();
    }
    for (link, to) in [
        ("current", "www"),
        ("www/out", "../data"),
        ("www/index.html", "../data/key"),
        ("www/env", ".env"),
        ("www/latest", "docs"),
        ("www/loop", "loop"),
    ] {
        symlink(to, home.path().join(link)).unwrap();
    }
    let origin = at(&home, "current").unwrap();
    (home, origin)
}

fn at(home: &tempfile::TempDir, name: &str) -> Result<LocalOrigin, Exposure> {
    LocalOrigin::parse(home.path().join(name).to_str().unwrap())
        .unwrap()
        .with_clock(Arc::new(|| now() + AGE))
        .limited(&[], &[home.path().join("data")])
}

async fn get(origin: &LocalOrigin, target: &str, headers: &str) -> String {
    send(origin, "GET", target, headers).await
}

async fn send(origin: &LocalOrigin, method: &str, target: &str, headers: &str) -> String {
    let mut stream = origin.connect().await.unwrap();
    let request =
        format!("{method} {target} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

#[tokio::test]
async fn files_have_types_indexes_and_ranges() {
    let (_home, origin) = site();
    for (target, headers, expected) in [
        ("/docs/", "", "www/docs/index.html"),
        ("/latest/", "", "www/docs/index.html"),
        // The edge requests it under its own guards.
        ("/about", "", "shoal-file: 200 /about.html"),
        ("/about/?a", "", "location: ../about?a"),
        ("/about.html", "range: bytes=-999\r\n", "www/about.html"),
        ("//docs?a=/", "", "location: ./docs/?a=/"),
        ("/.well-known/a", "", "200 OK"),
        ("/files/%C3%A4%20b.txt", "", "text/plain; charset=utf-8"),
        ("/about.html", "range: bytes=4-8\r\n", "\r\n\r\nabout"),
        ("/about.html", "range: bytes=4-8\r\nif-range: \"old\"\r\n", "200 OK"),
    ] {
        let response = get(&origin, target, headers).await;
        assert!(response.contains(expected), "{target}: {response}");
    }
}

#[tokio::test]
async fn nothing_hidden_or_outside_is_served() {
    let (home, origin) = site();
    let hidden = "/ /files/ /docs/_headers /.env /%2eenv /.git /.git/config /env /out /out/key /../data/key /docs/..%2f..%2fdata/key /.well-known/../.env /loop /a%00";
    for target in hidden.split(' ') {
        assert!(get(&origin, target, "").await.starts_with("HTTP/1.1 404"), "{target}");
    }
    for folder in ["", "data", "data/tls", "www/out", "www/.."] {
        assert!(at(&home, folder).is_err(), "{folder}");
    }
    fs::remove_file(home.path().join("current")).unwrap();
    symlink(".", home.path().join("current")).unwrap();
    assert!(get(&origin, "/data/key", "").await.starts_with("HTTP/1.1 404"));
}

#[tokio::test]
async fn data_of_any_node_is_not_served() {
    let (home, origin) = site();
    let www = home.path().join("www");
    let private = [
        "node/node.toml",
        "node/authority/secret",
        "old/instance",
        "old/raft/db",
        "tls/edge.key",
        "ssd/objects",
        "ssd/shop/a.log",
    ];
    let public =
        ["tls/ca.pem", "ssd/video.mp4", "slides/talk.key", "git/objects", "app/instance", "a.log"];
    let markers = [("node", DATA_MARKER), ("ssd", CACHE_MARKER), ("ssd", LOGS_MARKER)];
    let markers = markers.map(|(directory, name)| format!("{directory}/{name}"));
    for name in private.into_iter().chain(public).chain(markers.iter().map(String::as_str)) {
        fs::create_dir_all(www.join(name).parent().unwrap()).unwrap();
        fs::write(www.join(name), name).unwrap();
    }
    symlink("node/node.toml", www.join("link")).unwrap();
    for name in private.into_iter().chain(["link", "node"]) {
        assert!(get(&origin, &format!("/{name}"), "").await.starts_with("HTTP/1.1 404"), "{name}");
    }
    for name in public {
        assert!(get(&origin, &format!("/{name}"), "").await.ends_with(name), "{name}");
    }
    for folder in ["www/node", "www/node/authority", "www/old"] {
        assert!(at(&home, folder).is_err(), "{folder}");
    }
}

fn write(home: &tempfile::TempDir, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
    let path = home.path().join("www").join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, content).unwrap();
    path
}

/// Checks that the response for each target has the expected text.
async fn check(origin: &LocalOrigin, cases: &[(&str, &str)]) {
    for (target, expected) in cases {
        let response = get(origin, target, "").await;
        assert!(response.contains(expected), "{target}: {response}");
    }
}

#[tokio::test]
async fn missing_page_names_the_nearest_404_page() {
    let (home, origin) = site();
    assert!(!get(&origin, "/missing", "").await.contains("shoal-file"));
    for name in ["404.html", "docs/404.html", "files.html", "docs.html", "v1.2.html"] {
        write(&home, name, name);
    }
    let cases = [
        ("/missing", "shoal-file: 404 /404.html"),
        ("/docs/a/b", "shoal-file: 404 /docs/404.html"),
        ("/.env", "shoal-file: 404 /404.html"),
        ("/files", "shoal-file: 200 /files.html"),
        ("/v1.2", "shoal-file: 200 /v1.2.html"),
        ("/docs", "location: ./docs/"),
    ];
    check(&origin, &cases).await;
}

#[tokio::test]
async fn first_row_wins_and_a_file_unless_it_is_forced() {
    let (home, origin) = site();
    let rows = "\u{feff}# moved\r
        /old/* /docs/:splat\r
        /old/a /never
        /about /elsewhere 302
        /files/* /about 404!
        /item id=:id /items/:id 307
        /docs /docs/ 301!
        /gone /nothing 410
        /v1/* /v1/docs/:splat 200!
        /* /docs/index.html 200";
    write(&home, "_redirects", rows);
    write(&home, "v1/docs/a", "moved");
    let cases = [
        ("/old/a?b", "location: /docs/a?b"),
        ("/about", "shoal-file: 200 /about.html"),
        ("/files/%C3%A4%20b.txt", "shoal-file: 404 /about.html"),
        ("//files%2F%C3%A4%20b.txt", "shoal-file: 404 /about.html"),
        ("/item?id=7", "location: /items/7"),
        ("/docs/", "200 OK"),
        ("/gone", "410 Gone"),
        ("/v1/a", "shoal-file: 200 /v1/docs/a"),
        ("/v1/a", "/v1/docs/a pass"),
        ("/app/route", "shoal-file: 200 /docs/index.html"),
        ("/_redirects", "shoal-refused: it has the folder's settings"),
    ];
    check(&origin, &cases).await;
    write(&home, "_redirects", "/old/* /new 308");
    check(&origin, &[("/old/a", "308 Permanent")]).await;
}

#[tokio::test]
async fn row_holds_for_every_spelling_of_a_page_and_never_loops() {
    let (home, origin) = site();
    write(&home, "404.html", "");
    for (rows, cases) in [
        ("/about /gone 410!", &[("/about.html", "410"), ("/about/", "410")][..]),
        ("/docs /login 302!", &[("/docs/index.html", "302"), ("/docs/index", "302")]),
        ("/docs/index.html /gone 410!", &[("/docs/", "410"), ("/docs", "410")]),
        ("/old/* /new/:splat", &[("/old/a/index.html", "location: /new/a/\r")]),
        ("/docs/index.html /docs/ 301!", &[("/docs/", "200 OK"), ("/docs/index.html", "200 OK")]),
        ("/*.html /:splat 301!", &[("/about.html", "301"), ("/about", "200 /about.html pass")]),
        ("/about /about/ 301!", &[("/about", "301"), ("/about/", "200 /about.html")]),
        ("/* /about 302!", &[("/docs/", "302"), ("/about", "200 /about.html pass")]),
        ("/m/* /:splat 200! Role=a\n/m/* /docs/ 401!", &[("/m/about", "200 /about.html")]),
        ("", &[("/files", "location: ./files/")]),
        ("/docs/* /gone 410!\n/f/* /:splat 200\n/:a /b 301!", &[("/f/docs/", "404 /404.html")]),
        ("/about.html /en/about 301!\n/en/* /:splat 200", &[("/en/about", "200 /about.html pass")]),
        ("/files/ /files 301", &[("/files", "404")]),
        ("/about /new\n/about.html /gone 410!", &[("/about", "410"), ("/about.html", "410")]),
        ("/docs/index.html http://a/docs/ 301!", &[("/docs/", "200 OK")]),
        ("/* http://b/:splat 301!", &[("/docs/index.html", "location: http://b/docs/\r")]),
        ("/docs/* /gone 410!\n/f/* /:splat 200", &[("/f/docs/", "shoal-file: 404 /404.html")]),
        ("/docs/* /gone 410!\n/f/* /docs/:splat 200", &[("/f/", "200 /docs/index.html pass")]),
    ] {
        write(&home, "_redirects", rows);
        check_after(&origin, 60);
        for (target, expected) in cases {
            let response = get(&origin, target, "shoal-authenticated: 1\r\n").await;
            assert!(response.contains(expected), "{rows}: {target}: {response}");
        }
        assert!(get(&origin, "/about.html", "shoal-file: 1\r\n").await.contains("200 OK"));
    }
}

#[test]
fn password_holds_however_its_path_is_written() {
    for paths in [
        "/staff/* # only us",
        "/staff/*\n/other/*",
        "/a\n X: 1\nstaff/:f",
        "/a /staff/*",
        "/sta:rest/:name.html",
        "/staff/*# x",
        "/staff/*\n A: b\n  https://cdn.example\n  /x.css",
        " staff/*",
        "/*\n# X: 1\n/staff/*",
        "/staff/*\n A: b\n img-src * data:\n script-src self",
    ] {
        let parsed = settings::Parsed::new("", &format!("{paths}\n  Basic-Auth: a:b")).unwrap();
        let settings = settings::Settings::after(None, parsed);
        let is_restricted = |path| settings.is_restricted(&model::Path::parse(path).unwrap());
        assert_eq!(["/staff/x.html", "/open"].map(is_restricted), [true, false], "{paths}");
    }
}

#[tokio::test]
async fn settings_may_be_in_another_encoding_or_elsewhere_and_a_removed_header_is_a_new_version() {
    let (home, origin) = site();
    let text = "\u{feff}# für uns\r\n/*\r\n  X-A: 1\r\n".encode_utf16();
    let path = write(&home, "../elsewhere", Vec::from_iter(text.flat_map(u16::to_le_bytes)));
    symlink(&path, home.path().join("www/_headers")).unwrap();
    let response = get(&origin, "/about.html", "").await;
    assert!(response.contains("x-a: 1"), "{response}");
    let etag = response.lines().find_map(|line| line.strip_prefix("etag:")).unwrap();
    fs::write(path, "").unwrap();
    assert!(
        get(&origin, "/about.html", &format!("if-none-match:{etag}\r\n")).await.contains("200 OK")
    );
}

#[test]
fn lines_that_are_left_out_are_named() {
    let rows = "/a /b 301\n/api/* https://api.example/:splat 200\n/c /d 302 Country=de\n/e\n\
        https://old.example/* /:splat\n/f /g 200! Role=admin";
    let headers = "X-A: 1\n/*\n  Content-Length: 1\n  Basic-Auth: ann:secret\n  A B: c\n  X-B: 1";
    let warnings = settings::Parsed::new(rows, headers).unwrap().warnings;
    let places = warnings.iter().map(|it| it.split(": ").take(2).collect::<String>());
    let expected = (2..=6).map(|line| format!("_redirectsline {line}"));
    let expected = expected.chain([1, 3, 4, 5].map(|line| format!("_headersline {line}")));
    assert_eq!(Vec::from_iter(places), Vec::from_iter(expected));
    assert!(!warnings.concat().contains("secret"));
}

#[tokio::test]
async fn headers_follow_the_requested_url_and_errors_get_no_lifetime() {
    let (home, origin) = site();
    let blocks = "/*\n  X-A: 1\n  X-B: 1\n  Cache-Control: max-age=99\n\
        /about\n  X-A: 2\n  X-A: 3\n  ! X-B\n/docs/index.html\n  X-A: 4";
    write(&home, "_headers", [blocks, "\n/route\n  Cache-Control: no-store"].concat());
    write(&home, "_redirects", "/route /about 200");
    let cases = [
        ("/about.html", "x-a: 2\r\nx-a: 3"),
        ("/route", "shoal-file: x-a:1\r\nshoal-file: x-b:1\r\n"),
        ("/route", "shoal-file: cache-control:no-store"),
        ("/docs/", "x-a: 4"),
        ("/docs/", "cache-control: max-age=99"),
        ("/missing", "x-a: 1"),
        ("/missing", "max-age=2"),
    ];
    check(&origin, &cases).await;
    assert!(!get(&origin, "/about.html", "").await.contains("x-b"));
}

#[tokio::test]
async fn restricted_path_is_only_for_authenticated_viewers_in_any_spelling() {
    let (home, origin) = site();
    write(&home, "_headers", "/about\n  Basic-Auth: ann:secret");
    write(&home, "_redirects", "/docs/* 200! Role=staff\n/docs/* /about 401!");
    symlink("_headers", home.path().join("www/copy")).unwrap();
    for target in ["/about", "/about.html", "//About.html", "/docs", "/docs%2Findex.html"] {
        assert!(get(&origin, target, "").await.starts_with("HTTP/1.1 403"), "{target}");
    }
    for target in ["/about.html", "/docs/", "/_headers", "/copy"] {
        let response = get(&origin, target, "shoal-authenticated: 1\r\n").await;
        assert_eq!(response.contains("www/"), target.starts_with("/about") || target == "/docs/");
        assert!(!response.contains("secret"), "{target}");
    }
}

#[tokio::test]
async fn config_map_and_what_is_allowed_are_served() {
    let (home, origin) = site();
    write(&home, "..2027_01_02.1/map.html", "in the map");
    write(&home, "tags/.net/index.html", "a tag");
    write(&home, "../shared/a", "an upload");
    write(&home, "../shared/.env", "");
    for (link, to) in
        [("..data", "..2027_01_02.1"), ("map.html", "..data/map.html"), ("up", "../shared")]
    {
        symlink(to, home.path().join("www").join(link)).unwrap();
    }
    let cases = [
        ("/map.html", "in the map"),
        ("/..data/map.html", "404"),
        ("/tags/.net/", "shoal-refused: a name begins with a dot"),
        ("/up/a", "shoal-refused: a link leads out"),
    ];
    check(&origin, &cases).await;
    let link_target = |name| Allowance::LinkTarget(home.path().join(name));
    let private = [home.path().join("data")];
    assert!(origin.clone().limited(&[link_target("data")], &private).is_err());
    let origin =
        origin.limited(&[".net".parse().unwrap(), link_target("shared")], &private).unwrap();
    let cases = [
        ("/tags/.net/", "a tag"),
        ("/up/a", "an upload"),
        ("/up/.env", "404"),
        ("/out/key", "404"),
    ];
    check(&origin, &cases).await;
}

#[tokio::test]
async fn version_is_the_content_whatever_the_size_and_dates() {
    let (home, origin) = site();
    let etag = async |target| {
        let response = get(&origin, target, "range: bytes=0-0\r\n").await;
        response.lines().find_map(|line| line.strip_prefix("etag:")).unwrap().to_owned()
    };
    let mut video = vec![b'a'; 1 << 20];
    let [first, _] = ["a.mp4", "b.mp4"].map(|name| write(&home, name, &video));
    let old = etag("/a.mp4").await;
    assert_eq!(etag("/b.mp4").await, old);
    fs::hard_link(&first, home.path().join("release")).unwrap();
    let condition = format!("if-none-match:{old}\r\n");
    assert!(get(&origin, "/a.mp4", &condition).await.contains("304"));
    let modified = first.metadata().unwrap().modified().unwrap();
    video[1 << 19] = b'b';
    fs::write(&first, &video).unwrap();
    fs::File::options().write(true).open(&first).unwrap().set_modified(modified).unwrap();
    assert_ne!(etag("/a.mp4").await, old);
}

#[test]
fn response_ends_only_if_its_bytes_are_overwritten() {
    let (home, _) = site();
    let path = write(&home, "a.mp4", vec![b'a'; 1 << 20]);
    let stamp = stamp::Stamp::of(&path.metadata().unwrap());
    let mut content =
        content::Content::of(fs::File::open(&path).unwrap(), stamp, now(), Access::Blocking)
            .unwrap();
    fs::hard_link(&path, home.path().join("release")).unwrap();
    assert!(content.read(0, 10).is_ok());
    fs::write(&path, vec![b'a'; 2 << 20]).unwrap();
    assert!(content.read(10, 20).is_ok());
    fs::write(&path, vec![b'b'; 1 << 20]).unwrap();
    assert!(content.read(20, 30).is_err());
}

#[tokio::test]
async fn a_folder_that_hangs_takes_only_its_own_threads() {
    let (_home, origin) = site();
    let calls = Arc::new(AtomicUsize::new(0));
    let disk = Arc::new(parking_lot::RwLock::new(()));
    let (counted, hanging) = (calls.clone(), disk.clone());
    let hung = origin.clone().with_clock(Arc::new(move || {
        counted.fetch_add(1, SeqCst);
        drop(hanging.read());
        now() + AGE
    }));
    std::mem::forget(disk.write());
    // More than the runtime has threads for blocking work.
    let requests = (0..600).map(|_| hung.clone());
    let requests =
        requests.map(|it| tokio::spawn(async move { get(&it, "/about.html", "").await }));
    let requests = Vec::from_iter(requests);
    while calls.load(SeqCst) < 32 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    requests.iter().for_each(|it| it.abort());
    assert!(get(&origin, "/about.html", "").await.contains("200 OK"));
    assert_eq!(calls.load(SeqCst), 32);
}
