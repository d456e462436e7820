//! The keys that nodes before protocol 5 cannot read. Presets set some of them, so a site may get
//! one although its file has not changed.

use crate::distribution::Distribution;

impl Distribution {
    /// The first such key that it has.
    pub fn key_of_protocol_5(&self) -> Option<&'static str> {
        let keys = [
            ("purge_tags", self.rules.iter().any(|rule| !rule.purge_tags.is_empty())),
            ("tags", self.origin_responses.iter().any(|rule| !rule.tags.is_empty())),
            ("esi_continue_on_error", self.behaviors().any(|(_, it)| it.esi_continue_on_error)),
        ];
        keys.into_iter().find(|(_, is_set)| *is_set).map(|(key, _)| key)
    }
}
