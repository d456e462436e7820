//! Functions without JavaScript.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use ports::{FunctionCall, FunctionFault, Functions};
use serde_json::{Value, json};

/// Takes a function's code for the name of a header, and answers 401 to requests without it.
pub(crate) struct RequiredHeader;

impl Functions for RequiredHeader {
    fn call(&self, call: FunctionCall) -> BoxFuture<'static, Result<String, FunctionFault>> {
        let request: Value = serde_json::from_str(&call.request).unwrap();
        let result = match request["headers"].get(&*call.function.code) {
            Some(_) => json!({ "request": request }),
            None => json!({ "response": { "statusCode": 401 } }),
        };
        ready(Ok(result.to_string())).boxed()
    }

    fn refused(&self, _: &control::functions::Function, flaw: &policy::function::Flaw) {
        panic!("{flaw}");
    }
}
