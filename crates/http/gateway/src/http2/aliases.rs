//! Stand-ins for paths that h2 refuses and nginx accepts: those with quotation marks or angle
//! brackets in their query, or with bytes that are not UTF-8.
//!
//! h2 gets an alias in place of such a path ([`super::frames`]), and the request gets its path back
//! here. An alias is a number behind a `?`, with which no valid `:path` begins. It is as long as
//! its path, so HPACK's dynamic table has the size that the viewer expects, and the viewer can
//! refer to the entry again.

use std::collections::VecDeque;

use model::limits::streams::{VIEWER_ALIASES_BYTES_MAX, VIEWER_ALIASES_MAX};
use parking_lot::Mutex;

use crate::refusal::Refusal;

/// The latest aliases of one connection.
#[derive(Default)]
pub(crate) struct Aliases(Mutex<Table>);

#[derive(Default)]
struct Table {
    /// The number of the oldest path. Numbers are never used again.
    first: usize,
    paths: VecDeque<Box<[u8]>>,
    bytes: usize,
}

impl Aliases {
    /// An alias for `path`; none if the path is too short for the next number.
    pub(super) fn add(&self, path: &[u8]) -> Option<String> {
        let mut table = self.0.lock();
        let digits = path.len().checked_sub(1)?;
        let alias = format!("?{:0digits$x}", table.first + table.paths.len());
        if alias.len() != path.len() {
            return None;
        }
        table.bytes += path.len();
        table.paths.push_back(path.into());
        while table.paths.len() > VIEWER_ALIASES_MAX || table.bytes > VIEWER_ALIASES_BYTES_MAX {
            table.bytes -= table.paths.pop_front()?.len();
            table.first += 1;
        }
        Some(alias)
    }

    /// The path that `target` stands for, if it is an alias; an error if that is forgotten.
    pub(super) fn resolve(&self, target: &str) -> Result<Option<Box<[u8]>>, Refusal> {
        let Some(Ok(number)) = target.strip_prefix('?').map(|it| usize::from_str_radix(it, 16))
        else {
            return Ok(None);
        };
        let table = self.0.lock();
        let at = number.checked_sub(table.first).ok_or(Refusal::NotATarget)?;
        Ok(table.paths.get(at).cloned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forgotten_alias_never_stands_for_another_path() {
        for (bytes, kept) in [(8, VIEWER_ALIASES_MAX), (VIEWER_ALIASES_BYTES_MAX / 8, 8)] {
            let (aliases, path) = (Aliases::default(), vec![b'"'; bytes]);
            let oldest = aliases.add(&path).unwrap();
            (1..kept).for_each(|_| assert_eq!(aliases.add(&path).unwrap().len(), bytes));
            assert_eq!(aliases.resolve(&oldest), Ok(Some(path.clone().into())));
            aliases.add(&path).unwrap();
            assert_eq!(aliases.resolve(&oldest), Err(Refusal::NotATarget));
        }
    }
}
