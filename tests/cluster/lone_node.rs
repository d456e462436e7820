//! What `shoal serve` repairs or bears by itself, since no other node can help.

use std::time::Duration;

use anyhow::{Result, ensure};
use local::Origin;
use local::client::{self, Call};
use machine::Machine;
use tokio::process::Command;
use transport::{Authority, Validity};

use crate::cluster::serve_process::ServeProcess;
use crate::cluster::stage::{DEADLINE, eventually, get, turn};

const DAY: Duration = Duration::from_secs(86_400);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_reissues_a_certificate_that_has_expired_or_is_not_valid_yet() -> Result<()> {
    let _turn = turn().await?;
    let home = tempfile::tempdir()?;
    let origin = Origin::start().await?;
    let mut node = ServeProcess::new(&home.path().join("node"))?;
    let flags = format!("--origin=http://{} {}", origin.address, node.ports());
    node.start(&flags).await?;
    let authority = Authority::load(&node.data.join("authority"))?;
    for from in [Machine.wall() - DAY * 400, Machine.wall() + DAY * 300] {
        node.stop().await?;
        authority.renew(&node.data.join("tls/node-1.pem"), Validity::of_node(from))?;
        node.start(&flags).await?;
        ensure!(get(node.http, "/page").await?.status.is_success());
    }
    let invited = node.run("invite").await?;
    ensure!(invited.err.contains("if node-1 fails"), "{invited:?}");
    node.stop().await
}

/// In a mount namespace: moves the data directory `$0` to a small file system, fills that up, and
/// frees it again once `$0.free` exists. Then it runs its other arguments.
const ON_A_FULL_DISK: &str = r#"mv "$0" "$0.old" && mkdir "$0" &&
    mount -t tmpfs -o size=64m,mode=700 small "$0" && cp -a "$0.old/." "$0" || exit
    cat /dev/zero > "$0/other" 2> /dev/null
    (while kill -0 $$ && ! test -e "$0.free"; do sleep 0.1; done; rm "$0/other") 2> /dev/null &
    exec "$@""#;

fn unshared(arguments: &[&str]) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount"]).args(arguments);
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_starts_on_a_full_disk_and_writes_again_when_there_is_space() -> Result<()> {
    if !unshared(&["true"]).status().await.is_ok_and(|status| status.success()) {
        crate::skip::missing("a working `unshare --mount`");
        return Ok(());
    }
    let _turn = turn().await?;
    let home = tempfile::tempdir()?;
    let origin = Origin::start().await?;
    let mut node = ServeProcess::new(&home.path().join("node"))?;
    let flags = format!("--origin=http://{} {}", origin.address, node.ports());
    node.start(&flags).await?;
    let mut command = unshared(&["sh", "-c", ON_A_FULL_DISK]);
    command.arg(&node.data).args([env!("CARGO_BIN_EXE_shoal"), "serve", "--data-dir"]);
    command.arg(&node.data).args(flags.split(' '));
    node.start_as(command).await?;
    ensure!(get(node.http, "/page").await?.status.is_success());
    let ready = client::send(node.admin, Call::get("localhost", "/readyz"), DEADLINE).await?;
    let text = String::from_utf8_lossy(&ready.body);
    ensure!(ready.status.is_success() && text.contains("is full"), "{text}");

    std::fs::write(node.data.with_extension("free"), "")?;
    eventually("purges work", async || node.run("purge --all").await?.well()).await?;
    node.stop().await
}
