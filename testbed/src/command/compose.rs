//! `testbed compose`: writes a Compose file for a topology, and the join secret that it mounts.
//!
//! All nodes are on one network and find each other by name, without delays between regions. The
//! admin port is only reachable inside of each container: `docker compose exec NODE shoal status`.

use std::fmt::Write;
use std::fs::{DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::ensure;
use local::Spec;
use model::Tier;
use serde_json::json;
use terminal::output;

use crate::cli::Context;
use crate::topology::Topology;

/// The port of the first edge on this machine.
const FIRST_PORT: usize = 8_081;

/// Write a Compose file for a topology, and its join secret.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Directory for compose.yaml and secrets/.
    out: PathBuf,
    /// File with the nodes; or one-node, three-regions, twenty-nodes.
    #[arg(long, default_value = "three-regions", value_name = "FILE")]
    topology: PathBuf,
}

/// Runs the command.
pub(crate) fn run(context: &Context, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let topology = Topology::load(&arguments.topology)?;
    let secrets = arguments.out.join("secrets");
    ensure!(!secrets.exists(), "{} exists already", secrets.display());
    // Nobody else enters it, so the secret in it can be readable for the user of the containers.
    DirBuilder::new().recursive(true).mode(0o700).create(&secrets)?;
    let ([high, low], secret): ([u128; 2], _) = (rand::random(), secrets.join("join"));
    std::fs::write(&secret, format!("{high:032x}{low:032x}\n"))?;
    std::fs::set_permissions(secret, Permissions::from_mode(0o644))?;
    std::fs::write(arguments.out.join("compose.yaml"), compose(&topology))?;
    let (place, file) = (arguments.out.display(), arguments.out.join("compose.yaml"));
    match context.json {
        true => output::line(json!({ "compose": file, "secrets": secrets })),
        false => output::line(format!("cd {place} && docker compose up -d")),
    }
    Ok(ExitCode::SUCCESS)
}

/// The Compose file.
fn compose(topology: &Topology) -> String {
    let mut file = format!(
        "# {}: {} nodes, for `docker compose up -d`. `testbed compose` makes this file, and\n\
         # cluster/packaging/image the image. Ask a node: docker compose exec NAME shoal status\n\
         # The nodes get their certificates with a join secret:\n\
         #   mkdir -m 700 secrets; openssl rand -hex 32 > secrets/join; chmod 644 secrets/join\n\
         services:\n",
        topology.name,
        topology.nodes.len()
    );
    let mut port = FIRST_PORT;
    for (index, node) in topology.nodes.iter().enumerate() {
        let mut flags = vec![
            "node".to_owned(),
            format!("--name={}", node.name),
            format!("--region={}", node.region),
            format!("--tiers={}", node.tiers),
            "--join-secret-file=/run/secrets/join".into(),
            "--data-dir=/data".into(),
            "--http=0.0.0.0:8080".into(),
            format!("--memory-mib={}", topology.mesh.memory_mib.unwrap_or(256)),
        ];
        if let Some(distance) = &topology.mesh.raft_distance {
            flags.push(format!("--raft-distance={distance}"));
        }
        if index == 0 {
            flags.push("--bootstrap".into());
        }
        let seeds =
            topology.nodes.iter().filter(|one| one.tiers.may_vote() && one.name != node.name);
        flags.extend(seeds.map(|seed| format!("--seed={}:7400", seed.name)));
        service(&mut file, node, &flags);
        if node.tiers.contains(Tier::Edge) {
            push(&mut file, &format!("    ports: [\"{port}:8080\"]\n"));
            port += 1;
        }
    }
    push(&mut file, "secrets:\n  join: {file: ./secrets/join}\nvolumes:\n");
    for node in &topology.nodes {
        push(&mut file, &format!("  {}:\n", node.name));
    }
    file
}

fn service(file: &mut String, node: &Spec, flags: &[String]) {
    let name = &node.name;
    let mut text = format!("  {name}:\n    image: shoal\n    restart: unless-stopped\n");
    // After SIGTERM, a node finishes running responses for up to thirty seconds.
    push(&mut text, "    stop_grace_period: 40s\n    command:\n");
    for flag in flags {
        push(&mut text, &format!("      - {flag}\n"));
    }
    push(&mut text, "    healthcheck: {test: [CMD, shoal, status], start_period: 60s}\n");
    push(&mut text, &format!("    secrets: [join]\n    volumes: [\"{name}:/data\"]\n"));
    push(file, &text);
}

fn push(file: &mut String, text: &str) {
    file.write_str(text).expect("a string takes all that is written to it");
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn the_example_that_we_ship_is_what_is_made() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster");
        let topology = Path::new(directory).join("three-regions.toml");
        let made = compose(&Topology::load(&topology).unwrap());
        let shipped = std::fs::read_to_string(Path::new(directory).join("compose.yaml"));
        let shipped = shipped.unwrap_or_default();
        assert_eq!(made, shipped, "testbed compose made something else than cluster/compose.yaml");
    }
}
