//! `testbed up`: starts a mesh in the background, and shows the progress until it is ready.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use serde_json::json;
use terminal::output::{self, BOLD, DIM, paint};
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use crate::cli::Context;
use crate::daemon::{self, Orders};
use crate::scene::{Backend, Scene};
use crate::topology::Topology;

/// The timeout for a mesh to become ready.
const STANDS: Duration = Duration::from_secs(300);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Start a mesh in the background.
#[derive(clap::Args, Clone)]
pub(crate) struct Setting {
    /// File with nodes, regions and links; or one-node, two-regions, three-regions,
    /// three-continents, twenty-nodes.
    #[arg(long, default_value = "three-regions", value_name = "FILE")]
    pub(crate) topology: PathBuf,
    /// How the nodes run.
    #[arg(long, value_enum, default_value = "process")]
    pub(crate) backend: Backend,
    /// Program of the nodes, if it is not from this build.
    #[arg(long, value_name = "FILE")]
    pub(crate) program: Option<PathBuf>,
}

/// Runs the command.
pub(crate) async fn run(context: &Context, arguments: &Setting) -> anyhow::Result<ExitCode> {
    let began = Instant::now();
    let scene = raise(&context.state, arguments).await?;
    if context.json {
        output::line(serde_json::to_string(&scene)?);
        return Ok(ExitCode::SUCCESS);
    }
    let took = began.elapsed().as_secs_f64();
    let (nodes, name) = (scene.nodes.len(), &scene.topology);
    output::line(paint(BOLD, format!("{name}: {nodes} nodes are ready after {took:.1} s")));
    let Some(edge) = scene.edges().next() else { return Ok(ExitCode::SUCCESS) };
    let host = daemon::HOSTS[0];
    for line in [
        format!("curl -i -H 'Host: {host}' http://{}/hello", edge.http),
        "testbed status".into(),
        "testbed fault kill leader --for 20s".into(),
        "testbed down".into(),
    ] {
        output::line(format!("  {}", paint(DIM, line)));
    }
    Ok(ExitCode::SUCCESS)
}

/// Starts a daemon for a new mesh in `state`, and waits until the mesh is ready.
pub(crate) async fn raise(state: &Path, arguments: &Setting) -> anyhow::Result<Scene> {
    if let Ok(scene) = Scene::load(state) {
        let daemon = scene.daemon;
        let place = state.display();
        bail!(
            "a mesh is already running in {place} (process {daemon}): stop it with `testbed down`"
        );
    }
    let topology = Topology::load(&arguments.topology)?.file;
    std::fs::create_dir_all(state.join("bin"))?;
    let ours = std::env::current_exe()?;
    let program = state.join("bin").join("shoal");
    drop(std::fs::remove_file(&program));
    std::fs::copy(arguments.program.as_deref().unwrap_or(&ours), &program)?;
    let log = File::create(state.join("daemon.txt"))?;
    drop(std::fs::remove_file(state.join("progress")));
    let mut command = Command::new(&ours);
    command.arg("keep").arg("--state").arg(state).arg("--topology").arg(&topology);
    command.arg("--program").arg(&program).arg(format!("--backend={}", arguments.backend));
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    // Ctrl-C on the terminal must end the command, but not the mesh.
    command.process_group(0);
    let mut daemon = command.spawn().context("the daemon cannot be started")?;
    let began = Instant::now();
    let mut said = String::new();
    loop {
        let text = std::fs::read_to_string(state.join("progress")).unwrap_or_default();
        if text != said && output::has_audience() {
            output::progress(&text);
        }
        if text == "ready" {
            break;
        }
        let ended = daemon.try_wait()?;
        if let Some(why) = text.strip_prefix("error: ") {
            clear();
            drop(std::fs::remove_dir_all(state));
            bail!("{why}");
        }
        ensure!(
            ended.is_none(),
            "the daemon has ended: see {}",
            state.join("daemon.txt").display()
        );
        ensure!(
            began.elapsed() < STANDS,
            "the mesh is not ready after {} s: {text}",
            STANDS.as_secs()
        );
        said = text;
        sleep(LOOK_EVERY).await;
    }
    clear();
    Scene::load(state)
}

fn clear() {
    if output::has_audience() {
        output::clear_progress();
    }
}

/// Runs the daemon of a mesh until it is told to end.
pub(crate) async fn keep(context: &Context, arguments: &Setting) -> anyhow::Result<ExitCode> {
    let program = arguments.program.as_deref().context("--program")?;
    let orders = Orders {
        topology: &arguments.topology,
        backend: arguments.backend,
        program,
        state: &context.state,
    };
    daemon::run(orders).await?;
    output::line(json!({ "ended": true }));
    Ok(ExitCode::SUCCESS)
}
