//! The cache's memory under a cgroup limit. The node runs in a mount namespace of its own, where
//! plain files stand in for the kernel's, so no cgroup of this machine is touched.

use anyhow::{Result, ensure};
use local::Origin;
use manage::view::Caches;
use tokio::process::Command;

use crate::cluster::serve_process::ServeProcess;
use crate::cluster::stage::{PATIENCE, turn};

/// Sets 100 MiB at the top of version 2's hierarchy and of version 1's, then runs its arguments.
const LIMITED: &str = "mount -t tmpfs none /sys/fs/cgroup && (cd /sys/fs/cgroup && mkdir memory && \
    echo 104857600 | tee memory.max > memory/memory.limit_in_bytes) && exec \"$@\"";

fn limited(program: &str) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", LIMITED, "sh", program]);
    command.kill_on_drop(true);
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn default_budget_fits_the_limit_and_a_larger_one_is_refused() -> Result<()> {
    if !limited("true").status().await.is_ok_and(|status| status.success()) {
        crate::skip::missing("a working `unshare --mount`");
        return Ok(());
    }
    let (_turn, home, origin) = (turn().await?, tempfile::tempdir()?, Origin::start().await?);
    let mut node = ServeProcess::new(&home.path().join("node"))?;
    let flags = format!("--origin=http://{} {}", origin.address, node.ports());
    let serve = || {
        let mut command = limited(env!("CARGO_BIN_EXE_shoal"));
        command.arg("serve").arg("--data-dir").arg(&node.data).args(flags.split(' '));
        command
    };
    let (mut too_large, default) = (serve(), serve());
    let refused =
        tokio::time::timeout(PATIENCE, too_large.arg("--memory-mib=101").output()).await??;
    let error = String::from_utf8_lossy(&refused.stderr);
    ensure!(refused.status.code() == Some(1), "{refused:?}");
    ensure!(error.contains("101 given") && error.contains("is 100 MiB"), "{error}");

    node.start_as(default).await?;
    let caches: Caches = serde_json::from_str(&node.run("cache stat --json").await?.well()?)?;
    ensure!((25 << 20..=50 << 20).contains(&caches.nodes[0].bytes_max), "{caches:?}");
    node.stop().await
}
