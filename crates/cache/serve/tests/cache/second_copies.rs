//! A versioned file survives the death of any one node, and what ends its keeping ends it for all.

use control::Command;
use lab::{Ask, Lab, Reply};
use model::{Tier, VersionedFiles};

use crate::previous_owners::{self, OWNERS, hand_over};

const SCRIPT: &str = "/app.0a1b2c3d.js";
const MINUTE: &str = "cache-control:max-age=60|content-type:text/javascript|etag:\"1\"";
const DAY: u64 = 24 * 60 * 60;

/// The script was requested once, and then the origin has lost it.
fn deployed(lab: Lab, headers: &str) -> Lab {
    lab.configure(|shop| shop.versioned_files = VersionedFiles::Hashed(true));
    lab.origin.on(SCRIPT, Reply::new(headers, "old"));
    assert_eq!(status(&lab), 200);
    answer_with(&lab, 404);
    lab
}

fn lab() -> (Lab, [String; 3]) {
    let lab = deployed(previous_owners::lab(), MINUTE);
    let owners = [0, 1, 2].map(|nth| lab.owner(Tier::Shield, SCRIPT, nth));
    (lab, owners)
}

fn answer_with(lab: &Lab, status: u16) {
    lab.origin.on(SCRIPT, Reply::status(status, "cache-control:max-age=5", "none"));
    lab.wait(61);
}

fn status(lab: &Lab) -> u16 {
    lab.store("e1").wipe();
    lab.get("e1", SCRIPT).status()
}

fn has(lab: &Lab, node: &str) -> bool {
    lab.stored_as_of(node, SCRIPT).is_some()
}

#[test]
fn file_survives_any_one_node_also_with_variants_and_far_apart() {
    for headers in [MINUTE.to_owned(), format!("{MINUTE}|vary:accept-language")] {
        for dead in OWNERS {
            let far = Lab::of(&["e1 eu edge", "n1 eu shield", "n2 us shield", "n3 ap regional"]);
            for lab in [previous_owners::lab(), far] {
                let lab = deployed(lab, &headers);
                lab.store(dead).wipe();
                assert_eq!(status(&lab), 200, "{dead} is empty: {headers}");
                lab.bury(dead);
                assert_eq!(status(&lab), 200, "{dead} is dead: {headers}");
            }
        }
    }
}

#[test]
fn both_copies_end_at_the_same_sunset() {
    let (lab, [first, ..]) = lab();
    assert_eq!(status(&lab), 200);
    lab.wait(6 * DAY);
    lab.bury(&first);
    assert_eq!(status(&lab), 200);
    lab.wait(DAY + 1);
    assert_eq!(status(&lab), 404);
}

#[test]
fn gone_ends_the_copy_of_a_node_that_is_down_or_that_alone_has_one() {
    for is_down in [true, false] {
        let (lab, [first, second, _]) = lab();
        if is_down {
            lab.bury(&second)
        } else {
            lab.store(&first).wipe()
        }
        answer_with(&lab, 410);
        assert_eq!(status(&lab), 410);
        lab.commit_changes(&first);
        lab.catch_up_all();
        lab.revive(&second);
        lab.bury(&first);
        answer_with(&lab, 404);
        assert_eq!(status(&lab), 404);
    }
}

#[test]
fn soft_purge_ends_both_copies() {
    let (lab, [first, ..]) = lab();
    lab.soften(SCRIPT);
    lab.store(&first).wipe();
    assert_eq!(status(&lab), 404);
}

#[test]
fn second_copy_is_restored_after_a_death_but_not_during_a_short_restart() {
    let (lab, [first, second, third]) = lab();
    for member in lab.world("e1").members.mesh().view.members().iter().skip(1) {
        lab.log(Command::Join { member: member.clone(), replaces: None });
        lab.log(Command::Start {
            node: member.name.clone(),
            instance: member.instance,
            incarnation: 1,
        });
    }
    lab.catch_up_all();
    lab.spawn(serve::upkeep(lab.world(&second).clone()));
    let pass = |seconds| {
        for _ in 0..seconds {
            lab.wait(1);
            lab.run();
        }
    };
    pass(5);
    lab.bury(&first);
    lab.store(&first).wipe();
    pass(30);
    lab.revive(&first);
    pass(3);
    assert!(has(&lab, &first) && !has(&lab, &third));
    lab.bury(&first);
    pass(62);
    assert!(has(&lab, &third));
}

#[test]
fn retirement_leaves_two_copies_or_fails() {
    let (lab, [first, second, third]) = lab();
    lab.drain(&first);
    assert_eq!(hand_over(&lab, &first, u64::MAX).iter().map(|it| it.failed).sum::<u64>(), 0);
    assert!(has(&lab, &second) && has(&lab, &third));
    lab.bury(&second);
    lab.bury(&third);
    assert_eq!(hand_over(&lab, &first, u64::MAX).iter().map(|it| it.failed).sum::<u64>(), 1);
}

#[test]
fn second_copy_is_good_again_once_the_origin_has_confirmed_the_first() {
    let (lab, [first, ..]) = lab();
    lab.soften(SCRIPT);
    lab.origin.by(SCRIPT, |seen| Reply::new(MINUTE, "old").or_not_modified(seen));
    assert_eq!(status(&lab), 200);
    answer_with(&lab, 404);
    lab.bury(&first);
    assert_eq!(status(&lab), 200);
}

#[test]
fn cached_404_of_another_node_replaces_no_copy() {
    let (lab, [first, second, third]) = lab();
    [&first, &second].into_iter().for_each(|it| lab.bury(it));
    assert_eq!(status(&lab), 404);
    lab.revive(&first);
    lab.drain(&third);
    hand_over(&lab, &third, u64::MAX);
    assert_eq!(status(&lab), 200);
}

#[test]
fn gone_for_one_session_ends_nothing() {
    let (lab, [first, ..]) = lab();
    lab.origin.on(SCRIPT, Reply::status(410, "cache-control:private", "expired"));
    assert_eq!(lab.ask("e1", Ask::get(SCRIPT).with("cookie:sid=old")).status(), 410);
    assert_eq!(lab.purged(&first), []);
    answer_with(&lab, 404);
    assert_eq!(status(&lab), 200);
}

#[test]
fn stopping_node_gives_its_file_to_one_that_has_just_restarted() {
    let (lab, [first, second, third]) = lab();
    lab.store(&second).wipe();
    let world = lab.world(&first).clone();
    assert!(lab.finish(async move { serve::prepare_stop(&world).await }));
    assert!(has(&lab, &second) && !has(&lab, &third));
}

#[test]
fn evicted_second_copy_is_restored_only_for_a_file_in_demand() {
    let (lab, [first, second, _]) = lab();
    lab.spawn(serve::upkeep(lab.world(&first).clone()));
    lab.run();
    for is_in_demand in [false, true] {
        for second_of_hour in 0..3_602 {
            if second_of_hour == 1_800 {
                assert!(!is_in_demand || status(&lab) == 200);
                lab.store(&second).wipe();
            }
            lab.wait(1);
            lab.run();
        }
        assert_eq!(has(&lab, &second), is_in_demand);
    }
}

#[test]
fn retirement_copies_an_evicted_file_again_and_fails_if_it_does_not_stay() {
    let (lab, [first, _, third]) = lab();
    lab.drain(&first);
    let mut cursor = Default::default();
    let passes = [(); 3].map(|()| {
        lab.store(&third).wipe();
        let world = lab.world(&first).clone();
        let request = wire::transfer::HandOver { cursor, bytes_max: u64::MAX };
        let done = lab.finish(async move { serve::hand_over(&world, request).await });
        cursor = done.next.unwrap_or_default();
        (done.copied, done.failed)
    });
    assert_eq!(passes, [(1, 0), (1, 0), (0, 1)]);
}
