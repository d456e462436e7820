//! The keys that a node has fetched from JWKS URLs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures_util::future::{BoxFuture, Shared};
use model::Moment;

/// Each key as JSON, with its `kid`.
pub type Keys = Arc<[(Option<String>, String)]>;

/// The keys of issuers of JWTs, by URL.
#[derive(Default)]
pub struct KeySets(pub Mutex<BTreeMap<String, KeySet>>);

#[derive(Clone)]
pub struct KeySet {
    /// The keys of the last fetch that succeeded, and its time.
    pub keys: Option<(Keys, Moment)>,
    /// The last fetch, which may still run, and when it began.
    pub fetch: (Shared<BoxFuture<'static, Option<Keys>>>, Moment),
}
