//! Whether an origin's failures are its own, or only those of one viewer or one page.

use std::time::Duration;

use model::{Moment, Party};

/// For how long a site must fail that has only one path.
const LASTING: Duration = Duration::from_secs(10);

/// The failures since the last response that worked.
#[derive(Clone, Copy, Debug, Default)]
pub struct Failures {
    /// The time, the viewer and the hash of the path of the first one.
    first: Option<(Moment, Party, u64)>,
    has_other_viewer: bool,
    has_other_path: bool,
    have_lasted: bool,
    was_unreachable: bool,
}

impl Failures {
    /// Notes a failed request that the origin has got.
    pub fn note(&mut self, now: Moment, party: Party, path: u64) {
        let (since, first_party, first_path) = *self.first.get_or_insert((now, party, path));
        self.have_lasted = now.since(since) >= LASTING;
        self.has_other_viewer |= party != first_party;
        self.has_other_path |= path != first_path;
    }

    /// Notes that there was no connection.
    pub fn note_unreachable(&mut self) {
        self.was_unreachable = true;
    }

    /// Whether they say that nobody gets a response.
    pub fn are_general(&self) -> bool {
        self.was_unreachable || self.has_other_viewer && (self.has_other_path || self.have_lasted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_failures_of_several_viewers_are_general() {
        for (seconds, viewer, path, are_general) in
            [(99, 0, 1, false), (9, 1, 0, false), (10, 1, 0, true), (0, 1, 1, true)]
        {
            let mut failures = Failures::default();
            failures.note(Moment::START, Party::of([192, 0, 2, 0].into()), 0);
            let later = Moment::at(Duration::from_secs(seconds));
            failures.note(later, Party::of([192, 0, 2, viewer].into()), path);
            assert_eq!(failures.are_general(), are_general, "{seconds} {viewer} {path}");
        }
    }
}
