//! Certificates that are imported once: every edge serves them, and no disk holds their keys.

use local::Process;
use rcgen::KeyPair;

use super::*;
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{cast, name};

const HTTPS: &str = "[https]\nlisten = \"127.0.0.1:0\"\n";

#[test]
fn every_edge_serves_an_imported_certificate_and_no_disk_has_its_key() {
    with("curl", async || {
        let names = ["mid-eu-1", "edge-eu-1", "edge-eu-2", "edge-us-1"];
        let mut stage = Stage::set_with(&cast(&names), 1, HTTPS).await?;
        let files = tempfile::Builder::new().prefix("shoal-import-").tempdir()?;
        certify(files.path(), "shop", &[SHOP])?;
        certify(files.path(), "other", &["other.example"])?;
        // This node is no edge: it can seal a key, and never read one.
        let admin = stage.mesh.node(&name("mid-eu-1")).admin;
        refusals_name_file_and_alias(&stage, files.path()).await?;
        let said = import(admin, files.path(), "shop", "shop").await?.well()?;
        ensure!(said.contains("shop.example") && said.contains("all edges with HTTPS"), "{said}");
        ensure!(publish(&stage).await?.is_none());
        for edge in ["edge-eu-1", "edge-eu-2", "edge-us-1"].map(name) {
            is_served(&stage, &edge, &files.path().join("shop.pem")).await?;
        }

        let restarted = name("edge-eu-1");
        stage.kill(&restarted).await?;
        stage.revive(&restarted).await?;
        is_served(&stage, &restarted, &files.path().join("shop.pem")).await?;

        // A new machine under an old name: the key of the old one must open nothing new.
        let joined = name("edge-eu-2");
        stage.kill(&joined).await?;
        stage.settled(1).await?;
        fs::remove_dir_all(stage.mesh.directory().join(joined.as_str()))?;
        stage.revive(&joined).await?;
        is_served(&stage, &joined, &files.path().join("shop.pem")).await?;
        has_drawn(&stage, 2).await?;

        let gone = shoal_at(admin, &["delete", "node", "edge-us-1", "--revoke"]).await?.well()?;
        ensure!(gone.contains("could read the private keys of these certificates: shop"), "{gone}");
        has_drawn(&stage, 3).await?;
        is_served(&stage, &restarted, &files.path().join("shop.pem")).await?;
        no_disk_has_the_key(&stage, files.path())?;

        let needed = shoal_at(admin, &["delete", "certificate", "shop"]).await?;
        needed.refuses(&[SHOP, "the site shop"])?;
        shoal_at(admin, &["delete", "distribution", "shop"]).await?.well()?;
        shoal_at(admin, &["delete", "certificate", "shop"]).await?.well()?;
        stage.end().await
    });
}

#[test]
fn a_new_edge_is_ready_only_once_it_has_the_certificates() {
    with("curl", async || {
        let mut stage =
            Stage::set_with(&cast(&["mid-eu-1", "edge-eu-1", "edge-eu-2"]), 1, HTTPS).await?;
        let [voter, holder, new] = ["mid-eu-1", "edge-eu-1", "edge-eu-2"].map(name);
        let files = tempfile::Builder::new().prefix("shoal-import-").tempdir()?;
        certify(files.path(), "shop", &[SHOP])?;
        stage.kill(&new).await?;
        stage.settled(1).await?;
        fs::remove_dir_all(stage.mesh.directory().join(new.as_str()))?;
        let admin = stage.mesh.node(&voter).admin;
        shoal_at(admin, &["delete", "node", new.as_str()]).await?.well()?;
        import(admin, files.path(), "shop", "shop").await?.well()?;
        ensure!(publish(&stage).await?.is_none());

        // Only the other edge can pass the key on.
        stage.mesh.node(&holder).pause().await?;
        stage.mesh.node_mut(&new).start()?;
        let probed = stage.mesh.node(&new).admin;
        let readyz = async || command(probed, Method::GET, "/readyz", &json!({})).await;
        eventually("it waits for the key", async || {
            let answer = readyz().await?;
            let waits = answer.body.starts_with(b"waiting for the key to the certificates");
            ensure!(answer.status == 503 && waits, "{:?}", answer.body);
            Ok(())
        })
        .await?;
        let is_routed = async |expected: bool| {
            let words = ["route", "127.0.0.1", "--distribution=shop"];
            let said = shoal_at(probed, &words).await?.out;
            let is_named =
                said.lines().any(|line| line.contains(" edge-eu-2 ") && line.contains(" ms"));
            ensure!(said.contains("viewers in") && is_named == expected, "{said}");
            Ok(())
        };
        eventually("the DNS does not name it", async || is_routed(false).await).await?;
        stage.mesh.node(&holder).resume()?;
        stage.mesh.ready(&new).await?;
        is_served_now(&stage, &new, &files.path().join("shop.pem")).await?;
        stage.kill(&holder).await?;
        eventually("the DNS names it", async || is_routed(true).await).await?;

        stage.kill(&voter).await?;
        ensure!(readyz().await?.status == 200, "not ready without a quorum");
        is_served(&stage, &new, &files.path().join("shop.pem")).await?;
        stage.end().await
    });
}

async fn import(
    admin: SocketAddr,
    files: &Path,
    chain: &str,
    key: &str,
) -> Result<crate::cluster::program::Said> {
    let file = |name: &str| files.join(name).display().to_string();
    let (chain, key) = (file(&format!("{chain}.pem")), file(&format!("{key}.key")));
    let words = ["import", "certificate", "shop", "--chain", &chain, "--key", &key];
    shoal_at(admin, &words).await
}

async fn refusals_name_file_and_alias(stage: &Stage, files: &Path) -> Result<()> {
    let admin = stage.anyone()?.admin;
    let refused = publish(stage).await?.context("accepted without a certificate")?;
    ensure!(refused.contains(SHOP), "{refused}");
    import(admin, files, "shop", "other").await?.refuses(&["other.key", "does not belong"])
}

/// Publishes a distribution that relies on imported certificates. Returns why that is refused.
async fn publish(stage: &Stage) -> Result<Option<String>> {
    let mut body = stage.origin.distribution("shop");
    body["aliases"] = json!([SHOP]);
    body["viewer_certificate"] = json!({ "certificate": "imported" });
    let target = "/v1/distributions/shop?wait=applied";
    let answer = command(stage.anyone()?.admin, Method::PUT, target, &body).await?;
    Ok((!answer.status.is_success()).then(|| client::problem(&answer)))
}

/// Some edge has drawn the vault number `generation`.
async fn has_drawn(stage: &Stage, generation: u64) -> Result<()> {
    eventually(&format!("vault {generation} is drawn"), async || {
        let line = format!("new key for the private keys of certificates generation={generation}");
        let logs = stage.mesh.nodes.iter().map(Process::log).collect::<Result<Vec<_>>>()?;
        ensure!(logs.iter().any(|log| log.contains(&line)), "{}", logs.join("\n"));
        Ok(())
    })
    .await
}

/// Looks for the key as PEM, as DER and as the number alone in all files of all nodes. The
/// certificate is there, so a key would be found.
fn no_disk_has_the_key(stage: &Stage, files: &Path) -> Result<()> {
    let key = KeyPair::from_pem(&fs::read_to_string(files.join("shop.key"))?)?;
    let der = key.serialize_der();
    let number = der.windows(5).position(|start| start == [2, 1, 1, 4, 32]);
    let number = number.context("no private number of P-256")? + 5;
    let pem = key.serialize_pem();
    let mut secrets = vec![der[number..number + 32].to_vec(), der.clone()];
    secrets.extend(pem.lines().filter(|line| line.len() == 64).map(|line| line.into()));
    let public = key.public_key_raw().to_vec();
    let (mut left, mut is_public) = (vec![stage.mesh.directory().to_owned()], false);
    while let Some(place) = left.pop() {
        if place.is_dir() {
            left.extend(
                fs::read_dir(&place)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?,
            );
            continue;
        }
        let content = fs::read(&place)?;
        let holds = |wanted: &[u8]| content.windows(wanted.len()).any(|part| part == wanted);
        is_public |= holds(&public);
        ensure!(!secrets.iter().any(|secret| holds(secret)), "a key is in {}", place.display());
    }
    ensure!(is_public, "not even the certificate was found");
    Ok(())
}
