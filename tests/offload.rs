//! The targets of `benches/offload`. The bench builds an optimized program first.

use anyhow::ensure;
use tokio::process::Command;

use crate::clients::with_all;
use crate::cluster::stage;

const BENCH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../benches/offload/count");

#[test]
fn offload_meets_its_targets() {
    with_all(&["faketime", "/usr/sbin/nginx"], async || {
        let _turn = stage::turn_alone().await?;
        // As for the instruction budget, so that both share one build.
        let output = Command::new(BENCH).env_remove("CARGO_INCREMENTAL").output().await?;
        let [out, err] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        ensure!(output.status.success(), "{out}{err}");
        Ok(())
    });
}
