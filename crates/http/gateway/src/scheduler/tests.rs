use std::time::Duration;

use super::*;

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, SeqCst);
    }
}

/// The streams in the order in which they send `pieces` of 128 KiB each. Only those that were
/// woken are polled. Each has a priority or a type.
fn order(responses: &[&'static str], pieces: u64, change: impl Fn(&Scheduler)) -> String {
    const PIECE: u64 = 128 * 1024;
    let scheduler = Arc::<Scheduler>::default();
    let mut running = Vec::new();
    for (stream, said) in (0..).zip(responses) {
        let name = if said.contains('/') { http::header::CONTENT_TYPE } else { PRIORITY.clone() };
        let headers = HeaderMap::from_iter([(name, HeaderValue::from_static(said))]);
        let mut response = scheduler.add(stream, scheduler.field_of(&headers), &headers.into());
        let woken = Arc::<Woken>::default();
        assert!(
            response
                .poll_turn(PIECE as usize, false, &Context::from_waker(&woken.clone().into()))
                .is_pending()
        );
        running.push((response, woken));
    }
    change(&scheduler);
    scheduler.wake_first();
    let mut order = String::new();
    while let Some(at) = running.iter().position(|(_, woken)| woken.0.swap(false, SeqCst)) {
        let (response, woken) = &mut running[at];
        while response.sent_bytes < pieces * PIECE
            && response
                .poll_turn(PIECE as usize, true, &Context::from_waker(&woken.clone().into()))
                .is_ready()
        {
            order += &response.stream.to_string();
            response.note_sent(PIECE);
        }
        running.retain(|(it, _)| it.sent_bytes < pieces * PIECE);
    }
    order
}

#[test]
fn urgent_responses_go_first_and_incremental_ones_take_turns() {
    for (responses, expected) in [
        (["u=5", "u=1", "u=3"], "111222000"),
        (["u=3", "u=3", "u=3"], "000111222"),
        (["i", "i", "i"], "012012012"),
        (["u=3", "u=3", "i"], "002012112"),
        (["image/png", "text/javascript", "text/css"], "222111000"),
        (["text/plain", "application/x-javascript", "Text/CSS"], "222111000"),
        (["image/png", "image/png", "image/png"], "001122012"),
        (["u=2", "text/css", "u=4"], "000111222"),
    ] {
        assert_eq!(order(&responses, 3, |_| {}), expected, "{responses:?}");
    }
}

#[test]
fn update_changes_the_order_and_a_paused_response_holds_up_nobody() {
    let responses = ["u=1", "u=2", "u=3"];
    assert_eq!(order(&responses, 1, |it| it.update(2, Update::Weight(255))), "201");
    assert_eq!(order(&responses, 1, |it| it.set_ready(0, false)), "12");
}

#[test]
fn download_does_not_starve_a_page() {
    assert_eq!(order(&["u=0, i", "u=5, i"], 100, |_| {}).find('1'), Some(33));
}

#[tokio::test(start_paused = true)]
async fn less_urgent_responses_share_a_quarter_after_ten_seconds() {
    for piece in [QUANTUM / 2, QUANTUM, 2 * QUANTUM] {
        let scheduler = Arc::<Scheduler>::default();
        let cx = Context::from_waker(Waker::noop());
        let mut responses = [(0, "u=5, i"), (1, "u=1"), (2, "u=7")].map(|(stream, field)| {
            let field = Some(HeaderValue::from_static(field));
            let mut added = scheduler.add(stream, field, &HeaderMap::new().into());
            assert!(added.poll_turn(50_000, false, &cx).is_pending());
            added
        });
        for (seconds, expected) in [(0, [0, 12, 0]), (9, [0, 12, 0]), (1, [4, 24, 4])] {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            let mut pieces = [0; 3];
            for _ in 0..expected.iter().sum::<u32>() {
                let has_turn = |it: &mut Scheduled| it.poll_turn(50_000, true, &cx).is_ready();
                let at = responses.iter_mut().position(has_turn).unwrap();
                assert!(responses[at].urgency() <= 1, "QUIC would hold these bytes back");
                responses[at].note_sent(piece);
                pieces[at] += 1;
            }
            assert_eq!(pieces, expected, "pieces of {piece} bytes, after {seconds} s more");
        }
    }
}

#[test]
fn download_that_has_never_waited_is_demoted_too() {
    let mut download = Arc::<Scheduler>::default().add(0, None, &HeaderMap::new().into());
    for (bytes, urgency) in [(download::BYTES_MIN, 3), (1, download::URGENCY)] {
        download.note_sent(bytes);
        assert_eq!(download.urgency(), urgency);
    }
}

fn response(priority: &'static str, name: &'static str, value: &'static str) -> Scheduled {
    let line = (HeaderName::from_static(name), HeaderValue::from_static(value));
    let field = Some(HeaderValue::from_static(priority));
    Arc::<Scheduler>::default().add(0, field, &HeaderMap::from_iter([line]).into())
}

#[test]
fn file_behind_a_link_is_a_download_from_its_first_byte() {
    for (priority, name, value, urgency) in [
        ("u=0, i", "content-disposition", "Attachment; filename=a.csv", 5),
        ("u=0, i", "content-type", "application/zip", 5),
        ("u=0, i", "content-type", "application/epub+zip", 5),
        ("u=0, i", "content-type", "text/csv; charset=utf-8", 5),
        ("u=0, i", "content-type", "video/x-msvideo", 5),
        ("u=0, i", "content-type", "application/pdf", 0),
        ("u=0, i", "content-type", "application/problem+json", 0),
        ("u=0, i", "content-disposition", "inline", 0),
        ("u=0, i", "content-type", "text/html", 0),
        ("u=0, i", "content-type", "application/xhtml+xml", 0),
        ("u=0", "content-type", "application/octet-stream", 0),
        ("u=1, i", "content-disposition", "attachment", 1),
    ] {
        assert_eq!(response(priority, name, value).urgency(), urgency, "{priority} {value}");
    }
}

#[test]
fn update_does_not_raise_a_download_again() {
    for has_waited in [false, true] {
        let mut download = response("u=1, i", "content-type", "application/zip");
        _ = download.poll_turn(50_000, !has_waited, &Context::from_waker(Waker::noop()));
        download.note_sent(5 << 20);
        for (field, urgency) in [(b"u=0", 5), (b"u=7", 7)] {
            download.scheduler.update(0, Update::Whole(Priority::parse(field)));
            assert_eq!(download.urgency(), urgency);
        }
    }
}

#[test]
fn large_video_segment_stays_ahead_of_the_next_one() {
    for (priority, mib, urgency) in [("u=3", 16, 3), ("u=3", 17, 5), ("u=1, i", 5, 1)] {
        let mut segment = response(priority, "content-type", "video/mp4");
        segment.note_sent(mib << 20);
        assert_eq!(segment.urgency(), urgency, "{priority} {mib}");
    }
}

#[test]
fn early_updates_are_remembered_within_a_limit() {
    let scheduler = Arc::<Scheduler>::default();
    (0..1_000).for_each(|stream| scheduler.update(stream, Update::Whole(Priority::parse(b"u=1"))));
    let urgency = |stream| scheduler.add(stream, None, &HeaderMap::new().into()).urgency();
    assert_eq!([urgency(0), urgency(999)], [3, 1]);
}

#[test]
fn one_short_message_overtakes_after_each_pause() {
    let scheduler = Arc::<Scheduler>::default();
    let cx = Context::from_waker(Waker::noop());
    let [mut page, mut events] = [0, 1].map(|it| scheduler.add(it, None, &HeaderMap::new().into()));
    assert!(page.poll_turn(50_000, false, &cx).is_pending());
    for _ in 0..2 {
        assert!(events.poll_turn(20, true, &cx).is_ready());
        events.note_sent(20);
        assert!(events.poll_turn(20, true, &cx).is_pending());
        events.idle();
    }
}

#[test]
fn image_that_has_begun_ends_its_turn_before_one_that_was_raised() {
    for (kind, first, overtakes) in
        [("image/png", "i", false), ("image/png", "u=2, i", true), ("text/css", "i", true)]
    {
        let scheduler = Arc::<Scheduler>::default();
        let cx = Context::from_waker(Waker::noop());
        let add = |stream, kind, field| {
            let headers = HeaderMap::from_iter([(
                http::header::CONTENT_TYPE,
                HeaderValue::from_static(kind),
            )]);
            let mut added =
                scheduler.add(stream, Some(HeaderValue::from_static(field)), &headers.into());
            assert!(added.poll_turn(50_000, false, &cx).is_pending());
            added
        };
        let mut begun = add(0, "image/png", "i");
        begun.note_sent(50_000);
        let _waiting = add(1, "image/png", "i");
        let mut raised = add(2, kind, first);
        scheduler.update(2, Update::Whole(Priority::parse(b"u=1, i")));
        assert_eq!(raised.poll_turn(50_000, true, &cx).is_ready(), overtakes, "{kind} {first}");
        begun.note_sent(LARGE_QUANTUM);
        assert!(raised.poll_turn(50_000, true, &cx).is_ready());
        assert_eq!(begun.urgency(), 3);
    }
}
