use model::Secret;

use super::*;

const MILLISECOND: Duration = Duration::from_millis(1);

/// Edges that share the memory of one distribution.
struct Edges {
    wideners: Vec<Widener>,
    room: Room,
    now: Moment,
    widened: BTreeSet<String>,
}

impl Edges {
    fn new(edges: usize, capacity: usize) -> Edges {
        Edges {
            wideners: (0..edges).map(|_| Widener::default()).collect(),
            room: Room { capacity, free: capacity, floor: LogPosition::ZERO, edges },
            now: Moment::START,
            widened: BTreeSet::new(),
        }
    }

    /// Changes a URL through one edge. Returns the prefix under which that is logged.
    fn change(&mut self, edge: usize, path: &str) -> Option<String> {
        let (host, mark) = (Host::parse("x").unwrap(), Secret::new(1).mark(path));
        let (widener, path) = (&mut self.wideners[edge], Path::parse(path).unwrap());
        let prefix = widener.prefix_of((&host, &path, mark), &self.room, self.now);
        if prefix.is_none() {
            let widened = widener.count(&host, &path, &self.room, self.now);
            self.widened.extend(widened.map(|prefix| prefix.to_string()));
            self.room.free = self.room.free.saturating_sub(1);
        }
        prefix.map(|prefix| prefix.to_string())
    }

    /// Changes so many URLs through all edges in turn, with a pause after each.
    fn flood(&mut self, urls: usize, pause: Duration, path: impl Fn(usize) -> String) {
        for number in 0..urls {
            self.change(number % self.wideners.len(), &path(number));
            self.now = self.now.plus(pause);
        }
    }

    fn widened(&self) -> Vec<&str> {
        self.widened.iter().map(String::as_str).collect()
    }
}

#[test]
fn nothing_is_widened_while_memory_is_plentiful() {
    let mut edges = Edges::new(1, 500_000);
    edges.flood(50_000, MILLISECOND, |number| format!("/items/{number}"));
    assert_eq!(edges.widened(), [""; 0]);
}

#[test]
fn hours_of_polling_widen_one_path_and_leave_memory_free() {
    for (count, capacity, pause_ms) in [(1, 100, 25_000), (3, 1_000, 1_000), (40, 10_000, 500)] {
        let mut edges = Edges::new(count, capacity);
        let urls = 6 * 3_600_000 / pause_ms as usize;
        edges.flood(urls, MILLISECOND * pause_ms, |number| format!("/socket.io/?t={number}"));
        assert_eq!(edges.widened(), ["x/socket.io/?*"], "{count} edges");
        assert!(edges.room.free > capacity / 10, "{count} edges: {:?}", edges.room);
        assert_eq!(edges.change(0, "/socket.io/socket.io.js"), None);
    }
}

#[test]
fn unique_paths_widen_their_directory_and_not_that_of_other_changes() {
    let mut edges = Edges::new(1, 4_000);
    edges.flood(10_000, MILLISECOND, |number| match number % 40 {
        0 => format!("/api/comments/{number}"),
        _ => format!("/api/up/{number}/part?n=1"),
    });
    assert_eq!(edges.widened(), ["x/api/up/*"]);
}

#[test]
fn several_busy_paths_are_widened_one_by_one() {
    let mut edges = Edges::new(1, 4_000);
    edges.flood(20_000, MILLISECOND, |number| format!("/api/{}?t={number}", number % 3));
    assert_eq!(edges.widened(), ["x/api/0?*", "x/api/1?*", "x/api/2?*"]);
}

#[test]
fn too_many_widened_paths_become_their_directory() {
    let mut edges = Edges::new(1, 400);
    for path in 0..CHANGES_PREFIXES_MAX {
        edges.flood(60, MILLISECOND, |number| format!("/api/{path}?t={number}"));
    }
    assert_eq!(edges.wideners[0].widened.len(), CHANGES_PREFIXES_MAX);
    edges.flood(60, MILLISECOND, |number| format!("/other?t={number}"));
    assert_eq!(edges.change(0, "/other?t"), None, "there is no room, and no directory");
    edges.flood(60, MILLISECOND, |number| format!("/api/more?t={number}"));
    assert_eq!(edges.change(0, "/api/0?t").as_deref(), Some("x/api/*"));
    assert_eq!(edges.wideners[0].widened.len(), 1);
}

#[test]
fn slow_changes_and_those_in_the_root_are_never_widened() {
    let mut edges = Edges::new(1, 1_000);
    edges.flood(5_000, CHANGES_KEPT / 500, |number| format!("/items/{number}"));
    edges.flood(5_000, MILLISECOND, |number| format!("/{number}"));
    assert_eq!(edges.widened(), [""; 0]);
}

#[test]
fn widening_ends_with_the_flood_even_if_one_url_is_still_changed() {
    let mut edges = Edges::new(1, 1_000);
    edges.flood(500, MILLISECOND, |number| format!("/api/{number}"));
    assert_eq!(edges.change(0, "/api/login").as_deref(), Some("x/api/*"));
    edges.flood(20, REVIEW / 6, |_| "/api/login".into());
    assert_eq!(edges.change(0, "/api/login"), None);
}

#[test]
fn dropped_generation_is_reported_once() {
    let (mut widener, mut room) = (Widener::default(), Edges::new(1, 10).room);
    room.floor = LogPosition::new(0, 5);
    assert!(!widener.has_floor_risen(&room), "that was before this process");
    room.floor = LogPosition::new(0, 9);
    assert_eq!([(); 2].map(|()| widener.has_floor_risen(&room)), [true, false]);
}
