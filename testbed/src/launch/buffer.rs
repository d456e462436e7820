//! The buffer of a player, which drains in real time. Times count from the start of the run.

use std::time::Duration;

use super::plan::SEGMENT;

/// The most playing time that a player holds.
const CAPACITY: Duration = Duration::from_secs(10);

/// Playback starts with the first segment, and after a stall resumes with the next.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Buffer {
    /// When all received segments will have been played; none before playback starts.
    empty_at: Option<Duration>,
}

impl Buffer {
    /// The buffer after a segment has arrived.
    pub(super) fn with_segment(self, now: Duration) -> Buffer {
        Buffer { empty_at: Some(self.empty_at().max(now) + SEGMENT) }
    }

    pub(super) fn has_started(self) -> bool {
        self.empty_at.is_some()
    }

    /// For how long playback has been stalled. Waiting for the first segment is no stall.
    pub(super) fn stalled_for(self, now: Duration) -> Option<Duration> {
        now.checked_sub(self.empty_at?).filter(|stall| !stall.is_zero())
    }

    /// From when on there is room for another segment.
    pub(super) fn room_at(self) -> Duration {
        (self.empty_at() + SEGMENT).saturating_sub(CAPACITY)
    }

    pub(super) fn empty_at(self) -> Duration {
        self.empty_at.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    #[test]
    fn start_up_is_no_stall() {
        assert_eq!(Buffer::default().stalled_for(seconds(9)), None);
        assert_eq!(Buffer::default().with_segment(seconds(9)).empty_at(), seconds(11));
    }

    #[test]
    fn a_late_segment_stalls_playback_until_it_arrives() {
        let buffer = Buffer::default().with_segment(seconds(1));
        assert_eq!(buffer.stalled_for(seconds(2)), None);
        assert_eq!(buffer.stalled_for(seconds(3)), None);
        assert_eq!(buffer.stalled_for(seconds(8)), Some(seconds(5)));
        assert_eq!(buffer.with_segment(seconds(8)).empty_at(), seconds(10));
    }

    #[test]
    fn a_full_buffer_takes_segments_at_the_rate_of_playback() {
        let (mut buffer, mut now, mut requested) = (Buffer::default(), seconds(20), Vec::new());
        for _ in 0..8 {
            now = now.max(buffer.room_at());
            buffer = buffer.with_segment(now);
            assert!(buffer.empty_at() - now <= CAPACITY);
            requested.push(now.as_secs());
        }
        assert_eq!(requested, [20, 20, 20, 20, 20, 22, 24, 26]);
    }
}
