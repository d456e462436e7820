use std::fs;
use std::os::unix::fs::symlink;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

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
        .protecting(&[home.path().join("data")])
}

async fn get(origin: &LocalOrigin, target: &str, headers: &str) -> String {
    let mut stream = origin.connect().await.unwrap();
    let request = format!("GET {target} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n{headers}\r\n");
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
        // A second path for it would get around rules.
        ("/about", "", "404"),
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
    let hidden = "/ /files/ /.env /%2eenv /.git /.git/config /env /out /out/key /../data/key /docs/..%2f..%2fdata/key /.well-known/../.env /loop /a%00";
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

#[tokio::test]
async fn file_with_the_same_size_and_mtime_is_another_version() {
    let (home, origin) = site();
    let response = get(&origin, "/about.html", "").await;
    let etag = response.lines().find_map(|line| line.strip_prefix("etag:")).unwrap();
    let condition = format!("if-none-match:{etag}\r\n");
    assert!(get(&origin, "/about.html", &condition).await.contains("304"));
    let file = fs::File::options().write(true).open(home.path().join("www/about.html")).unwrap();
    // File times have the resolution of a timer tick.
    tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    file.set_modified(file.metadata().unwrap().modified().unwrap()).unwrap();
    assert!(get(&origin, "/about.html", &condition).await.contains("200 OK"));
}
