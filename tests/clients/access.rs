//! Restricted content and encrypted fields, for the programs that people use with CloudFront, and
//! with `shoal sign` and `shoal decrypt`.

use super::*;
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, get};
use local::Spec;

const CLIENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/clients/access.py");

/// The Python that has the AWS programs, which `tests/packages` installs.
fn python() -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join("target/access-tools/bin/python").display().to_string()
}

fn site(origin: u16) -> String {
    let key =
        |name: &str| format!("[[public_key]]\nname = \"{name}\"\npem_file = \"{name}.pub\"\n");
    let keys = ["signer", "curve", "payments"].map(key).concat();
    format!(
        "{keys}[[key_group]]\nname = \"players\"\nkeys = [\"signer\", \"curve\"]\n\
         [[field_level_encryption]]\nname = \"payment\"\npublic_key = \"payments\"\n\
         provider = \"shop\"\nfields = [\"card_*\", \"cvv\"]\n\
         content_types = [\"application/x-www-form-urlencoded\", \"application/json\"]\n\
         [[distribution]]\nname = \"shop\"\norigin = \"http://127.0.0.1:{origin}\"\n\
         [[distribution.cache_behaviors]]\npath_pattern = \"/video/*\"\n\
         trusted_key_groups = [\"players\"]\n\
         [[distribution.cache_behaviors]]\npath_pattern = \"/pay\"\n\
         field_level_encryption = \"payment\"\n"
    )
}

/// Writes a private key to `NAME.pem` and its public half to `NAME.pub`.
pub(crate) async fn make_key(directory: &Path, name: &str, algorithm: &[&str]) -> Result<()> {
    let (private, public) = (format!("{name}.pem"), format!("{name}.pub"));
    let make = [&["genpkey", "-out", &private, "-algorithm"], algorithm].concat();
    for arguments in [&make[..], &["pkey", "-in", &private, "-pubout", "-out", &public]] {
        let said = run("openssl", arguments, directory).await?;
        ensure!(said.status.success(), "{}", String::from_utf8_lossy(&said.stderr));
    }
    Ok(())
}

#[test]
fn signers_and_readers_for_cloudfront_work_unchanged() {
    let python = python();
    with_all(&["openssl", &python], async || {
        let stage = Stage::set(&[Spec::new("all-eu-1", "eu", "edge,regional,shield")], 1).await?;
        let directory = stage.directory().to_owned();
        make_key(&directory, "signer", &["RSA"]).await?;
        make_key(&directory, "payments", &["RSA"]).await?;
        make_key(&directory, "curve", &["EC", "-pkeyopt", "ec_paramgen_curve:P-256"]).await?;
        let (node, origin) = (stage.anyone()?, local::free_port()?);
        let file = directory.join("site.toml").display().to_string();
        fs::write(&file, site(origin))?;
        shoal_at(node.admin, &["apply", "-f", &file]).await?.well()?;
        let (door, origin) = (node.http.port().to_string(), origin.to_string());
        let home = directory.display().to_string();
        let said = run(&python, &["-B", CLIENTS, &door, &origin, &home], &directory).await?;
        let error = String::from_utf8_lossy(&said.stderr);
        ensure!(said.stdout == b"good\n", "{error}");

        // Our own programs do the same.
        let key = directory.join("payments.pem").display().to_string();
        let program = env!("CARGO_BIN_EXE_shoal");
        let read = format!("'{program}' decrypt --private-key '{key}' < form");
        let said = run("sh", &["-c", &read], &directory).await?;
        let clear = String::from_utf8_lossy(&said.stdout);
        ensure!(clear.contains("card_number: 4111 1111 1111 1111\n"), "{said:?}");
        let url = format!("http://{}/video/a?b=1", stage::HOST);
        ensure!(get(node.http, "/video/a?b=1").await?.status == 403, "without a signature");
        for name in ["signer", "curve"] {
            let key = directory.join(format!("{name}.pem")).display().to_string();
            let key = format!("--private-key={key}");
            let sign = ["sign", &url, "--expires=1h", "--ip=127.0.0.1", "--key", name, &key];
            let signed = shoal_at(node.admin, &sign).await?.well()?;
            let target = signed.trim().split_once(stage::HOST).context("a URL")?.1.to_owned();
            // The origin is gone, which only those hear who would have got its answer.
            let status = get(node.http, &target).await?.status;
            ensure!(status == 502, "{status} for {signed}");
        }
        let shown = shoal_at(node.admin, &["get", "keys"]).await?.well()?;
        ensure!(shown.contains("[[key_group]]\nname = \"players\""), "{shown}");
        stage.end().await
    });
}
