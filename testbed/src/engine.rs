//! The Docker backend: one container for each node, each with its own network namespace, which the
//! link emulator connects.
//!
//! Every start creates a new container. The node's disk is a directory of the host, mounted at the
//! same path, so a node can restart with another clock or program. The container waits for its
//! network before it runs the node.

use std::path::Path;

use anyhow::Context;
use bollard::Docker;
use bollard::models::{ContainerCreateBody, HostConfig};
use bollard::query_parameters::{
    CreateContainerOptionsBuilder, KillContainerOptionsBuilder, ListContainersOptionsBuilder,
    RemoveContainerOptionsBuilder, StartContainerOptions,
};
use model::NodeName;

use crate::scene::Scene;
use crate::tool;

/// The image that nodes run in.
const IMAGE: &str = "shoal-testbed";
/// The script that makes images for real use, included so that the program works without a
/// checkout.
const PACKER: &str = include_str!("../../cluster/packaging/image");
/// The start script: waits until the emulator has connected the container.
const ENTRY: &str = r#"until [ -e "$0/connected" ]; do sleep 0.02; done
exec "$@" >>"$0/../../logs/${0##*/}.txt" 2>&1"#;
/// What the start script needs besides the image's shell. The image has the C library of this
/// machine, so its programs run there.
const SLEEP: &str = "/bin/sleep:/bin/sleep:ro";

/// The Docker engine of this machine.
#[derive(Clone)]
pub(crate) struct Engine {
    docker: Docker,
}

/// How to run a node.
pub(crate) struct Order<'a> {
    pub(crate) name: &'a NodeName,
    pub(crate) program: &'a Path,
    pub(crate) arguments: &'a [String],
    pub(crate) environment: &'a [(String, String)],
}

impl Engine {
    /// Connects to the engine.
    pub(crate) async fn find() -> anyhow::Result<Engine> {
        let docker = Docker::connect_with_defaults()?;
        docker.ping().await.context("no Docker engine answers on this machine")?;
        Ok(Engine { docker })
    }

    /// Makes the image from `program`.
    pub(crate) async fn build(program: &Path) -> anyhow::Result<()> {
        let program = program.display().to_string();
        let make = ["-c", PACKER, "image", IMAGE, &program];
        tool::run("/bin/sh", &make).await.context("the image cannot be made")?;
        // The previous image has lost its name now, and would never be removed.
        let unnamed = ["image", "prune", "--force", "--filter", "label=shoal.image"];
        tool::attempt("docker", &unnamed).await;
        Ok(())
    }

    /// Starts a container that waits for its network. Returns its process id on this machine.
    pub(crate) async fn start(&self, scene: &Scene, order: Order<'_>) -> anyhow::Result<u32> {
        let (cell, home) = (scene.cell(order.name), scene.home(order.name));
        self.remove(&cell).await;
        let state = scene.state.display();
        let program = order.program.display().to_string();
        let inside = match order.program.starts_with(&scene.state) {
            true => vec!["/bin/sh".into(), "-c".into(), ENTRY.into(), home.display().to_string()],
            false => anyhow::bail!("{program} is not below {state}: containers do not see it"),
        };
        let command = inside.into_iter().chain([program]).chain(order.arguments.iter().cloned());
        let environment = order.environment.iter().map(|(name, value)| format!("{name}={value}"));
        let mut binds = vec![format!("{state}:{state}"), SLEEP.to_owned()];
        binds.push(format!("{0}:{0}:rslave", crate::folder::path(&home).display()));
        if let Some(library) = crate::processes::clock_library() {
            binds.push(format!("{library}:{library}:ro"));
        }
        let config = ContainerCreateBody {
            image: Some(IMAGE.into()),
            // The owner of the state directory.
            user: Some("0:0".into()),
            hostname: Some(order.name.to_string()),
            entrypoint: Some(command.collect()),
            env: Some(environment.collect()),
            labels: Some([("shoal.testbed".to_owned(), scene.label())].into()),
            host_config: Some(HostConfig {
                network_mode: Some("none".into()),
                binds: Some(binds),
                init: Some(false),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        let options = CreateContainerOptionsBuilder::default().name(&cell).build();
        self.docker.create_container(Some(options), config).await?;
        self.docker.start_container(&cell, None::<StartContainerOptions>).await?;
        let seen = self.docker.inspect_container(&cell, None).await?;
        let id = seen.state.and_then(|state| state.pid).unwrap_or(0);
        u32::try_from(id).ok().filter(|id| *id > 0).with_context(|| format!("{cell} has ended"))
    }

    pub(crate) async fn signal(&self, cell: &str, signal: &str) -> anyhow::Result<()> {
        let options = KillContainerOptionsBuilder::default().signal(signal).build();
        Ok(self.docker.kill_container(cell, Some(options)).await?)
    }

    pub(crate) async fn pause(&self, cell: &str) -> anyhow::Result<()> {
        Ok(self.docker.pause_container(cell).await?)
    }

    pub(crate) async fn unpause(&self, cell: &str) -> anyhow::Result<()> {
        Ok(self.docker.unpause_container(cell).await?)
    }

    /// Removes a container, if it exists.
    pub(crate) async fn remove(&self, cell: &str) {
        let options = RemoveContainerOptionsBuilder::default().force(true).v(true).build();
        drop(self.docker.remove_container(cell, Some(options)).await);
    }

    /// Removes all containers of one testbed.
    pub(crate) async fn sweep(&self, tag: &str) -> anyhow::Result<()> {
        let filters = [("label".to_owned(), vec![format!("shoal.testbed={tag}")])].into();
        let filters: std::collections::HashMap<String, Vec<String>> = filters;
        let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
        for container in self.docker.list_containers(Some(options)).await? {
            if let Some(id) = container.id {
                self.remove(&id).await;
            }
        }
        Ok(())
    }
}
