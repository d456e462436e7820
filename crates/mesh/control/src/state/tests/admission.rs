//! What the leader adds to commands or refuses, and which flushes `apply` reports.

use model::limits::{EPOCHS_MAX, EPOCHS_TOTAL_MAX};

use model::limits::MEMBERS_MAX;

use super::*;
use crate::quota::{FlushReason, PurgeQuota};

const THRESHOLD: usize = 10_000;

fn with_sites(sites: &[&str]) -> Log {
    let mut log = Log::formed();
    for site in sites {
        log.say(Command::put(distribution(site, &[site]))).unwrap();
    }
    log
}

fn urls(site: &str, urls: std::ops::Range<usize>, effect: Effect) -> Command {
    let scopes = urls.map(|url| Scope::parse(&format!("/{url}")).unwrap()).collect();
    Command::Invalidate(Invalidation { distribution: site.parse().unwrap(), scopes, effect })
}

fn everything(site: &str, effect: Effect) -> AddedPurge {
    let distribution = site.parse().unwrap();
    AddedPurge::Flush(Invalidation { distribution, scopes: vec![Scope::All], effect })
}

impl Log {
    fn admit(&self, commands: &[Command]) -> Vec<Admission> {
        let ids = (1_000_000..).map(CommandId);
        let envelope = |(id, command): (_, &Command)| Envelope::new(id, command.clone());
        let commands: Vec<_> = ids.zip(commands).map(envelope).collect();
        self.state.admit(&commands, PurgeQuota::new(THRESHOLD).unwrap())
    }

    /// Logs `command` as a leader does, and returns the flushes.
    fn lead(&mut self, command: Command) -> Vec<(String, FlushReason)> {
        let Admission::Accept(flushes) = self.admit(std::slice::from_ref(&command)).remove(0)
        else {
            panic!("refused")
        };
        self.say(command).unwrap();
        let mut flushed = self.flushed();
        for added in flushes {
            let AddedPurge::Flush(flush) = added else { panic!("{added:?}") };
            let (id, command) =
                (CommandId::of_change(self.next.into()), Command::Invalidate(flush));
            self.state
                .apply(at(self.next), &[(Envelope::new(id, command), Fingerprint::default())]);
            self.next += 1;
            flushed.extend(self.flushed());
        }
        flushed
    }

    fn flushed(&mut self) -> Vec<(String, FlushReason)> {
        let flushes = self.state.take_flushes().into_iter();
        flushes.map(|flush| (flush.distribution.to_string(), flush.reason)).collect()
    }
}

#[test]
fn the_site_that_purges_in_bulk_is_flushed_and_not_the_one_with_most_records() {
    let mut log = with_sites(&["shop", "bulk", "blog"]);
    let fetched = log.state.applied();
    for from in [0, 3_000, 6_000] {
        assert_eq!(log.lead(urls("shop", from..from + 3_000, Effect::Hard)), []);
    }
    assert_eq!(log.lead(urls("bulk", 0..1_000, Effect::Hard)), [], "at the threshold");
    assert_eq!(log.lead(urls("blog", 0..100, Effect::Hard)), [], "it purges little");
    let flushed = log.lead(urls("bulk", 1_000..1_001, Effect::Hard));
    assert_eq!(flushed, [("bulk".to_owned(), FlushReason::Quota)]);
    assert_eq!(log.state.epochs_total(), 9_100);
    assert!(log.is_old("/7", fetched) && !log.is_old("/other", fetched));
    let purged = Attributes { distribution: "bulk".parse().unwrap(), ..attributes("/1000") };
    assert_eq!(log.state.purge_status(&purged, &Tags::NONE, fetched), PurgeStatus::Hard);
    assert_eq!(log.state.invalidations().count(), 6, "the flush is not an operator's purge");
}

#[test]
fn commands_of_one_batch_count_together_and_soft_records_get_a_soft_flush() {
    let log = with_sites(&["shop"]);
    let soft = |from| urls("shop", from..from + 3_000, Effect::Soft);
    let batch = [purge("/a"), soft(0), soft(0), soft(3_000), soft(6_000), soft(9_000), soft(0)];
    let mut expected = vec![Admission::Accept(Vec::new()); batch.len()];
    expected[5] = Admission::Accept(vec![everything("shop", Effect::Soft)]);
    assert_eq!(log.admit(&batch), expected);
}

#[test]
fn a_repeated_or_refused_purge_flushes_nothing() {
    let mut log = with_sites(&["shop"]);
    for from in (0..12_000).step_by(3_000) {
        log.say(urls("shop", from..from + 3_000, Effect::Hard)).unwrap();
    }
    let repeated = Envelope::new(CommandId((log.next - 1).into()), purge("/a"));
    let quota = PurgeQuota::new(THRESHOLD).unwrap();
    assert_eq!(log.state.admit(&[repeated], quota), [Admission::Accept(Vec::new())]);
    let admitted = log.admit(&[urls("shop", 0..0, Effect::Hard), purge("/a")]);
    let flush = vec![everything("shop", Effect::Hard)];
    assert_eq!(admitted, [Admission::Accept(Vec::new()), Admission::Accept(flush)]);
}

#[test]
fn apply_reports_the_flushes_at_its_own_limits_and_no_purge_of_everything() {
    let mut log = with_sites(&["shop", "blog"]);
    log.say(purge("/*")).unwrap();
    assert_eq!(log.flushed(), []);

    let marks: Vec<u64> = (1..EPOCHS_MAX as u64).collect();
    log.state.change_epochs(&"shop".parse().unwrap(), |epochs| epochs.fill(&marks, at(1)));
    let mut crowded = Log { state: log.state.clone(), next: log.next };
    for (path, flushes) in [("/at", 0), ("/above", 1)] {
        log.say(purge(path)).unwrap();
        assert_eq!(log.flushed(), vec![("shop".into(), FlushReason::DistributionLimit); flushes]);
    }

    // Stands for the records of many small distributions.
    crowded.state.epochs_total = EPOCHS_TOTAL_MAX - 1;
    for (url, flushes) in [(0, 0), (1, 1)] {
        crowded.say(urls("blog", url..url + 1, Effect::Hard)).unwrap();
        assert_eq!(crowded.flushed(), vec![("shop".into(), FlushReason::MeshLimit); flushes]);
    }
}

fn join(number: u64, name_bytes: usize, address: &str) -> Command {
    let member = member(&format!("{number:0name_bytes$}"), number);
    Command::Join { member: Member { address: address.parse().unwrap(), ..member }, replaces: None }
}

#[test]
fn a_node_is_refused_if_gossip_has_no_room_for_its_name() {
    let mut log = Log::formed();
    log.say(Command::Leave { name: "a".parse().unwrap(), instance: Instance(1) }).unwrap();
    let joins: Vec<_> = (0..=450).map(|number| join(number, 63, "[::1]:7000")).collect();
    let mut admitted = log.admit(&joins);
    let Some(Admission::Refuse(refusal)) = admitted.pop() else { panic!("accepted") };
    assert!(refusal.to_string().starts_with("the roster is full: with 000"), "{refusal}");
    assert_eq!(admitted, vec![Admission::Accept(Vec::new()); 450]);

    joins.iter().for_each(|join| log.say(join.clone()).unwrap());
    let moved = log.admit(&[join(7, 63, "[::1]:7001")]);
    assert_eq!(moved, [Admission::Accept(Vec::new())], "an earlier version admitted too many");
}

#[test]
fn the_roster_holds_800_nodes_with_names_of_24_characters_and_no_more() {
    let mut log = Log::formed();
    for number in 1..MEMBERS_MAX as u64 {
        assert_eq!(log.lead(join(number, 24, "127.0.0.1:7000")), []);
    }
    assert_eq!(log.say(join(0, 1, "127.0.0.1:7000")), Err(Refusal::RosterFull(800)));
}
