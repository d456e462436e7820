//! The plan of a launch day: its phases, its catalogue, and what each player watches. All of it
//! follows from the settings.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

use crate::load::Profile;

/// The playing time of a segment.
pub(super) const SEGMENT: Duration = Duration::from_secs(2);
/// The number of segments of a title in the catalogue, and of the premiere.
const TITLE_SEGMENTS: u32 = 15;
const PREMIERE_SEGMENTS: u32 = 30;
const PLAYLIST_BYTES: usize = 1_000;
/// The share of plays that end at a random segment.
const ABANDONED_SHARE: f64 = 0.3;
/// The title that is replaced and purged: the most popular one.
pub(super) const PURGED: Title = Title::Catalogue(0);

/// The size of a launch day.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) seed: u64,
    pub(crate) duration_ms: u64,
    /// The last third of them arrives for the premiere.
    pub(crate) players: u32,
    pub(crate) titles: u32,
    pub(crate) kbit_per_second: u32,
}

/// A part of the run. All but the first count as warm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Cold,
    Steady,
    Premiere,
    RegionalDown,
    RegionalBack,
    ShieldDown,
    /// The shield is still down.
    Purge,
    ShieldBack,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Title {
    /// By rank of popularity.
    Catalogue(usize),
    Premiere,
}

/// A segment of a title, or its playlist.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Object {
    pub(super) title: Title,
    pub(super) segment: Option<u32>,
}

/// When a player arrives, and what it plays: titles, each with the number of segments watched.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    pub(super) arrival: Duration,
    pub(super) plays: Vec<(Title, u32)>,
}

impl Settings {
    /// Sized for two cores that also run nine nodes and the link emulator.
    pub(crate) const DEFAULT: Settings =
        Settings { seed: 7, duration_ms: 120_000, players: 270, titles: 30, kbit_per_second: 300 };

    pub(crate) fn duration(self) -> Duration {
        Duration::from_millis(self.duration_ms)
    }

    pub(super) fn start_of(self, phase: Phase) -> Duration {
        let twenty_fourths = match phase {
            Phase::Cold => 0,
            Phase::Steady => 8,
            Phase::Premiere => 10,
            Phase::RegionalDown => 13,
            Phase::RegionalBack => 16,
            Phase::ShieldDown => 18,
            Phase::Purge => 20,
            Phase::ShieldBack => 22,
        };
        self.duration() * twenty_fourths / 24
    }

    pub(super) fn phase_at(self, time: Duration) -> Phase {
        Phase::ALL.into_iter().rfind(|phase| self.start_of(*phase) <= time).unwrap_or(Phase::Cold)
    }

    pub(super) fn bytes_of(self, object: Object) -> usize {
        let segment_bytes = u64::from(self.kbit_per_second) * 1_000 / 8 * SEGMENT.as_secs();
        object.segment.map_or(PLAYLIST_BYTES, |_| segment_bytes as usize)
    }

    /// The size of all titles and the premiere.
    pub(super) fn catalogue_bytes(self) -> u64 {
        let titles = (0..self.titles as usize).map(Title::Catalogue).chain([Title::Premiere]);
        titles.flat_map(Title::objects).map(|object| self.bytes_of(object) as u64).sum()
    }

    /// The schedule of one player, long enough for the whole run.
    pub(super) fn schedule(self, player: u32) -> Schedule {
        let mut rng = StdRng::seed_from_u64(self.seed.rotate_left(32) ^ u64::from(player));
        let mut popularity = Profile::Zipf.begin(self.titles as usize, rng.random());
        let (arrival, mut plays) = match player < self.players - self.players / 3 {
            true => ((self.start_of(Phase::Steady) / 2).mul_f64(rng.random()), Vec::new()),
            false => (self.start_of(Phase::Premiere), vec![(Title::Premiere, PREMIERE_SEGMENTS)]),
        };
        let mut end = arrival;
        while end < self.duration() {
            let segments = match rng.random_bool(ABANDONED_SHARE) {
                true => rng.random_range(1..TITLE_SEGMENTS),
                false => TITLE_SEGMENTS,
            };
            plays.push((Title::Catalogue(popularity.next()), segments));
            end += SEGMENT * segments;
        }
        Schedule { arrival, plays }
    }
}

impl Phase {
    pub(super) const ALL: [Phase; 8] = [
        Phase::Cold,
        Phase::Steady,
        Phase::Premiere,
        Phase::RegionalDown,
        Phase::RegionalBack,
        Phase::ShieldDown,
        Phase::Purge,
        Phase::ShieldBack,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Phase::Cold => "cold",
            Phase::Steady => "steady",
            Phase::Premiere => "premiere",
            Phase::RegionalDown => "regional down",
            Phase::RegionalBack => "regional back",
            Phase::ShieldDown => "shield down",
            Phase::Purge => "purge, shield down",
            Phase::ShieldBack => "shield back",
        }
    }
}

impl Title {
    /// Its playlist, and then its segments.
    pub(super) fn objects(self) -> impl Iterator<Item = Object> {
        let count = match self {
            Title::Catalogue(_) => TITLE_SEGMENTS,
            Title::Premiere => PREMIERE_SEGMENTS,
        };
        let segments = std::iter::once(None).chain((0..count).map(Some));
        segments.map(move |segment| Object { title: self, segment })
    }

    pub(super) fn directory(self, prefix: &str) -> String {
        match self {
            Title::Catalogue(rank) => format!("{prefix}/title-{rank}"),
            Title::Premiere => format!("{prefix}/premiere"),
        }
    }
}

impl Object {
    pub(super) fn path(self, prefix: &str) -> String {
        let directory = self.title.directory(prefix);
        match self.segment {
            Some(number) => format!("{directory}/{number}.ts"),
            None => format!("{directory}/index.m3u8"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedules(settings: Settings) -> Vec<Schedule> {
        (0..settings.players).map(|player| settings.schedule(player)).collect()
    }

    #[test]
    fn the_seed_decides_the_schedules() {
        let settings = Settings::DEFAULT;
        assert_eq!(schedules(settings), schedules(settings));
        assert_ne!(schedules(settings), schedules(Settings { seed: 8, ..settings }));
    }

    #[test]
    fn a_third_starts_the_premiere_at_once_and_the_rest_arrives_while_cold() {
        let settings = Settings::DEFAULT;
        let (premiere, rest): (Vec<_>, Vec<_>) =
            schedules(settings).into_iter().partition(|own| own.plays[0].0 == Title::Premiere);
        assert_eq!((premiere.len(), rest.len()), (90, 180));
        assert!(premiere.iter().all(|own| own.arrival == Duration::from_secs(50)));
        assert!(rest.iter().all(|own| settings.phase_at(own.arrival) == Phase::Cold));
    }
}
