//! Commands read files as Windows and other tools save them.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use anyhow::{Result, ensure};
use rcgen::{CertificateParams, DnType, Issuer, KeyPair};

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, cast, long_timeouts};

const TOKEN: &str = "0123456789abcdef";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokens_stores_and_certificates_are_read_as_powershell_saves_them() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let save = |name: &str, text: &str| {
        let file = directory.path().join(name);
        let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        fs::write(&file, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>())?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
        anyhow::Ok(file.display().to_string())
    };
    let names = cast(&["mid-eu-1", "edge-eu-1"]);
    let stage =
        Stage::set_with(&long_timeouts(names), 1, "[https]\nlisten = \"127.0.0.1:0\"\n").await?;
    let admin = stage.anyone()?.admin;

    let created = shoal_at(admin, &["token", "create", "saved", "--can=admin"]).await?.well()?;
    let token = created.split_whitespace().find(|word| word.starts_with("shoal_"));
    let token = save("token", &format!("{}\n", token.unwrap_or_default()))?;
    shoal_at(admin, &["kv", "put", "a", "/ü b", "x y", "--admin-token-file", &token])
        .await?
        .well()?;
    let words = ["status", "--admin-token-file", &save("two", &format!("{TOKEN}\n{TOKEN}\n"))?];
    shoal_at(admin, &words).await?.refuses(&["two: expected only the token"])?;

    let printed = shoal_at(admin, &["kv", "get", "a", "--json"]).await?.well()?;
    shoal_at(admin, &["kv", "import", "b", &save("kv.json", &printed)?]).await?.well()?;
    let value = shoal_at(admin, &["kv", "get", "b", "/ü b"]).await?.well()?;
    ensure!(value == "x y\n", "{value}");

    let (mut issuer, key) = (CertificateParams::default(), KeyPair::generate()?);
    issuer.distinguished_name.push(DnType::CommonName, "intermediate");
    let leaf = CertificateParams::new(["p.example".to_owned()])?;
    let leaf = leaf.signed_by(&key, &Issuer::new(issuer, KeyPair::generate()?))?;
    let (chain, key) = (save("cert.pem", &leaf.pem())?, save("key.pem", &key.serialize_pem())?);
    let words = ["import", "certificate", "p", "--chain", &chain, "--key", &key];
    let said = shoal_at(admin, &words).await?;
    ensure!(said.err.contains("warning: ") && said.err.contains("fullchain.pem"), "{said:?}");
    ensure!(said.well()?.contains("imported for p.example"));
    stage.end().await
}
