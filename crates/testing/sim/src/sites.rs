//! Many sites, in runs with the profile `sites`: each page is a distribution of its own. One of
//! them purges in bulk all the time. Another has done so once, and has the most purge records.
//!
//! Leaders enforce the lowest quota, so the memory for records is full several times a minute.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use control::PurgeQuota;
use model::{DistributionName, Effect, Invalidation, Scope, Tag};

use crate::dice::Dice;
use crate::operators;
use crate::stage::Stage;

/// The number of sites.
pub(crate) const SITES: usize = 40;
/// The site that purges in bulk.
pub(crate) const BULK: usize = 0;
/// The site with the most records.
pub(crate) const LARGEST: usize = 1;
/// Its records: two thirds of the threshold.
const LARGEST_RECORDS: usize = PurgeQuota::THRESHOLD_MIN / 3 * 2;

/// The distribution of the page with this number.
pub(crate) fn name(site: usize) -> DistributionName {
    format!("site-{site}").parse().expect("a DNS label")
}

/// The quota that leaders enforce.
pub(crate) fn quota() -> PurgeQuota {
    PurgeQuota::new(PurgeQuota::THRESHOLD_MIN).expect("it is in range")
}

/// Purges tags that no page has, until the time `until`.
pub(crate) async fn work(stage: Arc<Stage>, mut dice: Dice, until: Duration) {
    purge(&stage, &mut dice, LARGEST, 0..LARGEST_RECORDS);
    let mut next = 0;
    while stage.setting.now() < until {
        let pause = dice.millis(1..=stage.setting.scenario.pace.changes_ms);
        stage.setting.clock.sleep(pause).await;
        let end = next + dice.within(1..=200);
        purge(&stage, &mut dice, BULK, next..end);
        next = end;
    }
}

fn purge(stage: &Arc<Stage>, dice: &mut Dice, site: usize, tags: Range<usize>) {
    let tag = |number| Scope::Tag(Tag::parse(&format!("bulk-{number}")).expect("a tag"));
    let effect = if dice.chance(80) { Effect::Hard } else { Effect::Soft };
    let purge = Invalidation { distribution: name(site), scopes: tags.map(tag).collect(), effect };
    let node = dice.below(stage.setting.scenario.members.len());
    operators::purge(stage, node, stage.new_id(), purge);
}
