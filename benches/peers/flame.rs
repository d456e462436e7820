//! Flame graphs: one more round, which `perf` watches. The script `draw` does the rest.

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::sleep;

use crate::servers::{Server, Stage};
use crate::{programs, viewers};

/// Writes `target/peers/NAME.svg`.
pub(crate) async fn draw(stage: &Stage, server: &Server) -> Result<()> {
    let first = viewers::prepare(stage, server).await?;
    let ids: Vec<String> = server.ids().iter().map(u32::to_string).collect();
    let samples = stage.directory.path().join("perf.data");
    let mut perf = Command::new("perf");
    perf.args(["record", "-qN", "-F1999", "--call-graph=dwarf,32768", "-m64M"]);
    perf.args(["-p", &ids.join(",")]).arg("-o").arg(&samples).stdin(Stdio::null());
    let mut perf = perf.spawn().context("flame graphs need perf; Debian has it in linux-perf")?;
    // Until it has attached itself.
    sleep(Duration::from_millis(500)).await;
    let asked = viewers::ask(stage, server, first).await;
    kill_process(Pid::from_child(&perf), Signal::INT)?;
    perf.wait()?;
    asked?;
    let mut draw = programs::script("draw");
    draw.arg(samples).args([stage.work.name, stage.work.what]);
    ensure!(draw.status()?.success(), "the flame graph cannot be drawn");
    Ok(())
}
