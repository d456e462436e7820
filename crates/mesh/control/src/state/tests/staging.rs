//! Batches in several parts.

use model::limits::management::{PARTS_KEPT, PARTS_MAX};

use super::batches::{actor, site};
use super::*;
use crate::command::{Actor, Batch};

impl Log {
    fn stage(&mut self, batch: u128, sender: Actor, part: Batch) -> Result<(), Refusal> {
        let command = Command::Stage { batch: CommandId(batch), part };
        self.send(Envelope { id: CommandId(self.next.into()), actor: Some(sender), command })
    }

    fn commit(&mut self, batch: u128, parts: u32) -> Result<(), Refusal> {
        let command = Command::Commit { parts };
        self.send(Envelope { id: CommandId(batch), actor: Some(actor("ops")), command })
    }
}

#[test]
fn parts_take_effect_together_also_after_a_snapshot() {
    for (second_alias, expect) in [("b.example", 2), ("a.example", 0)] {
        let mut log = Log::formed();
        log.stage(900, actor("ops"), vec![site("a", "a.example")].into()).unwrap();
        log.state = codec::decode(&codec::encode(&log.state), SNAPSHOT_BYTES_MAX).unwrap();
        log.stage(900, actor("ops"), vec![site("b", second_alias)].into()).unwrap();
        assert_eq!(log.state.distribution_count(), 0);
        assert_eq!(log.commit(900, 2).is_ok(), expect > 0);
        assert_eq!((log.state.distribution_count(), log.state.staged.len()), (expect, 0));
    }
}

#[test]
fn nobody_commits_or_extends_the_parts_of_another() {
    let mut log = Log::formed();
    log.stage(900, actor("thief"), vec![site("a", "a.example")].into()).unwrap();
    assert_eq!(log.stage(900, actor("ops"), Batch::default()), Err(Refusal::PartsMissing));
    assert_eq!(log.commit(900, 1), Err(Refusal::PartsMissing));
}

#[test]
fn abandoned_parts_make_room_and_expire() {
    let mut log = Log::formed();
    log.stage(900, actor("ops"), Batch::default()).unwrap();
    (0..PARTS_MAX).for_each(|_| log.stage(901, actor("ops"), Batch::default()).unwrap());
    assert_eq!(log.commit(900, 1), Err(Refusal::PartsMissing));
    assert!(log.stage(901, actor("ops"), Batch::default()).is_err());
    log.stage(902, actor("ops"), Batch::default()).unwrap();
    let later = Actor { time: 8 + PARTS_KEPT.as_secs(), ..actor("ops") };
    log.stage(903, later, Batch::default()).unwrap();
    assert_eq!(Vec::from_iter(log.state.staged.keys()), [&CommandId(903)]);
}
