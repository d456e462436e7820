//! The port to what runs the functions of sites.

use std::sync::Arc;
use std::time::Duration;

use control::functions::{Function, Values};
use futures_util::future::BoxFuture;
use policy::function::{Flaw, RequestFields};

/// A call of a site's function.
#[derive(Clone, Debug)]
pub struct FunctionCall {
    /// The function.
    pub function: Arc<Function>,
    /// The content of its key-value store.
    pub values: Option<Arc<Values>>,
    /// The event, as JSON.
    pub event: String,
    /// Its request without headers and cookies, as JSON; empty if `event` is whole.
    pub request: String,
    /// Those two, unless `event` is whole.
    pub fields: RequestFields,
    /// Its response, as JSON; empty if `event` is whole, or if there is none yet.
    pub response: String,
    /// The query of the request as it was sent; none without a `?`.
    pub query: Option<String>,
    /// The date, in time since 1970.
    pub date: Duration,
}

/// Why a function has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FunctionFault {
    /// It failed, or needed too much time or memory.
    Failed,
    /// Its result is not valid.
    Invalid,
    /// It was not run, since too many calls wait.
    Busy,
}

/// Runs the functions of sites.
pub trait Functions: Send + Sync {
    /// Calls a function. The result is JSON for [`policy::function::returned`].
    fn call(&self, call: FunctionCall) -> BoxFuture<'static, Result<String, FunctionFault>>;
    /// Notes that the result of `function` was refused.
    fn refused(&self, function: &Function, flaw: &Flaw);
}
