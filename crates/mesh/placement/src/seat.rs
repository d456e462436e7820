//! The number by which rings and walks refer to a member of a view.

/// A member's number within one view, in the order of names. It may have another number in another
/// view.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Seat(pub(crate) u16);

impl Seat {
    /// The seat as an index into [`View::members`].
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}
