//! The structures of CloudFront's service model, under its names.
//!
//! A member with a default reads back as CloudFront fills it in; an `Option` is left out if it is
//! not set. Members that Shoal never honours are missing, so that setting one is an error.

mod behavior;
mod distribution;
mod keys;
mod policies;
mod requests;

use std::ops::Deref;

use serde::{Deserialize, Serialize};

pub(crate) use behavior::*;
pub(crate) use distribution::*;
pub(crate) use keys::*;
pub(crate) use policies::*;
pub(crate) use requests::*;

macro_rules! shapes {
    ($($(#[$outer:meta])* struct $name:ident {
        $($(#[$inner:meta])* $field:ident: $type:ty,)*
    })+) => {
        $(#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "PascalCase")]
        $(#[$outer])*
        pub(crate) struct $name { $($(#[$inner])* pub(crate) $field: $type,)* })+
    };
}
use shapes;

/// `Items`, which XML counts in a `Quantity`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct List<T> {
    #[serde(rename = "Items", default = "Vec::new")]
    pub(crate) items: Vec<T>,
}

impl<T> Default for List<T> {
    fn default() -> List<T> {
        List { items: Vec::new() }
    }
}

impl<T> Deref for List<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.items
    }
}

impl<T> FromIterator<T> for List<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> List<T> {
        List { items: items.into_iter().collect() }
    }
}

impl List<String> {
    pub(crate) fn of(items: impl IntoIterator<Item = impl ToString>) -> List<String> {
        items.into_iter().map(|item| item.to_string()).collect()
    }
}

fn number<const N: u32>() -> u32 {
    N
}
