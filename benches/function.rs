//! What a function costs that adds a header field to responses: processor time of all threads, from
//! the response before it to the response after it. Once for the same response again and again, as
//! for a popular URL, and once for responses that are all different. Then how long such calls take
//! while others try endless loops.
//!
//! Budget: 30 µs for the same response; and at most 1.2 times as long for 99 of 100 calls. `cargo
//! bench -p functions`

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use control::functions::Function;
use functions::Engine;
use futures_util::future::join_all;
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::{LogPosition, Path};
use policy::function::{
    FunctionRequest, FunctionResponse, Occasion, RequestFields, Returned, event, returned,
};
use ports::{FunctionCall, Functions};
use rustix::time::{ClockId, clock_gettime};

const CALLS: u32 = 5_000;
const ROUNDS: usize = 9;
/// Calls at once, as on a busy edge.
const AT_ONCE: u32 = 50;
const ADD: &str = "function handler(event) {
    var response = event.response;
    response.headers['strict-transport-security'] = { value: 'max-age=63072000' };
    return response;
}";
const LOOP: &str = "function handler(event) { while (true) {} }";

fn main() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime");
    let engine = Arc::new(Engine::default());
    let [add, endless] = [("add", ADD), ("endless", LOOP)].map(|(name, code)| {
        let (name, code) = (name.parse().expect("a name"), code.to_owned());
        Arc::new(Function { name, code, store: None, version: LogPosition::ZERO })
    });
    for (what, is_new) in [("the same response", 0), ("different responses", 1)] {
        let mut costs = Vec::new();
        for round in 0..ROUNDS as u32 {
            let before = used();
            for at in 0..CALLS / AT_ONCE {
                let number = |one| is_new * (round * CALLS + at * AT_ONCE + one);
                let calls = (0..AT_ONCE).map(|one| answer(&engine, &add, number(one)));
                runtime.block_on(join_all(calls));
            }
            costs.push((used() - before).as_secs_f64() * 1e6 / f64::from(CALLS));
        }
        say(&format!("adding a field to {what}: {:.1} µs of processor time", median(costs)));
    }

    let calm = slowest(&runtime, &engine, &add);
    let is_over = Arc::new(AtomicBool::new(false));
    let hostile = std::thread::spawn({
        let (engine, is_over) = (engine.clone(), is_over.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime");
        move || {
            while !is_over.load(Ordering::Relaxed) {
                let ended = runtime.block_on(engine.call(call(&endless, String::new())));
                assert!(ended.is_err(), "it never returns");
                std::thread::park_timeout(Duration::from_millis(50));
            }
        }
    });
    let disturbed = slowest(&runtime, &engine, &add);
    is_over.store(true, Ordering::Relaxed);
    hostile.join().expect("it does not panic");
    say(&format!(
        "99 of 100 calls take up to {calm:.0} µs, and {disturbed:.0} µs beside 20 endless loops a \
         second: {:.2} times as long",
        disturbed / calm
    ));
}

/// How long 99 of 100 calls take at most, in microseconds.
fn slowest(runtime: &tokio::runtime::Runtime, engine: &Engine, function: &Arc<Function>) -> f64 {
    let mut times: Vec<f64> = (0..10 * CALLS)
        .map(|at| {
            let began = now();
            runtime.block_on(answer(engine, function, at));
            began.elapsed().as_secs_f64() * 1e6
        })
        .collect();
    times.sort_by(f64::total_cmp);
    times[times.len() * 99 / 100]
}

/// What a node does with a response of this age for which there is a function.
async fn answer(engine: &Engine, function: &Arc<Function>, age: u32) {
    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("content-type", "text/html"),
        ("cache-control", "max-age=60"),
        ("etag", "\"6f1e\""),
        ("accept-ranges", "bytes"),
        ("via", "1.1 edge"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.insert("age", age.into());
    let path = Path::parse("/index.html?a=1").expect("a path");
    let request = FunctionRequest::of(&Method::GET, &path);
    let response = FunctionResponse::of(StatusCode::OK, &headers);
    let occasion = Occasion {
        distribution_domain_name: "shop.example".into(),
        distribution_id: "shop".into(),
        event_type: "viewer-response",
        request_id: "1".into(),
    };
    let event = event(&occasion, "203.0.113.7".into());
    let call = FunctionCall {
        request: request.to_text(),
        fields: RequestFields { host: "shop.example".into(), headers: headers.clone().into() },
        response: response.to_text(),
        ..call(function, event)
    };
    let result = engine.call(call).await.expect("a result");
    let Ok((Returned::Response(now), _)) = returned(&result) else { panic!("{result}") };
    let changed = response.changed(&now, &headers).expect("it is valid");
    assert_eq!(changed.headers.len(), headers.len() + 1);
}

fn call(function: &Arc<Function>, event: String) -> FunctionCall {
    let (function, query, date) = (function.clone(), None, Duration::from_secs(1));
    FunctionCall {
        function,
        values: None,
        event,
        request: String::new(),
        fields: RequestFields::default(),
        response: String::new(),
        query,
        date,
    }
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all[all.len() / 2]
}

fn used() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), time.tv_nsec.unsigned_abs() as u32)
}

#[expect(clippy::disallowed_methods, reason = "it measures")]
fn now() -> Instant {
    Instant::now()
}

fn say(what: &str) {
    writeln!(std::io::stdout(), "{what}").expect("an output");
}
