//! An operator at a shell: a working directory, one node to talk to, and perhaps a token.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::cluster::program::{Said, shoal_with};
use crate::cluster::stage::{Stage, name};

/// A debug build needs minutes for 10,000 distributions.
const DEADLINE: Duration = Duration::from_secs(400);

#[derive(Clone)]
pub(crate) struct Operator {
    pub(crate) admin: SocketAddr,
    pub(crate) directory: PathBuf,
    pub(crate) variables: Vec<(&'static str, String)>,
}

impl Operator {
    /// One who uses the loopback port of `node`.
    pub(crate) fn at(stage: &Stage, node: &str) -> Operator {
        let (admin, directory) = (stage.mesh.node(&name(node)).admin, stage.directory().into());
        Operator { admin, directory, variables: Vec::new() }
    }

    pub(crate) fn with_token(&self, token: &str) -> Operator {
        Operator { variables: vec![("SHOAL_ADMIN_TOKEN", token.to_owned())], ..self.clone() }
    }

    /// Runs `shoal` with `words`, which are split at spaces.
    pub(crate) async fn run(&self, words: &str) -> Result<Said> {
        shoal_with(&Vec::from_iter(words.split(' ')), DEADLINE, |command| {
            command.current_dir(&self.directory).envs(self.variables.clone());
            command.env("SHOAL_ADMIN", format!("http://{}", self.admin));
        })
        .await
    }

    /// The output of a command that must succeed.
    pub(crate) async fn ok(&self, words: &str) -> Result<String> {
        self.run(words).await?.well().with_context(|| format!("shoal {words}"))
    }

    pub(crate) async fn json(&self, words: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.ok(&format!("{words} --json")).await?)?)
    }

    /// Creates a token, and returns its secret.
    pub(crate) async fn token(&self, words: &str) -> Result<String> {
        Ok(self.ok(&format!("token create {words}")).await?.trim().to_owned())
    }

    pub(crate) fn write(&self, file: &str, content: impl AsRef<[u8]>) -> Result<()> {
        let path = self.directory.join(file);
        std::fs::create_dir_all(path.parent().context("no directory")?)?;
        Ok(std::fs::write(path, content)?)
    }
}

/// The table of the distribution `name` for `NAME.example`, with `more` keys for its origin.
pub(crate) fn site(stage: &Stage, name: &str, more: &str) -> String {
    let (ip, port) = (stage.origin.address.ip(), stage.origin.address.port());
    format!(
        "[[distribution]]\nname = '{name}'\naliases = ['{name}.example']\n\
         [[distribution.origins]]\ndomain_name = '{ip}'\nhttp_port = {port}\n{more}\n"
    )
}

/// The body that the first edge has for `path` of the distribution `name`.
pub(crate) async fn page(stage: &Stage, name: &str, path: &str) -> Result<String> {
    let (edge, host) = (stage.doors()[0], format!("{name}.example"));
    let answer = local::client::send(edge, local::client::Call::get(&host, path), DEADLINE).await?;
    Ok(String::from_utf8_lossy(&answer.body).into_owned())
}
