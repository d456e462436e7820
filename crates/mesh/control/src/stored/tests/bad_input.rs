//! Broken bytes and unknown keys.

use super::*;

/// If broken bytes still decode, the value is also used: a peer may send any.
#[test]
fn no_broken_byte_makes_a_node_panic() {
    let commands = [all_commands(), secrets(), orders()].concat();
    let whole = state(commands.clone(), fingerprint);
    let purge = commands.iter().find(|one| matches!(one.command, Command::Invalidate(_))).cloned();
    let use_state = |mut state: State, command: Envelope| {
        let next = LogPosition::new(9, 9);
        let entry = [(Envelope { id: CommandId(99), ..command }, Fingerprint::default())];
        assert_eq!(state.apply(next, &entry).len(), 1);
        codec::encode(&state)
    };
    let [mut snapshot, mut log] = [codec::encode(&whole), codec::encode(&commands)].map(Vec::from);
    for flip in [0x01, 0x20, 0xff] {
        for at in (0..snapshot.len()).step_by(97) {
            snapshot[at] ^= flip;
            if let Ok(state) = codec::decode::<State>(&snapshot, SNAPSHOT_BYTES_MAX) {
                use_state(state, purge.clone().expect("there are purges"));
            }
            snapshot[at] ^= flip;
        }
        for at in (0..log.len()).step_by(97) {
            log[at] ^= flip;
            let read = codec::decode::<Vec<Envelope>>(&log, SNAPSHOT_BYTES_MAX);
            read.into_iter().flatten().for_each(|one| drop(use_state(whole.clone(), one)));
            log[at] ^= flip;
        }
    }
}

#[test]
fn every_table_of_a_distribution_refuses_a_key_that_it_does_not_know() {
    let whole = elaborate();
    let mut tables = 0;
    let mut left = vec![String::new()];
    while let Some(at) = left.pop() {
        let value = whole.pointer(&at).expect("found on the way");
        if let Value::Object(table) = value {
            let mut grown = whole.clone();
            grown.pointer_mut(&at).expect("it is a copy")["colour"] = json!(1);
            assert!(
                serde_json::from_value::<Distribution>(grown).is_err(),
                "{at} accepts unknown keys"
            );
            tables += 1;
            left.extend(table.keys().map(|key| format!("{at}/{key}")));
        }
        let elements = value.as_array().map_or(0, Vec::len);
        left.extend((0..elements).map(|element| format!("{at}/{element}")));
    }
    assert!(tables > 30, "{tables} tables");
}
