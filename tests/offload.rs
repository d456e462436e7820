//! The targets of `benches/offload` and `benches/outages`. `count` builds an optimized program first.

use anyhow::ensure;
use tokio::process::Command;

use crate::clients::with_all;
use crate::cluster::stage;

const BENCHES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../benches");

#[test]
fn offload_meets_its_targets() {
    with_all(&["faketime", "/usr/sbin/nginx"], async || bench("offload/count", &[]).await);
}

#[test]
fn changes_of_the_mesh_spare_the_origin() {
    let program = ["--program", env!("CARGO_BIN_EXE_shoal")];
    with_all(&["/usr/sbin/nginx"], async || bench("offload/changes", &program).await);
}

#[test]
fn outages_fail_no_more_requests_than_behind_haproxy() {
    let program = ["--program", env!("CARGO_BIN_EXE_shoal")];
    with_all(&["/usr/sbin/haproxy", "gunicorn"], async || bench("outages/events", &program).await);
}

/// With the optimized build: eight unoptimized nodes use up two cores, and then report their load late.
#[test]
fn outages_do_not_follow_from_a_refill() {
    with_all(&["python3"], async || bench("outages/refill", &[]).await);
}

/// Runs this program of `benches` alone, and fails with its output.
pub(crate) async fn bench(name: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let _turn = stage::turn_alone().await?;
    let mut command = Command::new(format!("{BENCHES}/{name}"));
    // With either, Cargo overrides the profile, which changes what the compiler inlines.
    command.env_remove("CARGO_INCREMENTAL").env_remove("CI");
    let output = command.args(arguments).output().await?;
    let [out, err] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    ensure!(output.status.success(), "{out}{err}");
    Ok(())
}
