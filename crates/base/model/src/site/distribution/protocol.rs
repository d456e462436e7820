//! The keys that nodes before protocol 5 cannot read. Presets set some of them, so a site may get
//! one although its file has not changed.

use crate::distribution::Distribution;
use crate::purging::WhenFenced;
use crate::rule::Rule;

impl Distribution {
    /// The first such key that it has.
    pub fn key_of_protocol_5(&self) -> Option<&'static str> {
        let has = |key: fn(&Rule) -> bool| self.rules.iter().any(key);
        let keys = [
            ("balance", self.origin_groups.iter().any(|group| group.is_pool())),
            ("via", self.origins.iter().any(|origin| !origin.via.is_empty())),
            ("tunnel://", self.origins.iter().any(|origin| origin.tunnel().is_some())),
            ("versioned_files", self.versioned_files.is_on()),
            ("purge_tags", has(|it| !it.purge_tags.is_empty())),
            ("origin", has(|it| it.origin.is_some())),
            ("jwt", has(|it| it.jwt.as_ref().is_some_and(|jwt| jwt.needs_protocol_5()))),
            ("respond", has(|it| it.respond.is_some())),
            ("bandwidth_limit", has(|it| it.bandwidth_limit.is_some())),
            ("status", has(|it| it.when.needs_response())),
            ("scheme", self.conditions().any(|it| it.scheme.is_some())),
            ("esi_fragment", self.conditions().any(|it| it.esi_fragment.is_some())),
            ("${…}", !self.rules.variables().is_empty()),
            ("when_fenced", self.purging.when_fenced == WhenFenced::StaleIfError),
            ("client_roots", self.client_roots.is_some()),
            ("tags", self.origin_responses.iter().any(|rule| !rule.tags.is_empty())),
            ("esi_continue_on_error", self.behaviors().any(|(_, it)| it.esi_continue_on_error)),
        ];
        keys.into_iter().find(|(_, is_set)| *is_set).map(|(key, _)| key)
    }
}
