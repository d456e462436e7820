//! Snapshots: their sections, and sections that this program does not know.

use super::*;

#[test]
fn a_snapshot_names_its_sections_and_none_that_is_empty() {
    let mut log = Log::formed();
    let snapshot = codec::encode(&log.state);
    assert_eq!(codec::decode::<State>(&snapshot, SNAPSHOT_BYTES_MAX).unwrap(), log.state);
    let names = |snapshot: &[u8], name: &str| {
        snapshot.windows(name.len()).any(|window| window == name.as_bytes())
    };
    assert!(names(&snapshot, "roster") && !names(&snapshot, "distributions"));
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    assert!(names(&codec::encode(&log.state), "distributions"));
}

#[test]
fn a_missing_section_is_empty_and_an_unknown_one_is_refused() {
    let read = |sections: &[(&str, u16)]| {
        let sections: BTreeMap<&str, (u16, u64)> =
            sections.iter().map(|(name, version)| (*name, (*version, 7))).collect();
        let read = codec::decode::<State>(&codec::encode(&sections), SNAPSHOT_BYTES_MAX);
        read.map_err(|error| std::error::Error::source(&error).unwrap().to_string())
    };
    assert_eq!(read(&[]).unwrap(), State::default());
    assert_eq!(read(&[("applied", 1)]).unwrap().applied(), at(7));
    for (sections, expect) in [
        (
            [("applied", 1), ("colours", 1)],
            "a section that this program does not know: \"colours\"",
        ),
        ([("applied", 2), ("secret", 1)], "the section applied in version 2, expected 1"),
    ] {
        let refusal = read(&sections).unwrap_err();
        assert!(refusal.contains(expect), "{refusal}");
    }
}
