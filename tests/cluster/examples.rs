//! Every TOML block of the manual passes `shoal apply --check` or `shoal node --check`.
//!
//! A fragment gets what a minimal file would add: a name, and the origins that it refers to. Files
//! that a block names are replaced by stand-ins.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use tempfile::TempDir;
use toml::{Table, Value};

use crate::cluster::markdown;
use crate::cluster::program::shoal;
use crate::cluster::stage::certify;

/// Keys whose value is a path, and the stand-in for it.
const STAND_INS: [(&str, &str); 15] = [
    ("ca_file", "tls.pem"),
    ("certificate", "tls.pem"),
    ("chain", "tls.pem"),
    ("client_certificate", "tls.pem"),
    ("client_key", "tls.key"),
    ("countries_file", "countries.csv"),
    ("credentials_file", "credentials"),
    ("data_dir", "data"),
    ("eab_key_file", "secret"),
    ("join_secret_file", "secret"),
    ("key", "tls.key"),
    ("pem_file", "public.pem"),
    ("tls_dir", "data"),
    ("token_file", "secret"),
    ("url_file", "url"),
];
/// The id of an origin that has none, and the target of a behavior that names none.
const DEFAULT_ORIGIN: &str = "origin";
/// A node refuses a cache above the memory limit of the container in which the tests run.
const MEMORY_MIB_MAX: i64 = 256;

#[tokio::test]
async fn every_toml_block_of_the_manual_is_valid() -> Result<()> {
    check_all(markdown::pages()?).await
}

pub(crate) async fn check_all(pages: Vec<PathBuf>) -> Result<()> {
    let directory = stand_ins()?;
    let (mut checked, mut failures) = (0, Vec::new());
    for page in pages {
        for block in markdown::blocks(page)?.iter().filter(|block| block.language == "toml") {
            checked += 1;
            if let Err(error) = check(&block.text, directory.path()).await {
                failures.push(format!("{}: {error:#}", block.place));
            }
        }
    }
    ensure!(checked > 0, "no TOML block was found");
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

#[tokio::test]
async fn a_wrong_toml_block_is_refused() -> Result<()> {
    let directory = stand_ins()?;
    for wrong in [
        "[http",
        "[http]\nlissen = '0.0.0.0:80'",
        "ca_file = 'no-table.pem'",
        "[distribution.purging]\nwhen_fenced = 'never'",
        "[[distribution]]\nname = 'complete-but-without-an-origin'",
    ] {
        ensure!(check(wrong, directory.path()).await.is_err(), "accepted: {wrong}");
    }
    Ok(())
}

/// Passes if `text` is valid as a site file or as a node file. They have no key in common.
async fn check(text: &str, directory: &Path) -> Result<()> {
    let mut table: Table = text.parse()?;
    replace_paths(&mut table, directory);
    let file = directory.join("example.toml").display().to_string();
    fs::write(&file, complete_site(table.clone()).to_string())?;
    let site = shoal(&["apply", "--check", "-f", &file]).await?;
    if site.code == 0 {
        return Ok(());
    }
    fs::write(&file, complete_node(table, directory).to_string())?;
    let node = shoal(&["node", "--check", "--config", &file]).await?;
    if node.code != 0 {
        bail!("as a site file: {}as a node file: {}", site.err, node.err);
    }
    Ok(())
}

fn complete_site(mut site: Table) -> Table {
    let section = if site.contains_key("site") { "site" } else { "distribution" };
    if let Some(one) = site.get_mut(section).filter(|value| value.is_table()) {
        *one = Value::Array(vec![one.clone()]);
    }
    let all = site.get_mut(section).and_then(Value::as_array_mut).into_iter().flatten();
    for fragment in all.filter_map(Value::as_table_mut).filter(|one| !one.contains_key("name")) {
        fragment.insert("name".into(), "example".into());
        if !fragment.contains_key("origin") {
            let missing = missing_origins(fragment);
            let origins = fragment.entry("origins").or_insert(Value::Array(Vec::new()));
            if let Some(origins) = origins.as_array_mut() {
                origins.extend(missing);
            }
        }
    }
    site
}

/// An origin for each id that `distribution` uses and does not define.
fn missing_origins(distribution: &Table) -> Vec<Value> {
    let list = |key: &str| distribution.get(key).and_then(Value::as_array).into_iter().flatten();
    let id =
        |value: Option<&Value>| value.and_then(Value::as_str).unwrap_or(DEFAULT_ORIGIN).to_owned();
    let behaviors = list("cache_behaviors").map(Some);
    let targets = behaviors
        .chain([distribution.get("default_cache_behavior")])
        .map(|behavior| id(behavior.and_then(|behavior| behavior.get("target_origin_id"))));
    let members = list("origin_groups").filter_map(|group| group.get("members")?.as_array());
    let mut ids: BTreeSet<String> = targets.chain(members.flatten().map(Some).map(id)).collect();
    for defined in list("origins").chain(list("origin_groups")) {
        ids.remove(&id(defined.get("id")));
    }
    let origin = |id: String| {
        let mut origin = Table::new();
        origin.insert("id".into(), id.into());
        origin.insert("domain_name".into(), "origin.example".into());
        Value::Table(origin)
    };
    ids.into_iter().map(origin).collect()
}

/// With a join secret, a node needs no certificate yet.
fn complete_node(mut node: Table, directory: &Path) -> Table {
    node.entry("name").or_insert("example".into());
    node.entry("seeds").or_insert(vec!["127.0.0.1:7400"].into());
    node.entry("data_dir").or_insert(path(directory, "data"));
    node.entry("join_secret_file").or_insert(path(directory, "secret"));
    let memory = node.get_mut("cache").and_then(|cache| cache.get_mut("memory_mib"));
    if let Some(Value::Integer(mib)) = memory {
        *mib = MEMORY_MIB_MAX.min(*mib);
    }
    node
}

fn replace_paths(table: &mut Table, directory: &Path) {
    for (key, value) in table.iter_mut() {
        match value {
            // What a provider's `key_file` has depends on its kind.
            Value::String(name) if ["tsig.key", "route53.credentials"].contains(&name.as_str()) => {
                *value = path(directory, name.trim_start_matches("route53."));
            }
            Value::String(name) if name == "bucket.key" => *value = path(directory, "credentials"),
            // `certificate = "auto"` is no path.
            Value::String(text) if text.contains(['/', '.']) => {
                if let Some((_, file)) = STAND_INS.iter().find(|(name, _)| *name == key.as_str()) {
                    *value = path(directory, file);
                }
            }
            Value::Table(inner) => replace_paths(inner, directory),
            Value::Array(items) => {
                for inner in items.iter_mut().filter_map(Value::as_table_mut) {
                    replace_paths(inner, directory);
                }
            }
            _ => {}
        }
    }
}

fn path(directory: &Path, file: &str) -> Value {
    directory.join(file).display().to_string().into()
}

fn stand_ins() -> Result<TempDir> {
    let directory = tempfile::tempdir()?;
    certify(directory.path(), "tls", &["shop.example"])?;
    for (name, content) in [
        ("public.pem", KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?.public_key_pem().as_str()),
        ("secret", "0123456789abcdefghijklmnopqrstuvwxyzABCD"),
        ("url", "https://hooks.example/a"),
        ("tsig.key", "key shoal { algorithm hmac-sha256; secret \"c2VjcmV0\"; };\n"),
        ("countries.csv", "192.0.2.0/24,CH\n"),
        ("credentials", "[default]\naws_access_key_id = ID\naws_secret_access_key = KEY\n"),
    ] {
        fs::write(directory.path().join(name), content)?;
    }
    for file in fs::read_dir(directory.path())? {
        fs::set_permissions(file?.path(), fs::Permissions::from_mode(0o600))?;
    }
    Ok(directory)
}
