//! Past and present problems, with what notifications were told of them.

use std::path::{Path, PathBuf};

use manage::Incidents;
use parking_lot::Mutex;
use wire::incidents::Incident;

use crate::data::directory;

const NAME: &str = "incidents.json";

pub(crate) struct IncidentsFile {
    data_dir: PathBuf,
    incidents: Mutex<Incidents>,
}

impl IncidentsFile {
    /// A missing or damaged file counts as empty, which may repeat a message.
    pub(crate) fn open(data_dir: &Path) -> IncidentsFile {
        let stored = std::fs::read(data_dir.join(NAME)).unwrap_or_default();
        let mut incidents = Incidents::default();
        incidents.merge(serde_json::from_slice(&stored).unwrap_or_default());
        IncidentsFile { data_dir: data_dir.into(), incidents: Mutex::new(incidents) }
    }

    /// Adds `more`, and returns all. Blocks.
    pub(crate) fn merge(&self, more: Vec<Incident>) -> Vec<Incident> {
        let mut incidents = self.incidents.lock();
        let before = incidents.to_vec();
        incidents.merge(more);
        let all = incidents.to_vec();
        if all != before
            && let Err(error) =
                directory::write(&self.data_dir, NAME, &serde_json::json!(all).to_string())
        {
            tracing::warn!(%error, "problems are not recorded, so notifications may be repeated after a restart");
        }
        all
    }
}
