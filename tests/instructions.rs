//! The instruction budget of `benches/browser`, for the commonest kinds of requests. The bench
//! builds an optimized program, which takes minutes the first time.

use anyhow::ensure;
use tokio::process::Command;

use crate::clients::with_all;
use crate::cluster::stage;

const BENCH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../benches/browser/instructions");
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
    with_all(&["valgrind", "h2load", "/usr/sbin/haproxy", "/usr/sbin/nginx"], async || {
        let _turn = stage::turn_alone().await?;
        let mut bench = Command::new(BENCH);
        // With either, Cargo overrides the profile, which changes what the compiler inlines.
        bench.env_remove("CARGO_INCREMENTAL").env_remove("CI");
        let output = bench.arg("--check").args(ROWS).output().await?;
        let [out, err] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        ensure!(output.status.success(), "{out}{err}");
        Ok(())
    });
}
