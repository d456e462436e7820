//! `shoal demo`: starts seven real nodes in two regions and an origin on this machine, and shows
//! how the mesh caches, grows, purges and survives dead nodes.
//!
//! With `--check` every step is an assertion. Without it, the mesh runs until Ctrl-C, so that
//! people can try it and look at its console.

mod https;
mod load;
mod stage;
mod story;
mod viewers;

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use futures_util::future::LocalBoxFuture;
use terminal::output::{self, BOLD, DIM, paint};
use terminal::signals;

use crate::{LocalMesh, Origin, Spec};
use stage::Stage;

/// Start seven nodes on this machine, and show them at work.
#[derive(clap::Args)]
pub struct Arguments {
    /// Test every step, then exit; the exit code is 1 if one fails.
    #[arg(long)]
    check: bool,
    /// Send no sample traffic while the mesh stays up.
    #[arg(long, conflicts_with = "check")]
    no_traffic: bool,
    /// Print one JSON object for each step.
    #[arg(long)]
    json: bool,
}

fn cast() -> [Spec; 6] {
    [
        Spec::new("mid-eu-1", "eu", "regional,shield"),
        Spec::new("mid-eu-2", "eu", "regional,shield"),
        Spec::new("mid-us-1", "us", "regional,shield"),
        Spec::new("edge-eu-1", "eu", "edge"),
        Spec::new("edge-eu-2", "eu", "edge"),
        Spec::new("edge-us-1", "us", "edge"),
    ]
}

/// Runs the command.
pub fn run(arguments: Arguments) -> LocalBoxFuture<'static, anyhow::Result<ExitCode>> {
    Box::pin(async move {
        let mut stop = std::pin::pin!(signals::stop_or_hang_up()?);
        let directory = tempfile::Builder::new().prefix("shoal-demo-").tempdir()?;
        let program = std::env::current_exe().context("cannot find this program's own file")?;
        let origin = Origin::start().await?;
        let mut stage = Stage::new(arguments.json);
        let cast = cast();
        let forming = LocalMesh::start(directory.path(), &program, &cast, &story::FLAGS);
        let forming = stage.step("six nodes start and are ready", forming).await;
        let Some(mut mesh) = forming else { return Ok(ExitCode::FAILURE) };
        let told = tokio::select! {
            told = story::tell(&mut stage, &mut mesh, &origin) => told,
            () = &mut stop => return Ok(ExitCode::FAILURE),
        };
        if told.is_none() {
            return Ok(ExitCode::FAILURE);
        }
        if !arguments.check {
            invite(&mesh, &program);
            let edges: Vec<_> = mesh.edges().iter().map(|edge| edge.http).collect();
            let _viewers = (!arguments.no_traffic).then(|| viewers::start(&edges, &origin));
            stop.await;
        }
        Ok(ExitCode::SUCCESS)
    })
}

fn invite(mesh: &LocalMesh, program: &Path) {
    output::line(format!("\n{}", paint(BOLD, "The mesh runs until you press Ctrl-C.")));
    for node in mesh.edges() {
        output::line(format!("  {:<10} http://{}/", node.spec.name, node.http));
    }
    let [Some(edge), Some(any)] = [mesh.edges().first().copied(), mesh.nodes.last()] else {
        return;
    };
    output::line(format!("  {:<10} {}", "console", paint(BOLD, format!("http://{}/", any.admin))));
    let program = program.display();
    output::line("Try this in another terminal:");
    let commands = [
        format!("curl -i http://{}/hello", edge.http),
        format!("{program} purge '/*' --site demo --admin http://{}", any.admin),
        format!("{program} status --watch --admin http://{}", any.admin),
    ];
    for command in commands.into_iter().chain(https::try_it(mesh, edge)) {
        output::line(format!("  {}", paint(BOLD, command)));
    }
    let directory = mesh.directory().display();
    output::line(paint(
        DIM,
        format!("Logs, data directories and certificates: {directory} (deleted at the end)"),
    ));
}
