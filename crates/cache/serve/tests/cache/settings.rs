//! Copies and requests from before a change of the site's settings (R34).

use control::{Batch, Change, Command};
use lab::{Gate, Lab, Reply};
use model::origin::OriginPath;
use model::{CacheBehavior, Distribution};
use ports::OriginError;

const WINDOWS: &str = "cache-control:max-age=600, stale-while-revalidate=600, stale-if-error=600";

/// Logs a change with its purges, as the leader does.
fn change(lab: &Lab, edit: impl FnOnce(&mut Distribution)) {
    let old = lab.world("e1").ledger.state().distributions().next().unwrap().clone();
    let mut new = Distribution::clone(&old);
    edit(&mut new);
    let purges = new.purges_after(&old);
    lab.log(Command::Apply(Batch { purges, ..vec![Change::put(new)].into() }));
    lab.catch_up_all();
}

/// One like the default behavior of `site`.
fn behavior(site: &Distribution, pattern: &str) -> CacheBehavior {
    let path_pattern = Some(serde_json::from_value(pattern.into()).unwrap());
    CacheBehavior { path_pattern, ..site.default_cache_behavior.clone() }
}

fn move_origin(site: &mut Distribution) {
    site.origins[0].origin_path = Some(OriginPath::parse("/new").unwrap());
}

#[test]
fn old_origins_page_is_only_served_while_the_new_origin_fails() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(WINDOWS, "old"));
    lab.get("e1", "/a").body();
    change(&lab, move_origin);
    lab.origin.on("/new/a", Reply::failure(OriginError::Unreachable("down".into())));
    assert_eq!(lab.get("e1", "/a").body(), "old");
    lab.wait(30);
    lab.origin.on("/new/a", Reply::new(WINDOWS, "new"));
    assert_eq!(lab.get("e1", "/a").body(), "new");
}

#[test]
fn only_a_strong_etag_confirms_a_copy_of_the_old_origin() {
    for (validator, expected) in [
        ("etag:\"1\"", "old"),
        ("etag:W/\"1\"", "new"),
        ("last-modified:Sun, 06 Nov 1994 08:00:00 GMT", "new"),
    ] {
        let lab = Lab::three_tiers();
        let lines = format!("{WINDOWS}|{validator}");
        lab.origin.on("/a", Reply::new(&lines, "old"));
        lab.get("e1", "/a").body();
        change(&lab, move_origin);
        lab.origin.by("/new/a", move |seen| Reply::new(&lines, "new").or_not_modified(seen));
        assert_eq!(lab.get("e1", "/a").body(), expected, "{validator}");
        assert_eq!(lab.get("e1", "/a").header("x-cache"), "Hit from shoal");
    }
}

#[test]
fn request_from_before_the_change_leaves_no_copy_by_the_old_settings() {
    let shorten: fn(&mut Distribution) =
        |site| site.default_cache_behavior.cache_policy.max_ttl_seconds = 5;
    for edit in [move_origin, shorten] {
        for lab in [Lab::three_tiers(), Lab::of(&["e1 eu edge,regional,shield"])] {
            let gate = Gate::default();
            lab.origin.on("/a", Reply::new("cache-control:max-age=600", "old").held_at(&gate));
            let early = lab.get("e1", "/a");
            change(&lab, edit);
            lab.origin.on("/a", Reply::new("cache-control:max-age=600", "old"));
            lab.origin.on("/new/a", Reply::new("cache-control:max-age=600", "new"));
            gate.open();
            lab.run();
            assert_eq!(early.answer().0, 200);
            lab.wait(6);
            lab.origin.on("/a", Reply::new("cache-control:max-age=600", "new"));
            assert_eq!(lab.get("e1", "/a").body(), "new");
        }
    }
}

#[test]
fn change_of_the_default_behavior_spares_the_others_until_they_are_removed() {
    let lab = Lab::three_tiers();
    lab.configure(|site| site.cache_behaviors = vec![behavior(site, "/video/*")]);
    let lines = "cache-control:max-age=600|etag:\"1\"";
    lab.origin.otherwise(move |seen| Reply::new(lines, "body").or_not_modified(seen));
    let fetches = || {
        ["/a", "/video/a"].map(|path| {
            let before = lab.origin.count();
            lab.get("e1", path).body();
            lab.origin.count() - before
        })
    };
    let shorten = |site: &mut Distribution| {
        site.default_cache_behavior.cache_policy.max_ttl_seconds -= 1;
    };
    assert_eq!(fetches(), [1, 1]);
    change(&lab, shorten);
    assert_eq!(fetches(), [1, 0]);
    change(&lab, |site| site.cache_behaviors = vec![behavior(site, "/b/*")]);
    assert_eq!(fetches(), [0, 1]);
    change(&lab, shorten);
    assert_eq!(fetches(), [1, 1]);
}

#[test]
fn hard_purge_of_the_default_behavior_covers_the_copies_of_a_removed_one() {
    let lab = Lab::three_tiers();
    lab.configure(|site| {
        site.default_cache_behavior.cache_policy.dangerously_cache_private = true;
        site.cache_behaviors = vec![behavior(site, "/a/*"), behavior(site, "/b/*")];
    });
    let lines = "cache-control:private, max-age=600|etag:\"1\"";
    lab.origin.on("/b/1", Reply::new(lines, "ann's"));
    lab.get("e1", "/b/1").body();
    change(&lab, |site| drop(site.cache_behaviors.pop()));
    change(&lab, |site| site.default_cache_behavior.cache_policy.dangerously_cache_private = false);
    lab.origin.by("/b/1", move |seen| Reply::new(lines, "nobody's").or_not_modified(seen));
    assert_eq!(lab.get("e1", "/b/1").body(), "nobody's");
}
