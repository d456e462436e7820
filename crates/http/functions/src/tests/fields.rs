//! Headers and cookies, which a function gets when it looks at them.

use http::{HeaderMap, HeaderName, Method};
use model::Path;
use policy::function::{self, AskedNow, FunctionRequest, RequestFields, Returned};
use ports::{FunctionCall, Functions};
use serde_json::{Value, json};

use super::{AMPLE, call};
use crate::Engine;
use crate::script::Script;

const SENT: &str = "a:1|b:2|b:3|__proto__:4|x-real-ip:5|cookie:c=6; d=7";

fn request() -> (FunctionRequest, Path) {
    let path = Path::parse("/a").unwrap();
    (FunctionRequest::of(&Method::GET, &path), path)
}

fn headers(lines: &str) -> HeaderMap {
    let lines = lines.split('|').filter_map(|line| line.split_once(':'));
    lines
        .map(|(name, value)| (name.parse::<HeaderName>().unwrap(), value.parse().unwrap()))
        .collect()
}

fn with_fields(body: &str, lines: &str) -> FunctionCall {
    let code = format!(
        "function handler(event) {{ const r = event.request; const h = r.headers; {body}; }}"
    );
    let fields = RequestFields { host: "shop.example".into(), headers: headers(lines).into() };
    FunctionCall { request: request().0.to_text(), fields, ..call(&code, &json!({})) }
}

fn script(call: &FunctionCall) -> Script {
    Script::with_limits(&call.function.code, AMPLE).unwrap()
}

/// The request after the function, unless its result is refused.
fn outcome(script: &Script, call: &FunctionCall) -> Option<AskedNow> {
    let (request, path) = request();
    let result = script.run(call).result.unwrap();
    let Ok((Returned::Request(now), _)) = function::returned(&result) else { panic!("{result}") };
    request.changed(&now, &path, &call.fields).ok()
}

/// The same call with an event of plain objects, as in `shoal function test`.
fn with_whole_event(call: &FunctionCall) -> FunctionCall {
    let [headers, cookies] = [function::FieldSelection::Headers, function::FieldSelection::Cookies]
        .map(|it| call.fields.to_text(&it).unwrap());
    let line = call.request.strip_suffix('}').unwrap();
    let event = format!(r#"{{"request":{line},"headers":{headers},"cookies":{cookies}}}}}"#);
    FunctionCall { event, request: String::new(), ..call.clone() }
}

#[test]
fn a_function_cannot_tell_fields_from_plain_objects() {
    let steps = [
        "",
        "seen.push(h.a, h.host, h.missing, h['x-real-ip'], h.cookie, h.A, h['\\ud800'])",
        "seen.push(h.b, h.__proto__, h.constructor === Object)",
        "seen.push('a' in h, 'e' in h, h.hasOwnProperty('b'))",
        "seen.push(Object.getOwnPropertyDescriptor(h, 'b'))",
        "seen.push(Object.keys(h))",
        "for (const name in h) seen.push(name)",
        "seen.push(r.cookies.c, r.cookies.e)",
        "if (h.b) h.b.value = 'x'",
        "h.e = { value: 'x' }",
        "h.a = { value: 'x' }",
        "h.A = { value: 'x' }",
        "h.host = { value: 'x' }",
        "h['x-real-ip'] = { value: 'x' }",
        "Object.create(h).a = { value: 'x' }",
        "Object.defineProperty(h, 'f', { value: { value: 'x' }, enumerable: true, configurable: true })",
        "delete h.b",
        "delete r.cookies.c",
        "delete r.headers",
        "Object.isFrozen(r) || (r.cookies = {})",
        "r.headers = { a: h.a }",
        "r.querystring = h",
        "Object.isFrozen(r) || (r.cookies = h)",
        "Object.setPrototypeOf(h, Object.freeze({ a: { value: 'x' } }))",
        "Object.freeze(h)",
        "Object.freeze(r)",
        "r.toJSON = () => ({ uri: '/b', cookies: {} })",
    ];
    let all = steps.map(|step| format!("() => {{ {step} }}")).join(",");
    let body = format!(
        "const seen = [];
        const [first, second, isCopied] = JSON.parse(r.rawQueryString());
        const steps = [{all}];
        try {{ steps[first](); steps[second](); }} catch {{ seen.push('error'); }}
        Reflect.set(r, 'uri', '/' + encodeURIComponent(JSON.stringify(seen)));
        return isCopied ? {{ ...r }} : r"
    );
    let call = with_fields(&body, SENT);
    let script = script(&call);
    for (first, second) in
        (0..steps.len()).flat_map(|first| (0..steps.len()).map(move |it| (first, it)))
    {
        for is_copied in [false, true] {
            let query = Some(json!([first, second, is_copied]).to_string());
            let call = FunctionCall { query, ..call.clone() };
            let whole = outcome(&script, &with_whole_event(&call));
            assert_eq!(outcome(&script, &call), whole, "{}; {}", steps[first], steps[second]);
        }
    }
}

#[test]
fn a_result_has_only_the_headers_that_the_function_has_touched() {
    let call = with_fields("h.e = h.a; delete h.b; return r", SENT);
    let result: Value = serde_json::from_str(&script(&call).run(&call).result.unwrap()).unwrap();
    assert_eq!(
        result["request"]["headers"],
        json!({ "a": { "value": "1" }, "e": { "value": "1" } })
    );
    let expected = headers("a:1|e:1|__proto__:4|x-real-ip:5|cookie:c=6; d=7");
    assert_eq!(outcome(&script(&call), &call).unwrap().headers, expected);
}

#[tokio::test]
async fn a_result_is_remembered_for_the_viewers_who_agree_in_what_it_has_read() {
    let others = [
        "a:2|b:1|cookie:c=1",
        "a:1|b:2|cookie:c=1",
        "a:1|b:1|cookie:c=2",
        "a:1|b:1|e:1|cookie:c=1",
    ];
    for (body, known) in [
        ("r.uri += '/index.html'; return r", [1, 1, 1, 1]),
        ("return { ...r }", [1, 1, 0, 1]),
        ("r.uri += h.a.value; return r", [0, 1, 1, 1]),
        ("return h.a.value === '1' && h.b.value === '1' ? r : { statusCode: 401 }", [0, 0, 1, 1]),
        ("return 'e' in h ? { statusCode: 401 } : r", [1, 1, 1, 0]),
        ("return r.cookies.c.value === '1' ? r : { statusCode: 401 }", [1, 1, 0, 1]),
        ("r.uri += Object.keys(h).length; return r", [0, 0, 1, 0]),
        ("return { statusCode: 200, headers: h }", [0, 0, 1, 0]),
    ] {
        let engine = Engine::default();
        let first = with_fields(body, "a:1|b:1|cookie:c=1");
        engine.call(first.clone()).await.unwrap();
        assert!(engine.remembers(&first), "{body}");
        let found = others.map(|lines| engine.remembers(&with_fields(body, lines)));
        assert_eq!(found, known.map(|it| it == 1), "{body}");
    }
}

#[tokio::test]
async fn viewers_in_different_branches_do_not_displace_each_other() {
    let engine = Engine::default();
    let calls =
        ["a:1", "b:1"].map(|it| with_fields("return h.a || h.b ? r : { statusCode: 401 }", it));
    for call in calls.iter().chain(&calls) {
        engine.call(call.clone()).await.unwrap();
    }
    assert!(calls.iter().all(|it| engine.remembers(it)));
}

#[test]
fn jobs_behind_one_that_fails_do_not_run_in_the_next_call() {
    let body = "const wait = async (turns) => { while (turns--) await 0; };
        Date.now();
        if (!h.a) return wait(20).then(() => r);
        const own = r.cookies;
        wait(9).then(() => { r.cookies = own; });
        let fails = false;
        class Failing extends Promise {
            constructor(run) {
                super((resolve, reject) => run(() => { if (fails) throw 1; resolve(); }, reject));
            }
        }
        Failing.resolve().then(() => 0);
        fails = true;
        return r";
    let first = with_fields(body, "a:1|cookie:c=first");
    let second = FunctionCall { fields: with_fields(body, "cookie:c=2").fields, ..first.clone() };
    let script = script(&first);
    let done = script.run(&first);
    assert!(done.result.is_ok());
    assert!(!script.prepare_after(&done) || !script.run(&second).result.unwrap().contains("first"));
}
