//! The pools of a site, and their short forms.

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::{self, ORIGIN_ID, OriginGroup};

impl Distribution {
    /// The pool that `behavior` targets, if it targets one.
    #[inline]
    pub fn pool_of(&self, behavior: &CacheBehavior) -> Option<&OriginGroup> {
        self.group_of(behavior).filter(|group| group.is_pool())
    }

    /// Whether `behavior` targets a pool that prefers its nearest members.
    #[inline]
    pub fn prefers_nearest(&self, behavior: &CacheBehavior) -> bool {
        self.prefer == Some(origin::Prefer::Nearest) && self.pool_of(behavior).is_some()
    }

    /// The site with a pool for `origin = [...]`, and with the members of each pool.
    pub(super) fn with_pools_listed(mut self) -> Distribution {
        let is_list = !self.origins.is_empty()
            && self.default_cache_behavior.target_origin_id == ORIGIN_ID
            && self.origin_ids().all(|id| id != ORIGIN_ID)
            && self.origins.iter().all(|origin| origin.id == origin.route());
        if is_list {
            self.origin_groups.push(OriginGroup::pool(origin::origin_id()));
        }
        for group in &mut self.origin_groups {
            if group.is_pool() && group.members.is_empty() {
                group.members = self.origins.iter().map(|origin| origin.id.clone()).collect();
            }
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::origin::Balance;

    fn read(mut keys: Value) -> Result<Distribution, String> {
        keys["name"] = json!("app");
        let site: Distribution = serde_json::from_value(keys).map_err(|it| it.to_string())?;
        site.check_new().map_err(|misfit| misfit.to_string())?;
        Ok(site)
    }

    #[test]
    fn list_of_urls_is_a_pool_that_survives_being_stored() {
        let urls = ["10.0.0.5:3000 weight=3 check=/up", "3000 via=a drain", "tunnel://home backup"];
        let site = read(json!({ "origin": urls })).unwrap();
        let pool = site.pool_of(&site.default_cache_behavior).unwrap();
        assert_eq!(pool.members, ["10.0.0.5:3000", "127.0.0.1:3000@a", "tunnel://home"]);
        assert_eq!(pool.balance, Some(Balance::LeastRequests));
        let [first, second, third] = &site.origins[..] else { panic!("{site:?}") };
        assert!(first.weight == Some(3) && first.health_check.is_some());
        assert!(second.drain && second.is_relayed() && second.is_loopback());
        assert!(third.backup && third.tunnel() == Some("home"));
        assert_eq!(read(serde_json::to_value(&site).unwrap()), Ok(site));
    }

    #[test]
    fn pool_has_all_origins_unless_it_lists_some() {
        let groups = json!([{ "id": "origin", "balance": "cookie" }]);
        let site = read(json!({ "origin": ["a:1", "b:1"], "origin_groups": groups })).unwrap();
        assert_eq!(site.origin_groups.len(), 1);
        assert_eq!(site.origin_groups[0].members, ["a:1", "b:1"]);
    }

    #[test]
    fn pool_has_up_to_64_members() {
        let urls = |count| Vec::from_iter((1..=count).map(|port| format!("app:{port}")));
        read(json!({ "origin": urls(64) })).unwrap();
        assert!(read(json!({ "origin": urls(65) })).unwrap_err().contains("1 to 64"));
    }

    #[test]
    fn mistakes_are_refused() {
        let pair = |keys: Value| json!({ "origin": ["a:1", "b:1"], "origin_groups": [keys] });
        for (keys, expected) in [
            (json!({ "origin": ["a:1", "a:1"] }), "used twice"),
            (json!({ "origin": ["a:1 wieght=2"] }), "weight=N"),
            (json!({ "origin": ["a:1 weight=0"] }), "1 to 1000"),
            (json!({ "origin": ["a:1 drain", "b:1 drain"] }), "all are drained"),
            (json!({ "origin": "a:1 backup" }), "only for a member of a pool"),
            (json!({ "origin": "tunnel://home:3000" }), "without a port"),
            (json!({ "origin": "tunnel://home via=a" }), "connector"),
            (pair(json!({ "id": "origin", "members": ["a:1"] })), "expected two origins"),
            (
                pair(json!({ "id": "origin", "balance": "cookie", "always_try_primary": true })),
                "no primary",
            ),
        ] {
            let error = read(keys.clone()).unwrap_err();
            assert!(error.contains(expected), "{keys}: {error}");
        }
    }
}
