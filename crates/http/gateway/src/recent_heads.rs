//! The heads of the latest hits on each thread, in the form that a protocol needs.
//!
//! Copying one takes a quarter of the time that making it does. It is used again for fields that are
//! equal in every byte, which those of an object are until its `Age` changes. So this helps with
//! objects that get several hits a second.

use std::cell::RefCell;

use bytes::BytesMut;
use http::HeaderMap;
use model::fields::Patched;

/// There are 256 slots.
const SLOT_BITS: u32 = 8;
/// Bytes of the largest fields that are kept, so that a thread needs about a megabyte.
const PACKED_BYTES_MAX: usize = 1024;

thread_local! {
    static MAPS: RefCell<Slots<HeaderMap>> = RefCell::default();
    static TEXTS: RefCell<Slots<Box<[u8]>>> = RefCell::default();
}

/// The same as [`Patched::unpack`], for HTTP/2 and HTTP/3.
pub(crate) fn unpack(head: Patched) -> HeaderMap {
    let known = MAPS.with_borrow_mut(|maps| maps.get(&head, |it| it.clone().unpack()).cloned());
    known.unwrap_or_else(|| head.unpack())
}

/// Adds to `out` what `write_lines` adds for `head`, for HTTP/1.
pub(crate) fn write(out: &mut BytesMut, head: &Patched, write_lines: fn(&mut BytesMut, &Patched)) {
    let make = |head: &Patched| {
        let mut text = BytesMut::new();
        write_lines(&mut text, head);
        text[..].into()
    };
    TEXTS.with_borrow_mut(|texts| match texts.get(head, make) {
        Some(text) => out.extend_from_slice(text),
        None => write_lines(out, head),
    });
}

struct Slots<T>(Box<[Slot<T>]>);

struct Slot<T> {
    /// The address of the last fields that were not found here. They are kept if they come again.
    missed: usize,
    kept: Option<Box<(Patched, T)>>,
}

impl<T> Default for Slots<T> {
    fn default() -> Slots<T> {
        Slots((0..1 << SLOT_BITS).map(|_| Slot { missed: 0, kept: None }).collect())
    }
}

impl<T> Slots<T> {
    /// What `make` makes of `head`, unless that is not worth keeping.
    #[inline]
    fn get(&mut self, head: &Patched, make: impl FnOnce(&Patched) -> T) -> Option<&T> {
        // A 200 and a 304 for one object have a slot each.
        let address = head.address() ^ usize::from(head.length().is_some());
        let hash = (address as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let slot = &mut self.0[(hash >> (u64::BITS - SLOT_BITS)) as usize];
        if slot.kept.as_deref().is_none_or(|(known, _)| known != head) {
            let is_repeated = std::mem::replace(&mut slot.missed, address) == address;
            if !is_repeated || head.packed_bytes() > PACKED_BYTES_MAX {
                return None;
            }
            // The next second begins with a miss again, in case the object has become rare.
            slot.missed = 0;
            let head = head.detached();
            let made = make(&head);
            slot.kept = Some(Box::new((head, made)));
        }
        slot.kept.as_deref().map(|(_, made)| made)
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;
    use http::header::ETAG;
    use model::Fields;
    use model::fields::Common;

    use super::*;

    fn values(out: &mut BytesMut, head: &Patched) {
        head.lines().for_each(|(_, value)| out.extend_from_slice(value));
    }

    #[test]
    fn a_kept_head_is_only_used_for_equal_fields() {
        let stored = |number: usize| Fields::pack(&HeaderMap::from_iter([(ETAG, number.into())]));
        // More objects than slots, and new objects at the addresses of freed ones.
        for number in 0..4 << SLOT_BITS {
            let fields = stored(number);
            for age in ["1", "1", "1", "2", "1", "2", "2", "2"] {
                let mut head = Patched::of(fields.clone());
                head.replace(Common::named("age"), age);
                let mut text = BytesMut::from("before ");
                write(&mut text, &head, values);
                assert_eq!(text, format!("before {number}{age}"));
                let map = unpack(head.clone());
                assert_eq!(map[ETAG], HeaderValue::from(number));
                assert_eq!(map, head.unpack());
            }
        }
    }

    #[test]
    fn a_kept_head_does_not_keep_its_object_in_memory() {
        let fields = Fields::pack(&HeaderMap::from_iter([(ETAG, HeaderValue::from(1))]));
        let maps = [(); 3].map(|()| unpack(Patched::of(fields.clone())));
        assert!(MAPS.with_borrow(|maps| maps.0.iter().any(|slot| slot.kept.is_some())));
        drop(maps);
        assert!(fields.packed().is_unique());
    }
}
