//! A restart of `shoal serve` changes nothing, with the flags of the first start or without any.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use anyhow::{Result, ensure};
use local::Origin;
use tokio::process::Command;

use crate::clients::with_all;
use crate::cluster::program::shoal;
use crate::cluster::serve_process::{ServeProcess, free_address};
use crate::cluster::stage::{get, get_from, turn};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flags_are_saved_once_valid_and_do_not_undo_edits() -> Result<()> {
    let (_turn, home, origin) = (turn().await?, tempfile::tempdir()?, Origin::start().await?);
    let mut node = ServeProcess::new(&home.path().join("node"))?;
    let (file, token) = (node.data.join("node.toml"), home.path().join("token"));
    fs::write(&token, "0123456789abcdef".repeat(4))?;
    fs::set_permissions(&token, fs::Permissions::from_mode(0o600))?;
    let token = format!("--admin-token-file={}", token.display());
    let more = format!("--advertise={} --memory-mib=48 --disk-gib=1 --log-level=info", node.listen);
    let flags = format!("--origin=http://{} {} {token} {more}", origin.address, node.ports());
    node.start(&flags).await?;

    let (other, saved) = (free_address()?, fs::read_to_string(&file)?);
    let edited = saved.replace(&node.http.to_string(), &other.to_string()) + "# my note\n";
    fs::write(&file, &edited)?;
    let log = node.start(&flags).await?;
    ensure!(log.contains(&format!("--http {} has no effect: http.listen", node.http)), "{log}");
    ensure!(get(other, "/").await?.status == 200 && fs::read_to_string(&file)? == edited);

    node.start(&format!("--http={other}")).await?;
    node.start(&format!("--http={}", node.http)).await?;
    node.stop().await?;
    let saved = saved + "# my note\n";
    let data = format!("--data-dir={}", node.data.display());
    let taken = format!("--http={}", origin.address);
    for (flag, word) in [("--memory-mib=0", "memory_mib"), (&taken, "in use")] {
        shoal(&["serve", &data, flag]).await?.refuses(&[word])?;
        ensure!(fs::read_to_string(&file)? == saved, "{flag} was saved");
    }

    let log = node.start("").await?;
    for address in [node.https, node.listen] {
        ensure!(log.contains("node started") && log.contains(&address.to_string()), "{log}");
    }
    ensure!(get(node.http, "/").await?.status == 200);
    node.run("status").await?.refuses(&["requires its admin token"])?;
    let caches = node.run(&format!("cache stat --json {token}")).await?.well()?;
    let cache = &serde_json::from_str::<manage::view::Caches>(&caches)?.nodes[0];
    ensure!(cache.bytes_max <= 48 << 20 && cache.disks.len() == 1, "{caches}");
    node.stop().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_changed_origin_flag_changes_the_site() -> Result<()> {
    let (_turn, home) = (turn().await?, tempfile::tempdir()?);
    let (first, second) = (Origin::start().await?, Origin::start().await?);
    let mut node = ServeProcess::new(&home.path().join("node"))?;
    let [to_first, to_second] =
        [&first, &second].map(|to| format!("--origin=http://{}", to.address));
    let is_from = async |node: &ServeProcess, origin: &Origin, path: &str| {
        get(node.http, path).await?;
        ensure!(origin.requests(path) == 1, "{path} came from another origin");
        Ok(())
    };
    node.start(&format!("{to_first} {}", node.ports())).await?;
    node.start(&to_second).await?;
    is_from(&node, &second, "/changed-flag").await?;

    let (site, file) = (node.run("get distributions site").await?.well()?, home.path().join("s"));
    let [old, new] = [&second, &first].map(|origin| origin.address.port().to_string());
    fs::write(&file, site.replace(&old, &new))?;
    node.run(&format!("apply -f {}", file.display())).await?.well()?;
    let log = node.start(&to_second).await?;
    ensure!(log.contains("has no effect: the site `site` was changed"), "{log}");
    is_from(&node, &first, "/applied").await?;

    node.run("delete site site").await?.well()?;
    node.run("delete certificate localhost").await?.well()?;
    // A start that fails is no change of the flag.
    let data = format!("--data-dir={}", node.data.display());
    shoal(&["serve", &data, &to_first]).await?.refuses(&["in use"])?;
    let log = node.start(&to_second).await?;
    ensure!(log.contains("has no effect: the site `site` was deleted"), "{log}");
    ensure!(!node.run("get certificates --json").await?.well()?.contains("localhost"));
    // As in the data directory of an earlier release.
    fs::remove_file(node.data.join("serve.json"))?;
    node.start(&to_second).await?;
    ensure!(get(node.http, "/deleted").await?.status == 421);
    node.stop().await
}

#[test]
fn first_start_is_ready_only_once_the_site_answers() {
    with_all(&["curl"], async || {
        let _turn = turn().await?;
        let home = tempfile::tempdir()?;
        let origin = Origin::start().await?;
        let mut node = ServeProcess::new(&home.path().join("node"))?;
        let flags = format!("--origin=http://{} {}", origin.address, node.ports());
        let admin = node.admin;
        let http = node.http;
        let mut curl = Command::new("curl");
        curl.args(["-sSfk", "--noproxy", "*", "https://localhost/"]);
        curl.args(["--connect-to", &format!("::{}", node.https)]);
        let first_responses = async {
            while !get_from(admin, "localhost", "/readyz").await.is_ok_and(|it| it.status == 200) {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            anyhow::Ok((get(http, "/").await?, curl.output().await?))
        };
        let (_, (plain, secure)) = tokio::try_join!(node.start(&flags), first_responses)?;
        ensure!(plain.status == 200, "{}", plain.status);
        ensure!(secure.status.success(), "{secure:?}");
        Ok(())
    });
}
