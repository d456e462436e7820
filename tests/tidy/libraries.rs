//! Which crate may use which library.
//!
//! The pure layers use only libraries that compute, and no async runtime, not even in their tests.
//! A large library stays in the crates that wrap it.

use super::layers::is_pure;
use super::report::Report;
use super::workspace::{Crate, crates, fake};

/// The libraries that crates of the pure layers may use.
const PURE: &[&str] = &[
    "arc-swap",
    "arrayvec",
    "base64",
    "bincode",
    "blake3",
    "bytes",
    "futures-channel",
    "futures-util",
    "hashring",
    "hex",
    "hmac",
    "http",
    "httpdate",
    "idna",
    "imbl",
    "ipnet",
    "itoa",
    "memchr",
    "parking_lot",
    "percent-encoding",
    "psl2",
    "quick-xml",
    "regex",
    "serde",
    "serde_json",
    "serde_path_to_error",
    "sfv",
    "sha2",
    "siphasher",
    "smallvec",
    "strsim",
    "thiserror",
    "time",
    "utoipa",
    "x509-parser",
    "xxhash-rust",
];

/// Libraries that only the named crates may use.
const CONFINED: &[(&str, &[&str])] = &[
    ("aws-lc-rs", &["dns-providers", "gateway", "http-core", "keys", "origins"]),
    ("axum", &["admin"]),
    ("bincode", &["wire"]),
    ("bollard", &["testbed"]),
    ("brotli", &["encoding"]),
    ("chitchat", &["membership"]),
    ("clap", &["cli", "local", "node", "sitefile", "testbed"]),
    ("datasketches", &["telemetry"]),
    ("fast_image_resize", &["images"]),
    ("flate2", &["encoding", "telemetry"]),
    ("h2", &["gateway", "http-core", "origins"]),
    ("hashring", &["placement"]),
    ("hickory-proto", &["dns", "dns-providers"]),
    ("hickory-resolver", &["origins"]),
    ("hyper", &["folder", "http-client", "local", "testbed"]),
    ("idna", &["model"]),
    ("imbl", &["control"]),
    ("instant-acme", &["acme"]),
    ("jsonwebtoken", &["keys"]),
    ("moxcms", &["images"]),
    ("netlink-packet-core", &["netlink"]),
    ("netlink-packet-sock-diag", &["netlink"]),
    ("netlink-sys", &["netlink"]),
    ("openraft", &["consensus"]),
    ("prometheus-client", &["telemetry"]),
    ("psl2", &["control"]),
    ("quinn", &["gateway", "transport"]),
    ("quinn-udp", &["dns"]),
    ("rcgen", &["acme", "gateway", "transport"]),
    ("regex", &["model", "sitefile"]),
    ("rquickjs", &["functions"]),
    ("rtrb", &["telemetry"]),
    ("rusqlite", &["telemetry"]),
    ("rustls", &["acme", "gateway", "http-client", "http-core", "origins", "transport"]),
    ("rustls-native-certs", &["http-client"]),
    ("sfv", &["caching", "gateway"]),
    ("siphasher", &["model"]),
    ("sled", &["consensus"]),
    ("time", &["caching", "model"]),
    ("tokio-tun", &["netlink", "testbed"]),
    ("tower-http", &["folder"]),
    ("utoipa", &["admin", "manage", "model", "node", "wire"]),
    ("utoipa-axum", &["admin"]),
    ("x509-parser", &["gateway", "http-core", "lint", "origins", "sitefile", "transport"]),
    ("zstd", &["encoding", "transport"]),
];

#[test]
fn libraries_are_used_only_where_they_are_allowed() {
    check(crates()).finish();
}

fn check(crates: &[Crate]) -> Report {
    let mut report = Report::default();
    let is_library = |name: &&String| crates.iter().all(|ours| ours.name != **name);
    for Crate { name, manifest, dependencies, dev_dependencies } in crates {
        for library in dependencies.iter().filter(is_library) {
            let confined = CONFINED.iter().find(|(confined, _)| confined == library);
            let is_confined = confined.is_some_and(|(_, users)| !users.contains(&&**name));
            if is_confined || (is_pure(name) && !PURE.contains(&&**library)) {
                let problem = format!("`{library}` is not allowed here by tests/tidy/libraries.rs");
                report.add(manifest, 1, problem);
            }
        }
        if is_pure(name) && dev_dependencies.iter().any(|library| library.starts_with("tokio")) {
            report.add(manifest, 1, "pure crates are tested without tokio: use a fake `Host`");
        }
    }
    report
}

#[test]
fn misplaced_libraries_are_reported() {
    let crates = [
        fake("gateway", &["h2", "sled", "tokio"], &["axum", "tokio"]),
        fake("model", &["bytes", "rand"], &["rand"]),
        fake("serve", &["model", "bincode"], &["tokio"]),
    ];
    check(&crates).expect(&["`sled` is not", "`rand` is not", "`bincode` is not", "without tokio"]);
}
