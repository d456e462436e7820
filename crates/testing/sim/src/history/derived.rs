//! What became of the derived objects of the site with versioned files.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::Tags;
use ports::Entry;

use super::Sighting;

#[derive(Default)]
pub(crate) struct DerivedRecords {
    /// The compressed bodies that nodes with a lease have sent.
    pub(crate) compressed_pages: Vec<Sighting>,
    /// The tags with which each file was first stored, by its path.
    pub(crate) tags: BTreeMap<String, Tags>,
    /// When and on which node each one was stored.
    pub(crate) stored: Vec<(Duration, usize, Arc<Entry>)>,
}
