//! A simulated cache with the eviction of the real one (S3-FIFO): new objects stay only if they are
//! requested again, or come back soon.

use std::collections::{HashMap, VecDeque};

/// The share of the room for new objects.
const NEW_SHARE: u64 = 10;
/// Requests that are counted for one object.
const USES_MAX: u8 = 3;

/// A simulated cache.
#[derive(Default)]
pub(crate) struct Shelf {
    room: u64,
    objects: HashMap<u64, Object>,
    new: Queue,
    proven: Queue,
    /// The keys of new objects that have just left.
    gone: Queue,
    ghosts: HashMap<u64, u64>,
}

#[derive(Clone, Copy)]
struct Object {
    made_at: u64,
    bytes: u64,
    uses: u8,
}

/// Keys in the order in which they came, and the bytes of their objects.
#[derive(Default)]
struct Queue {
    keys: VecDeque<u64>,
    bytes: u64,
}

impl Queue {
    fn push(&mut self, key: u64, bytes: u64) {
        self.keys.push_back(key);
        self.bytes += bytes;
    }
}

impl Shelf {
    /// Removes everything. Without any `room`, it keeps all that comes.
    pub(crate) fn clear(&mut self, room: u64) {
        self.room = room;
        self.objects.clear();
        self.ghosts.clear();
        for queue in [&mut self.new, &mut self.proven, &mut self.gone] {
            queue.keys.clear();
            queue.bytes = 0;
        }
    }

    /// When the origin made the object under `key`, if it is there.
    pub(crate) fn find(&mut self, key: u64) -> Option<u64> {
        let object = self.objects.get_mut(&key)?;
        object.uses = (object.uses + 1).min(USES_MAX);
        Some(object.made_at)
    }

    /// Keeps an object that the origin made at `made_at`. Returns whether another one had to go.
    pub(crate) fn keep(&mut self, key: u64, made_at: u64, bytes: u64) -> bool {
        if let Some(object) = self.objects.get_mut(&key) {
            object.made_at = made_at;
            return false;
        }
        if self.room > 0 && bytes > self.room {
            return true;
        }
        match self.ghosts.remove(&key) {
            Some(remembered) => {
                self.gone.bytes -= remembered;
                self.proven.push(key, bytes);
            }
            None => self.new.push(key, bytes),
        }
        self.objects.insert(key, Object { made_at, bytes, uses: 0 });
        let is_full = self.room > 0 && self.new.bytes + self.proven.bytes > self.room;
        while self.room > 0 && self.new.bytes + self.proven.bytes > self.room {
            self.make_room();
        }
        is_full
    }

    fn make_room(&mut self) {
        let is_new = self.new.bytes > self.room / NEW_SHARE || self.proven.keys.is_empty();
        let queue = if is_new { &mut self.new } else { &mut self.proven };
        let Some(key) = queue.keys.pop_front() else { return };
        let Some(object) = self.objects.get_mut(&key) else { return };
        let bytes = object.bytes;
        queue.bytes -= bytes;
        if object.uses > 0 {
            object.uses = if is_new { 0 } else { object.uses - 1 };
            self.proven.push(key, bytes);
            return;
        }
        self.objects.remove(&key);
        if is_new {
            self.remember(key, bytes);
        }
    }

    fn remember(&mut self, key: u64, bytes: u64) {
        self.gone.push(key, bytes);
        self.ghosts.insert(key, bytes);
        while self.gone.bytes > self.room {
            let Some(oldest) = self.gone.keys.pop_front() else { return };
            self.gone.bytes -= self.ghosts.remove(&oldest).unwrap_or_default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_does_not_push_out_what_is_popular() {
        let mut shelf = Shelf::default();
        shelf.clear(100 * 400);
        for round in 0..20 {
            for key in 0..50 {
                if shelf.find(key).is_none() {
                    shelf.keep(key, 0, 400);
                }
            }
            for at in 0..100 {
                shelf.keep(1_000 + 100 * round + at, 0, 400);
            }
        }
        assert_eq!((0..50).filter(|key| shelf.find(*key).is_some()).count(), 50);
        assert!(shelf.objects.len() <= 100 && shelf.ghosts.len() <= 100);
    }
}
