//! Functions without JavaScript.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use policy::function::FieldSelection;
use ports::{FunctionCall, FunctionFault, Functions};
use serde_json::{Value, json};

/// Takes a function's code for the name of a header, and answers 401 to requests without it.
/// With the header `X-Rewrite`, it rewrites them to that path instead. With `X-Lower-Case`, it first
/// redirects to the path in lower case. With `X-Redirect`, it always redirects to that. With `X-Blur`,
/// it adds a parameter. From a path that begins with `/en/`, it only removes `/en`.
pub(crate) struct RequiredHeader;

impl Functions for RequiredHeader {
    fn call(&self, call: FunctionCall) -> BoxFuture<'static, Result<String, FunctionFault>> {
        let mut request: Value = serde_json::from_str(&call.request).unwrap();
        for (name, table) in
            [("headers", FieldSelection::Headers), ("cookies", FieldSelection::Cookies)]
        {
            request[name] = serde_json::from_str(&call.fields.to_text(&table).unwrap()).unwrap();
        }
        let uri = request["uri"].as_str().unwrap();
        let headers = &request["headers"];
        let lower = uri.to_lowercase();
        let result = if let Some(path) = uri.strip_prefix("/en/") {
            request["uri"] = format!("/{path}").into();
            json!({ "request": request })
        } else if headers.get("x-lower-case").is_some() && lower != uri {
            let headers = json!({ "location": { "value": lower } });
            json!({ "response": { "statusCode": 301, "headers": headers } })
        } else if let Some(location) = headers.get("x-redirect") {
            json!({ "response": { "statusCode": 301, "headers": { "location": location } } })
        } else if headers.get(&*call.function.code).is_some() {
            json!({ "request": request })
        } else if headers.get("x-blur").is_some() {
            request["querystring"]["blur"] = json!({ "value": "1" });
            json!({ "request": request })
        } else if let Some(path) = headers.get("x-rewrite").map(|it| it["value"].clone()) {
            request["uri"] = path;
            json!({ "request": request })
        } else {
            json!({ "response": { "statusCode": 401 } })
        };
        ready(Ok(result.to_string())).boxed()
    }

    fn refused(&self, _: &control::functions::Function, flaw: &policy::function::Flaw) {
        panic!("{flaw}");
    }
}
