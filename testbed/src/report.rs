//! The report: one self-contained HTML page, and the same tables as Markdown.
//!
//! Both are generated from measurements and chaos results that are stored as JSON next to them, so
//! they can be generated again without new measurements.

mod links;
mod launch;
mod markdown;
mod page;
mod plot;
mod table;

use std::path::Path;

use anyhow::Context;

use crate::chaos::Outcome;
use crate::measure::Measurements;
use crate::measure::links::LinkResults;

pub(crate) use launch::text as launch_text;

/// The data of a report.
pub(crate) struct Findings {
    /// The measurements of each mesh.
    pub(crate) meshes: Vec<Measurements>,
    pub(crate) links: Vec<LinkResults>,
    pub(crate) launches: Vec<crate::launch::Outcome>,
    pub(crate) chaos: Vec<Outcome>,
}

/// Reads the data in `out`, and writes both forms.
pub(crate) fn write(out: &Path) -> anyhow::Result<()> {
    let findings = Findings::read(out)?;
    std::fs::write(out.join("index.html"), page::page(&findings))?;
    std::fs::write(out.join("report.md"), markdown::page(&findings))?;
    Ok(())
}

impl Findings {
    fn read(out: &Path) -> anyhow::Result<Findings> {
        let (mut meshes, mut chaos): (Vec<Measurements>, Vec<Outcome>) = (vec![], vec![]);
        let (mut links, mut launches) = (Vec::new(), Vec::new());
        let listed = std::fs::read_dir(out).with_context(|| out.display().to_string())?;
        let mut files: Vec<_> = listed.flatten().map(|entry| entry.path()).collect();
        files.sort();
        for file in files {
            let name = file.file_name().and_then(|name| name.to_str()).unwrap_or("");
            let text = || std::fs::read_to_string(&file);
            let place = || file.display().to_string();
            if name.starts_with("measured-") && name.ends_with(".json") {
                meshes.push(serde_json::from_str(&text()?).with_context(place)?);
            } else if name.starts_with("links-") && name.ends_with(".json") {
                links.push(serde_json::from_str(&text()?).with_context(place)?);
            } else if name.starts_with("launch-") && name.ends_with(".json") {
                launches.push(serde_json::from_str(&text()?).with_context(place)?);
            } else if name.starts_with("chaos-") && name.ends_with(".json") {
                chaos.push(serde_json::from_str(&text()?).with_context(place)?);
            }
        }
        meshes.sort_by_key(|mesh| mesh.nodes);
        Ok(Findings { meshes, links, launches, chaos })
    }
}
