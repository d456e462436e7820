//! A folder that changes while it is served.

use super::*;

const PASSWORD: &str = "/*\n  X-A: 1\n/docs/*\n  Basic-Auth: ann:secret\n";
const BLOCK: &str = "/about /gone 410!\n/old /new 301\n";
const CLOSED: [(&str, &str); 2] = [("/docs/", "403"), ("/about.html", "410")];
const OPEN: [(&str, &str); 2] = [("/docs/", "200 OK"), ("/about.html", "200 OK")];

async fn guarded_site() -> (tempfile::TempDir, LocalOrigin) {
    let (home, origin) = site();
    write(&home, "_headers", PASSWORD);
    write(&home, "_redirects", BLOCK);
    check(&origin, &CLOSED).await;
    (home, origin)
}

/// Writes the file `name` until its time, which lags behind the clock, is later than the call's.
fn write_after_now(home: &tempfile::TempDir, name: &str) -> SystemTime {
    let began_at = now();
    let write = || stamp::Stamp::of(&write(home, name, name).metadata().unwrap()).changed;
    std::iter::repeat_with(write).find(|it| *it > began_at).unwrap()
}

/// Deploys `files` as the directory `name`, and switches the link to it.
fn switch(home: &tempfile::TempDir, name: &str, files: &[(&str, &str)]) {
    for (file, content) in files {
        write(home, &format!("../{name}/{file}"), content);
    }
    symlink(name, home.path().join("next")).unwrap();
    fs::rename(home.path().join("next"), home.path().join("current")).unwrap();
}

#[tokio::test]
async fn switched_link_is_seen_at_once_with_its_settings() {
    let (home, origin) = site();
    check(&origin, &OPEN).await;
    switch(&home, "two", &[("about.html", "second"), ("docs/a", ""), ("_headers", PASSWORD)]);
    check(&origin, &[("/docs/a", "403"), ("/about.html", "second")]).await;
    switch(&home, "three", &[("docs/a", "third"), ("_headers", "# open")]);
    fs::remove_dir_all(home.path().join("two")).unwrap();
    check(&origin, &[("/docs/a", "403"), ("/about.html", "404")]).await;
    check_after(&origin, 1);
    check(&origin, &[("/docs/a", "third")]).await;
}

#[tokio::test]
async fn restrictions_outlast_a_half_written_file_by_ten_seconds() {
    let (home, origin) = guarded_site().await;
    write(&home, "_headers", &PASSWORD[..12]);
    write(&home, "_redirects", &BLOCK[..16]);
    check_after(&origin, 9);
    check(&origin, &CLOSED).await;
    check(&origin, &[("/old", "404")]).await;
    check_after(&origin, 10);
    check(&origin, &OPEN).await;
}

#[tokio::test]
async fn restrictions_outlast_a_missing_file_until_nothing_has_changed_for_a_minute() {
    let (home, origin) = guarded_site().await;
    let origin = origin.with_clock(Arc::new(now));
    check(&origin, &CLOSED).await;
    fs::remove_file(home.path().join("www/_headers")).unwrap();
    write(&home, "_redirects", "");
    check_after(&origin, 59);
    check(&origin, &CLOSED).await;
    // The copy goes on, below the root.
    let changed = write_after_now(&home, "docs/index.html");
    let minute = Duration::from_secs(60);
    origin.server.releases.check(changed + minute - Duration::from_nanos(1)).unwrap();
    check(&origin, &CLOSED).await;
    origin.server.releases.check(changed + minute).unwrap();
    check(&origin, &OPEN).await;
}

#[tokio::test]
async fn restrictions_outlast_a_folder_that_is_deleted_or_empty_for_any_time() {
    let (home, origin) = guarded_site().await;
    fs::remove_dir_all(home.path().join("www")).unwrap();
    assert!(origin.server.releases.check(now()).is_err());
    write(&home, ".git/config", "");
    check_after(&origin, 600);
    write(&home, "docs/index.html", "secret");
    write(&home, "about.html", "secret");
    check(&origin, &CLOSED).await;
}

#[tokio::test]
async fn error_of_the_file_system_is_no_missing_file() {
    let (home, origin) = site();
    symlink("_headers", home.path().join("www/_headers")).unwrap();
    assert_eq!(get(&origin, "/about.html", "").await, "");
    fs::remove_file(home.path().join("www/_headers")).unwrap();
    symlink(DATA_MARKER, home.path().join("www/docs").join(DATA_MARKER)).unwrap();
    assert!(!get(&origin, "/docs/", "").await.contains("200 OK"));
    check(&origin, &[("/about.html", "200 OK"), (&format!("/{}", "a".repeat(300)), "404")]).await;
}

#[tokio::test]
async fn last_release_stays_beside_a_file_beyond_the_limits() {
    let rows = |count, row: fn(usize) -> String| String::from_iter((0..count).map(row));
    let exact = |at| format!("/{at} /a 302\n");
    let wildcard = |at| format!("/a/*-{at}\n X: 1\n");
    assert!(settings::Parsed::new(&rows(100_000, exact), &rows(20_000, wildcard)).is_ok());
    for (name, text, new_file) in [
        ("_redirects", rows(100_001, exact), "200 OK"),
        ("_redirects", rows(100_001, exact) + "/new /gone 404!", "503"),
        ("_headers", rows(20_001, wildcard), "200 OK"),
        ("_headers", "#".repeat((8 << 20) + 1), "503"),
    ] {
        let (home, origin) = guarded_site().await;
        stamp::Stamp::of(&write(&home, "before", "old").metadata().unwrap()).wait_for_tick();
        let origin = origin.with_clock(Arc::new(now));
        check(&origin, &CLOSED).await;
        write_after_now(&home, "new");
        // A copy begins with an empty file.
        write(&home, name, "");
        check(&origin, &[("/new", "200 OK")]).await;
        write(&home, name, &text);
        check_after(&origin, 600);
        check(&origin, &CLOSED).await;
        check(&origin, &[("/before", "200 OK"), ("/new", new_file)]).await;
        check(&at(&home, "current").unwrap(), &[("/before", "503")]).await;
        write(&home, name, "# mended");
        check(&origin, &[("/new", "200 OK")]).await;
    }
}

#[tokio::test]
async fn new_restriction_holds_beside_a_file_that_is_refused() {
    let (home, origin) = site();
    check(&origin, &OPEN).await;
    write(&home, "_redirects", "#".repeat(9 << 20));
    write(&home, "_headers", PASSWORD);
    check(&origin, &CLOSED[..1]).await;
}

#[tokio::test]
async fn root_that_is_renamed_keeps_its_links_and_hides_data() {
    let (home, origin) = site();
    check(&origin, &OPEN).await;
    fs::rename(home.path().join("www"), home.path().join("renamed")).unwrap();
    switch(&home, "renamed", &[("node/key", "secret"), (&format!("node/{DATA_MARKER}"), "")]);
    check(&origin, &[("/node/key", "404"), ("/latest/", "www/docs/index.html")]).await;
}

#[tokio::test]
async fn files_are_unfinished_while_their_headers_are_missing() {
    let (home, origin) = guarded_site().await;
    write(&home, "a", "a");
    assert!(!get(&origin, "/a", "").await.contains("shoal-unfinished"));
    fs::remove_file(home.path().join("www/_headers")).unwrap();
    check(&origin, &[("/a", "shoal-unfinished")]).await;
}

#[tokio::test]
async fn last_root_stays_if_the_link_leads_to_a_refused_release() {
    let (home, origin) = site();
    write(&home, "_redirects", "/old /new 301");
    check(&origin, &OPEN).await;
    switch(&home, "two", &[("_redirects", BLOCK), ("_headers", &"#".repeat(9 << 20))]);
    check(&origin, &[("/about.html", "www/about.html"), ("/old", "301")]).await;
    fs::remove_dir_all(home.path().join("www")).unwrap();
    check(&origin, &[("/about.html", "503")]).await;
}

#[tokio::test]
async fn file_is_unfinished_while_it_is_new_or_empty() {
    let (home, origin) = site();
    write(&home, "_headers", "/*\n Cache-Control: max-age=99, immutable\n Expires: 0");
    write(&home, "empty", "");
    let short = "cache-control: max-age=2, shoal-unfinished\r";
    check(&origin, &[("/about.html", "max-age=99, immutable\r"), ("/empty", short)]).await;
    let changed = stamp::Stamp::of(&write(&home, "a", "a").metadata().unwrap()).changed;
    for (seconds, is_complete) in [(9, false), (10, true)] {
        let clock = Arc::new(move || changed + Duration::from_secs(seconds));
        let response = get(&origin.clone().with_clock(clock), "/a", "").await;
        assert_eq!([response.contains("expires"), !response.contains(short)], [is_complete; 2]);
    }
}
