//! Boxes a future without copying it.

use std::pin::Pin;

/// Like `Box::pin(make())`, for a large future on the path of a request.
///
/// `Box::pin` builds the future on the stack and copies all of it, although only its arguments are
/// set by then. Here the memory is there first, so the compiler writes them in place.
#[inline]
pub fn boxed<F: Future>(make: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::into_pin(Box::write(Box::new_uninit(), make()))
}
