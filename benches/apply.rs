//! What one more `shoal apply` costs in a mesh with 100 distributions, and in one with 10,000.
//!
//! Budget: the ratio is at most 1.2, for the command and for the admin API alone. Both meshes
//! run at once and take turns, so the load of the machine affects them alike.
//!
//! `cargo bench -p shoal --bench apply`; it takes some seconds.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use http::Method;
use local::client::{self, Call};
use local::{LocalMesh, Spec};
use model::Distribution;
use model::limits::DISTRIBUTIONS_MAX;
use terminal::output::line;
use tokio::process::Command;
use tokio::time::Instant;

const PROGRAM: &str = env!("CARGO_BIN_EXE_shoal");
const DEADLINE: Duration = Duration::from_secs(30);
const SIZES: [usize; 2] = [100, DISTRIBUTIONS_MAX];
/// Distributions in one file while a mesh is filled.
const BATCH: usize = 500;
/// Measurements of each kind in each mesh.
const ROUNDS: u16 = 101;

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> Result<()> {
    let directories = [tempfile::tempdir()?, tempfile::tempdir()?];
    let mut meshes = Vec::new();
    for (directory, size) in directories.iter().zip(SIZES) {
        let specs = [Spec::new("node", "eu", "edge,regional,shield")];
        let mesh = LocalMesh::start(directory.path(), Path::new(PROGRAM), &specs, &[]).await?;
        for from in (0..size).step_by(BATCH) {
            apply(&mesh, from..size.min(from + BATCH), 1).await?;
        }
        meshes.push(mesh);
    }
    let [mut commands, mut requests] = [(); 2].map(|()| [Vec::new(), Vec::new()]);
    for port in 2..2 + ROUNDS {
        for (at, mesh) in meshes.iter().enumerate() {
            commands[at].push(apply(mesh, 0..1, port).await?);
            requests[at].push(put(mesh.nodes[0].admin, port).await?);
        }
    }
    for (what, times) in [("shoal apply", commands), ("PUT /v1/distributions/NAME", requests)] {
        let ([few, many], [small, large]) = (times.map(median_ms), SIZES);
        let ratio = many / few;
        line(format!(
            "{what}: p50 {few:.2} ms with {small} distributions, {many:.2} ms with {large}, \
             ratio {ratio:.2}"
        ));
    }
    Ok(())
}

/// Applies a file with these sites, whose origins have `port` and get no requests.
async fn apply(mesh: &LocalMesh, sites: Range<usize>, port: u16) -> Result<Duration> {
    let table = |site| {
        format!(
            "[[distribution]]\nname = \"site{site}\"\naliases = [\"site{site}.example\"]\n\
             origin = \"http://127.0.0.1:{port}\"\n"
        )
    };
    let file = mesh.directory().join("site.toml");
    std::fs::write(&file, sites.map(table).collect::<String>())?;
    let mut command = Command::new(PROGRAM);
    command.arg(format!("--admin=http://{}", mesh.nodes[0].admin)).args(["apply", "-f"]).arg(file);
    let began = Instant::now();
    let output = command.output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(began.elapsed())
}

/// Replaces one distribution through the admin API.
async fn put(admin: SocketAddr, port: u16) -> Result<Duration> {
    let site = Distribution::of_origin("site1".parse()?, &format!("http://127.0.0.1:{port}"))?;
    let (body, headers) = (serde_json::to_vec(&site)?, &[("content-type", "application/json")]);
    let call = Call::get("localhost", "/v1/distributions/site1");
    let call = Call { method: Method::PUT, headers, body: body.into(), ..call };
    let began = Instant::now();
    let answer = client::send(admin, call, DEADLINE).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(began.elapsed())
}

fn median_ms(mut times: Vec<Duration>) -> f64 {
    times.sort();
    times[times.len() / 2].as_secs_f64() * 1e3
}
