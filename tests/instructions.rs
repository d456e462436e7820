//! The budgets of `benches/browser`: instructions for the commonest kinds of requests, and counts
//! of copies, allocations, syncs and idle work. The benches build an optimized program, which takes
//! minutes the first time.

use anyhow::ensure;
use tokio::process::Command;

use crate::clients::with_all;
use crate::cluster::stage;

const BENCHES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../benches/browser");
const ROWS: [&str; 12] = [
    "hit",
    "304",
    "private",
    "post",
    "http1",
    "miss",
    "twenty-rules",
    "signed-path",
    "many",
    "new-private",
    "fill",
    "from-disk",
];

#[test]
fn requests_stay_within_their_budget() {
    let programs = ["valgrind", "h2load", "/usr/sbin/haproxy", "/usr/sbin/nginx"];
    let arguments = [["--check"].as_slice(), &ROWS].concat();
    with_all(&programs, async || bench("instructions", &arguments).await);
}

#[test]
fn counts_stay_within_their_limits() {
    let programs = ["valgrind", "h2load", "/usr/sbin/nginx", "strace", "zstd", "cc", "ip"];
    with_all(&programs, async || bench("counts", &[]).await);
}

async fn bench(name: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let _turn = stage::turn_alone().await?;
    let mut command = Command::new(format!("{BENCHES}/{name}"));
    // With either, Cargo overrides the profile, which changes what the compiler inlines.
    command.env_remove("CARGO_INCREMENTAL").env_remove("CI");
    let output = command.args(arguments).output().await?;
    let [out, err] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    ensure!(output.status.success(), "{out}{err}");
    Ok(())
}
