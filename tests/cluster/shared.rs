//! Tests that break nothing, and look only at their own site. They share one mesh of seven nodes,
//! which runs for as long as one of them does.

mod collapsing;
mod purges;
pub(super) mod visits;

use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use anyhow::Result;
use local::client::Answer;
use local::{Origin, PanicCheck, Process};
use manage::view::Receipt;
use serde_json::json;
use tokio::sync::Mutex;

use crate::cluster::program::purge_site;
use crate::cluster::stage::{Stage, get_from, long_timeouts, seven};

static STAGE: Mutex<Weak<Stage>> = Mutex::const_new(Weak::new());

/// A site on the shared mesh, with an origin of its own.
struct Site {
    stage: Arc<Stage>,
    origin: Origin,
    name: &'static str,
    /// `NAME.example`
    host: String,
    _panics: Vec<PanicCheck>,
}

impl Site {
    /// Each test needs a `name` of its own.
    async fn create(name: &'static str) -> Result<Site> {
        let stage = shared_stage().await?;
        let _panics = stage.running().map(Process::panic_check).collect::<Result<_>>()?;
        let origin = Origin::start().await?;
        let host = format!("{name}.example");
        let mut document = origin.distribution(name);
        document["aliases"] = json!([host]);
        stage.put_site(name, &document).await?;
        Ok(Site { stage, origin, name, host, _panics })
    }

    async fn get(&self, edge: SocketAddr, target: &str) -> Result<Answer> {
        get_from(edge, &self.host, target).await
    }

    async fn purge(&self, admin: SocketAddr, path: &str, flags: &[&str]) -> Result<Receipt> {
        purge_site(admin, self.name, path, flags).await
    }

    async fn is_served(&self, path: &str, version: u64) -> Result<()> {
        self.stage.is_served_for(&self.host, path, version).await
    }
}

impl Drop for Site {
    /// The harness shows the logs only if the test fails.
    fn drop(&mut self) {
        self.stage.print_logs();
    }
}

async fn shared_stage() -> Result<Arc<Stage>> {
    let mut shared = STAGE.lock().await;
    if let Some(stage) = shared.upgrade() {
        return Ok(stage);
    }
    let stage = Arc::new(Stage::set(&long_timeouts(seven()), 3).await?);
    *shared = Arc::downgrade(&stage);
    Ok(stage)
}
