use proptest::prelude::*;

use super::*;

/// An origin with its breaker, and a clock in milliseconds.
#[derive(Default)]
struct Stage {
    breaker: Breaker,
    millis: u64,
}

impl Stage {
    fn now(&self) -> Moment {
        Moment::at(Duration::from_millis(self.millis))
    }

    /// One request that ends after `millis`.
    fn ask(&mut self, millis: u64, fault: Option<Fault>) -> Option<Change> {
        let pass = self.breaker.send(self.now());
        self.millis += millis;
        match fault {
            None => self.breaker.succeeded(self.now(), pass, 0),
            Some(fault) => self.breaker.failed(self.now(), pass, fault, 0),
        }
    }

    /// The number of requests that an origin gets before it is avoided.
    fn asks_until_open(&mut self, millis: u64, fault: Fault) -> usize {
        (1..=1_000).find(|_| self.ask(millis, Some(fault)).is_some()).expect("it never opened")
    }

    fn admission(&self) -> Admission {
        self.breaker.admission(self.now())
    }
}

#[test]
fn it_opens_soon_for_every_kind_of_fault() {
    for (millis, fault, asks) in [
        (1, Fault::Unreachable, 5),
        (600, Fault::Unreachable, 3),
        (10_000, Fault::Unconnected, 1),
        (30_000, Fault::Silent, 5),
        (1, Fault::Status, 5),
        (1, Fault::Broken, 5),
    ] {
        let mut stage = Stage::default();
        (0..100).for_each(|_| assert_eq!(stage.ask(5, None), None));
        assert_eq!(stage.asks_until_open(millis, fault), asks, "{fault} after {millis} ms");
        assert_eq!(stage.admission(), Admission::Avoid(fault));
    }
}

#[test]
fn old_failures_refuse_no_request_beside_the_probe() {
    let avoid = Admission::Avoid(Fault::Unreachable);
    for (idle_millis, expect) in [(2_000, avoid), (60_000, Admission::Spare)] {
        let mut stage = Stage::default();
        stage.asks_until_open(1, Fault::Unreachable);
        stage.millis += idle_millis;
        let passes = [(); 2].map(|()| stage.breaker.send(stage.now()));
        assert_eq!(stage.admission(), expect, "after {idle_millis} ms");
        stage.breaker.failed(stage.now(), passes[0], Fault::Unreachable, 0);
        assert_eq!(stage.admission(), avoid, "after {idle_millis} ms");
    }
}

#[test]
fn half_of_many_requests_are_enough_and_a_tenth_is_not() {
    for (one_in, opens) in [(2, true), (10, false)] {
        let mut stage = Stage::default();
        let fault = |at| (at % one_in == 0).then_some(Fault::Status);
        let opened = (1..200).any(|at| stage.ask(1, fault(at)).is_some());
        assert_eq!(opened, opens, "one in {one_in}");
    }
}

#[test]
fn a_connection_that_fails_while_others_work_is_not_enough() {
    let mut stage = Stage::default();
    let slow = stage.breaker.send(stage.now());
    stage.millis += 9_000;
    assert_eq!(stage.ask(5, None), None);
    let change = stage.breaker.failed(stage.now(), slow, Fault::Unconnected, 0);
    assert_eq!((change, stage.admission()), (None, Admission::Go));
}

#[test]
fn much_slower_than_usual_is_a_fault_until_it_is_usual() {
    let mut stage = Stage::default();
    (0..100).for_each(|_| assert_eq!(stage.ask(50, None), None));
    let opened = (0..9).find_map(|_| stage.ask(2_000, None));
    assert_eq!(opened, Some(Change::Opened(Fault::Slow)));
    for _ in 0..200 {
        stage.millis += 30_000;
        stage.ask(2_000, None);
    }
    assert_eq!(stage.admission(), Admission::Go);
    let mut slow = Stage::default();
    assert!((0..100).all(|_| slow.ask(5_000, None).is_none()), "it has always been so");
}

#[test]
fn an_origin_that_comes_back_gets_a_few_requests_then_all() {
    let mut stage = Stage::default();
    stage.asks_until_open(1, Fault::Status);
    stage.millis += 1_000;
    let mut allowed = Vec::new();
    while stage.admission() != Admission::Go {
        let mut passes = Vec::new();
        while stage.admission() == Admission::Probe {
            passes.push(stage.breaker.send(stage.now()));
        }
        allowed.push(passes.len());
        for pass in passes {
            stage.breaker.succeeded(stage.now(), pass, 0);
        }
    }
    assert_eq!(allowed, [1, 2, 8]);
}

#[test]
fn an_origin_whose_bodies_break_off_does_not_count_as_well() {
    let mut stage = Stage::default();
    for _ in 0..100 {
        stage.ask(1, None);
        let pass = Pass { began: stage.now(), is_probe: false };
        stage.breaker.failed(stage.now(), pass, Fault::Broken, 0);
    }
    assert!(matches!(stage.breaker.light(), Light::Open(_) | Light::HalfOpen(_)));
}

#[test]
fn it_stays_open_longer_each_time() {
    let mut stage = Stage::default();
    stage.asks_until_open(1, Fault::Status);
    let mut waits = Vec::new();
    for _ in 0..7 {
        let closed = stage.millis;
        while stage.admission() != Admission::Probe {
            stage.millis += 50;
        }
        waits.push(stage.millis - closed);
        assert_eq!(stage.ask(0, Some(Fault::Status)), None, "it is still the same outage");
    }
    assert_eq!(waits, [750, 1_500, 3_000, 6_000, 7_500, 7_500, 7_500]);
}

#[test]
fn a_warning_ends_with_its_reason_unless_it_was_confirmed() {
    let mut breaker = Breaker::default();
    breaker.warn(Moment::START, Fault::Status);
    breaker.reassure();
    assert_eq!((breaker.light(), breaker.trip()), (Light::Closed, None));
    breaker.warn(Moment::START, Fault::Status);
    let pass = breaker.send(Moment::START);
    breaker.failed(Moment::START, pass, Fault::Unreachable, 0);
    breaker.reassure();
    assert_eq!(breaker.trip(), Some(Fault::Unreachable));
}

#[test]
fn a_warning_keeps_nothing_from_the_origin_but_the_next_failure_does() {
    let mut stage = Stage::default();
    stage.breaker.warn(stage.now(), Fault::Unreachable);
    assert_eq!(stage.admission(), Admission::Probe);
    assert_eq!((stage.ask(5, None), stage.admission()), (None, Admission::Go));
    stage.breaker.warn(stage.now(), Fault::Unreachable);
    assert_eq!(stage.admission(), Admission::Go, "it has just worked here");
    stage.millis += 5_000;
    stage.breaker.warn(stage.now(), Fault::Unreachable);
    let fault = Fault::Unreachable;
    assert_eq!(stage.ask(5, Some(fault)), Some(Change::Opened(fault)));
}

#[test]
fn a_probe_that_nobody_waits_for_makes_room_for_another() {
    let mut stage = Stage::default();
    stage.asks_until_open(1, Fault::Status);
    stage.millis += 1_000;
    let pass = stage.breaker.send(stage.now());
    assert_eq!(stage.admission(), Admission::Avoid(Fault::Status));
    stage.breaker.forget(pass);
    assert_eq!(stage.admission(), Admission::Probe);
}

proptest! {
    #[test]
    fn no_history_closes_it_for_ever(
        history in proptest::collection::vec((0..5_000_u64, 0..9_usize, any::<u64>()), 0..300),
    ) {
        let mut stage = Stage::default();
        for (millis, kind, dice) in history {
            if stage.admission() == Admission::Go || kind % 2 == 0 {
                let pass = stage.breaker.send(stage.now());
                stage.millis += millis;
                let now = stage.now();
                match Fault::ALL.get(kind) {
                    Some(fault) => stage.breaker.failed(now, pass, *fault, dice),
                    None => stage.breaker.succeeded(now, pass, dice),
                };
            }
            stage.millis += millis;
        }
        for _ in 0..9 {
            stage.millis += 30_000;
            prop_assert!(matches!(stage.admission(), Admission::Go | Admission::Probe));
            stage.ask(0, None);
        }
        prop_assert_eq!(stage.admission(), Admission::Go);
    }
}
