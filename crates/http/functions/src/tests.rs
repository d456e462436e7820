mod fields;
mod isolation;
mod node;
mod runtime;
mod samples;
#[path = "../../../../tests/skip.rs"]
mod skip;

use std::sync::Arc;
use std::time::Duration;

use control::functions::{Function, Values};
use model::LogPosition;
use policy::function::RequestFields;
use ports::{FunctionCall, FunctionFault, Functions};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::script::{Limits, Script};

/// For tests that are not about limits.
const AMPLE: Limits = Limits { memory_bytes: 64 << 20, time: Duration::from_secs(60) };

fn call(code: &str, event: &Value) -> FunctionCall {
    let name = "test".parse().unwrap();
    let version = LogPosition::ZERO;
    FunctionCall {
        function: Arc::new(Function { name, code: code.to_owned(), store: None, version }),
        values: None,
        event: event.to_string(),
        request: String::new(),
        fields: RequestFields::default(),
        response: String::new(),
        query: Some("a=1&b=2".into()),
        date: Duration::from_secs(1_700_000_000),
    }
}

#[test]
fn logs_that_are_cut_short_say_so() {
    use model::limits::functions::{LINE_BYTES_MAX, LINES_MAX};
    let logged = |lines: usize, bytes: usize| {
        let code = format!(
            "function handler() {{
                for (let i = 0; i < {lines}; i++) console.log('x'.repeat({bytes}));
                return {{}};
            }}"
        );
        Script::new(&code).unwrap().run(&call(&code, &json!({}))).lines
    };
    assert_eq!(logged(LINES_MAX, 1), vec!["x"; LINES_MAX]);
    assert!(logged(LINES_MAX + 2, 1).pop().unwrap().ends_with("the rest is not shown"));
    assert!(logged(1, LINE_BYTES_MAX)[0].ends_with('x'));
    assert!(logged(1, LINE_BYTES_MAX + 1)[0].ends_with('…'));
}

/// What `code` returns for an event with this URI.
fn run(code: &str) -> Result<Value, Failure> {
    let event = json!({ "request": { "method": "GET", "uri": "/a", "headers": {} } });
    let (done, _) = run_once(&call(code, &event));
    returned(done)
}

/// What `code` returns with [`AMPLE`] limits.
fn unhurried(code: &str) -> Result<Value, Failure> {
    returned(Script::with_limits(code, AMPLE)?.run(&call(code, &json!({}))))
}

fn returned(done: Done) -> Result<Value, Failure> {
    let result: Value = serde_json::from_str(&done.result?).unwrap();
    Ok(result.get("output").or_else(|| result.get("request")).cloned().unwrap_or_default())
}

fn value(expression: &str) -> Result<Value, Failure> {
    run(&format!("function handler(event) {{ return {expression}; }}"))
}

#[test]
fn a_function_has_cloudfronts_environment() {
    for (expression, expected) in [
        ("event.request.uri", json!("/a")),
        ("event.request.rawQueryString()", json!("a=1&b=2")),
        ("Date.now()", json!(1_700_000_000_000_u64)),
        ("new Date().toISOString()", json!("2023-11-14T22:13:20.000Z")),
        ("new Date(0).getTime()", json!(0)),
        (
            "require('crypto').createHash('md5').update('a').digest('hex')",
            json!("0cc175b9c0f1b6a831c399e269772661"),
        ),
        (
            "require('crypto').createHmac('sha256', 'key').update('ab').digest('base64url')",
            json!("XBwMlIy-9a19GR5G5ZAfoDlfhfaU-kYz9mWhpjcBe2U"),
        ),
        ("Buffer.from('aGk', 'base64').toString()", json!("hi")),
        ("Buffer.from('hä').toString('hex')", json!("68c3a4")),
        ("Buffer.concat([Buffer.from('a'), Buffer.from('b')]).toString()", json!("ab")),
        ("atob(btoa('ab'))", json!("ab")),
        ("require('querystring').parse('a=1&a=2&b=%20')", json!({ "a": ["1", "2"], "b": " " })),
        ("require('querystring').stringify({ a: ['1', '2'], b: ' ' })", json!("a=1&a=2&b=%20")),
        ("typeof fetch + typeof setTimeout + typeof process", json!("undefinedundefinedundefined")),
        ("(() => { const one = {}; one.toString = 1; return one; })()", json!({ "toString": 1 })),
        (
            "(() => { const one = new Error('a'); one.name = 'b'; return String(one); })()",
            json!("b: a"),
        ),
    ] {
        assert_eq!(value(expression), Ok(expected), "{expression}");
    }
    let waits =
        "import cf from 'cloudfront';\nasync function handler(event) { await null; return 1; }";
    assert_eq!(run(waits), Ok(json!(1)));
}

#[test]
fn a_request_is_there_when_a_function_looks() {
    let code = "function handler(event) {
        const first = event.request;
        event.request.uri += 'b';
        return [first.uri, Object.keys(event), event.request.rawQueryString()];
    }";
    let names = r#"["version","context","viewer","request""#;
    for (response, rest) in [("", ""), ("{}", r#","response""#)] {
        let (request, response) = (r#"{"uri":"/a"}"#.to_owned(), response.to_owned());
        let call = FunctionCall { request, response, ..call(code, &json!({ "viewer": 1 })) };
        let (done, _) = run_once(&call);
        let expected = format!(
            r#"{{"unread":{{"cookies":false}},"request":["/ab",{names}{rest}],"a=1&b=2"]}}"#
        );
        assert_eq!(done.result.unwrap(), expected);
    }
}

#[test]
fn errors_name_their_line() {
    for (code, expected) in [
        (
            "function handler(event) {\n  return missing;\n}",
            "line 2: ReferenceError: missing is not defined",
        ),
        ("function handler(event) {\n\n  throw new Error('no');\n}", "line 3: Error: no"),
        ("function handler(event) {\n  return +;\n}", "line 2: SyntaxError"),
        (
            "import cf from 'cloudfront';\nfunction handler() { return cf.kvs(); }",
            "line 2: Error: this function has no key-value store",
        ),
        ("var a = 1;", "there is no handler"),
        ("function handler() { throw 'a'; }", "a"),
        ("}); (function(){ function handler() {}", "closing brackets"),
    ] {
        let failure = run(code).unwrap_err().to_string();
        assert!(failure.contains(expected), "{code}: {failure}");
    }
}

#[test]
fn hostile_functions_end_in_an_error() {
    for code in [
        "while (true) {}",
        "/(a+)+$/.test('aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab')",
        "const a = []; while (true) a.push(new ArrayBuffer(1000));",
        "let a = 'a'; while (true) a += a;",
        "(function f() { f(); })()",
        "for (;;) { try { while (true) {} } catch (e) {} }",
        "eval('1')",
        "new Function('return 1')()",
        "(function () {}).constructor('return 1')()",
        "(async () => {}).constructor('return 1')()",
        "globalThis.a = 1",
        "a = 1",
        "Array.prototype.map = 1",
        "Object.prototype.toString = 1",
        "require('fs')",
    ] {
        let result = run(&format!("function handler(event) {{ {code}; return 1; }}"));
        assert!(result.is_err(), "{code}: {result:?}");
    }
}

#[test]
fn the_needed_memory_is_found() {
    let needs = |bytes: usize| {
        let code = format!("function handler() {{ return 'x'.repeat({bytes}).length; }}");
        run_once(&call(&code, &json!({}))).1
    };
    let (little, much) = (needs(10), needs(500_000));
    assert!(little < 20_000 && (500_000..600_000).contains(&much), "{little}, {much}");
}

#[test]
fn a_call_sees_nothing_of_another_one() {
    let code = "
        let count = 0;
        const seen = {};
        function handler(event) {
            count += 1;
            const before = seen.a;
            seen.a = 1;
            Promise.resolve().then(() => console.log('late'));
            return [count, before, typeof handler.mark, (handler.mark = 1)];
        }";
    let script = Script::new(code).unwrap();
    for _ in 0..3 {
        let done = script.run(&call(code, &json!({})));
        assert_eq!(done.result.unwrap(), r#"{"request":[1,null,"undefined",1]}"#);
        assert_eq!(done.lines, ["late"]);
    }
}

#[test]
fn functions_read_their_store() {
    let values: Values = serde_json::from_value(json!({
        "created": 1, "updated": 2, "bytes": 9, "values": { "a": "{\"b\":1}" },
    }))
    .unwrap();
    let code = "import cf from 'cloudfront';
        async function handler(event) {
            const store = cf.kvs();
            let missing = '';
            try { await store.get('b'); } catch (error) { missing = error.message; }
            const value = await store.get('a', { format: 'json' });
            return [value.b, await store.exists('b'), missing, (await store.meta()).keyCount];
        }";
    let call = FunctionCall { values: Some(Arc::new(values)), ..call(code, &json!({})) };
    let (done, _) = run_once(&call);
    assert_eq!(done.result.unwrap(), r#"{"request":[1,false,"KeyNotFound",1]}"#);
}

#[tokio::test]
async fn a_failure_costs_others_nothing() {
    let engine = Engine::default();
    let event = json!({ "request": {} });
    let [good, bad] = ["return event", "while (true) {}"]
        .map(|code| call(&format!("function handler(event) {{ {code}; }}"), &event));
    for _ in 0..20 {
        assert_eq!(engine.call(bad.clone()).await, Err(FunctionFault::Failed));
        assert!(engine.call(good.clone()).await.is_ok());
    }
    assert!(engine.failing().is_empty());
    for _ in 0..5 {
        assert!(engine.call(bad.clone()).await.is_err());
    }
    assert_eq!(engine.failing(), [("test".to_owned(), 1_700_000_000)]);
    let (_, counts) = engine.counts().pop_first().unwrap();
    assert_eq!((counts.calls, counts.failures), (45, 25));
}

#[tokio::test]
async fn remembered_results_end_a_failure() {
    let engine = Engine::default();
    let [good, bad] = ["return 1", "throw 1"].map(|code| {
        let code = format!("function handler(event) {{ {code}; }}");
        FunctionCall { request: "{}".into(), ..call(&code, &json!({ "request": {} })) }
    });
    let bad = FunctionCall { query: None, ..bad };
    engine.call(good.clone()).await.unwrap();
    assert!(engine.remembers(&good));
    for _ in 0..5 {
        assert!(engine.call(bad.clone()).await.is_err());
    }
    assert_eq!(engine.failing().len(), 1);
    for _ in 0..100 {
        engine.call(good.clone()).await.unwrap();
    }
    assert!(engine.failing().is_empty());
}

#[tokio::test]
async fn a_function_that_cannot_be_stopped_in_time_rests() {
    let engine = Engine::default();
    let event = json!({ "request": {} });
    let long = "const s = 'ab'.repeat(100000); while (true) s.indexOf('zz');";
    let [good, long] = [("good", "return event"), ("long", long)].map(|(name, code)| {
        let code = format!("function handler(event) {{ {code}; }}");
        let mut call = call(&code, &event);
        Arc::make_mut(&mut call.function).name = name.parse().unwrap();
        call
    });
    assert_eq!(engine.call(long.clone()).await, Err(FunctionFault::Failed));
    assert_eq!(engine.call(long).await, Err(FunctionFault::Busy));
    assert!(engine.call(good).await.is_ok());
}

#[test]
fn what_cloudfront_would_refuse_is_found() {
    let lines = |code: &str| check(code).into_iter().map(|one| one.line).collect::<Vec<_>>();
    let good = "import crypto from 'crypto';\n/'/; // class a\nfunction handler(event) {\n\
        if (await a) {} var a = 'class b';\n for (var i in a) {}\n const f = (...all) => all;\n \
        return event;\n}";
    assert!(lines(good).is_empty(), "{:?}", check(good));
    assert_eq!(
        lines("class A {}\n\nconst { a } = b;\nfor (const a of b) {}\n[...a]"),
        [1, 3, 4, 5]
    );
    assert_eq!(lines("/* a\n*/\nimport { parse } from 'querystring';"), [3]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    #[test]
    fn whatever_is_written_ends(parts in prop::collection::vec(prop::sample::select(vec![
        "while (true) {", "}", "for (;;)", "a += a;", "let a = 'x';", "handler(event);", "[1].map(",
        ")", "event.request", "= event", "function* g() {", "yield", "throw", "try {", "} catch {",
        "new Proxy({}, {", "get() {", "return", "'a'.repeat(1e6)", ".split('')", ".sort(", "() =>",
        "await", "async", "/(a*)*b/.test('aaaaaaaaaaaaaaaaaaaaaaaa')", "JSON.stringify(", "1e9",
        "new Array(", "Symbol.iterator", "{", "(", ";", ",", "new Map(", "Promise.all(", "then(",
    ]), 0..30)) {
        let code = format!("function handler(event) {{ {} \n}}", parts.join(" "));
        let (done, _) = run_once(&call(&code, &json!({ "request": {} })));
        prop_assert!(done.time < Duration::from_secs(1), "{code}: {:?}", done.time);
    }
}

#[tokio::test]
async fn a_result_that_can_only_be_the_same_is_not_computed_again() {
    let engine = Engine::default();
    // Whether the results for three requests are known before, and that of the last one afterwards.
    for (at, (body, known)) in [
        ("event.response.headers.a = { value: 'b' }; return event.response", [0, 1, 0, 1]),
        ("return { ...event.response, a: event.request.uri }", [0, 0, 0, 1]),
        ("return { ...event.response, a: event.viewer }", [0; 4]),
        ("return { ...event.response, a: Math.random() }", [0; 4]),
        ("return { ...event.response, a: new Date() }", [0; 4]),
        ("console.log('a'); return event.response", [0; 4]),
    ]
    .into_iter()
    .enumerate()
    {
        let code = format!("function handler(event) {{ {body}; }}");
        let mut call = call(&code, &json!({ "viewer": { "ip": "192.0.2.1" } }));
        let name = format!("function-{at}").parse().unwrap();
        call.function = Arc::new(Function { name, ..call.function.as_ref().clone() });
        let mut found = Vec::new();
        for (uri, status) in [("/a", 200), ("/b", 200), ("/b", 404)] {
            call.request = json!({ "uri": uri }).to_string();
            call.response = json!({ "statusCode": status, "headers": {} }).to_string();
            found.push(engine.remembers(&call));
            let results = [engine.call(call.clone()).await, engine.call(call.clone()).await];
            assert!(results[0].is_ok() && (known[3] == 0 || results[0] == results[1]), "{body}");
        }
        found.push(engine.remembers(&call));
        assert_eq!(found, known.map(|known| known == 1), "{body}");
    }
}
