//! A function in a runtime of its own.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use control::functions::Values;
use model::limits::functions::{LINE_BYTES_MAX, LINES_MAX, MEMORY_BYTES, STACK_BYTES, TIME_MAX};
use rquickjs::context::EvalOptions;
use rquickjs::promise::MaybePromise;
use rquickjs::{
    CatchResultExt, CaughtError, Context, Ctx, Exception, Function, Object, Persistent, Runtime,
};
use rustix::time::{ClockId, clock_gettime};
use serve::FunctionCall;

use crate::call::{Done, Failure, Needs};
use crate::digest;

const ENVIRONMENT: &str = include_str!("environment.js");
/// The accuracy with which the needed memory is found, in bytes.
const MEMORY_STEP: usize = 1_024;
/// How code is called in errors.
const FILE: &str = "function";
/// What stands before the code, on its first line.
const BEFORE: &str = "(function(cf,require){'use strict';";
const AFTER: &str = "\n;return handler;})";

/// A function in a runtime of its own.
pub(crate) struct Script {
    // Values of a runtime must be dropped before it.
    call: Persistent<Function<'static>>,
    code: Persistent<Function<'static>>,
    context: Context,
    runtime: Runtime,
    host: Rc<Host>,
}

/// What a runtime asks the program.
#[derive(Default)]
struct Host {
    /// The processor time at which the call has to end.
    ends: Cell<Duration>,
    is_over: Cell<bool>,
    values: RefCell<Option<Arc<Values>>>,
    lines: RefCell<Vec<String>>,
}

/// Runs `call` in a runtime that nothing else uses. Also returns the memory that it needs: the
/// least with which it has a result.
pub fn run_once(call: &FunctionCall) -> (Done, u64) {
    let run = |memory| match Script::with_memory(&call.function.code, memory) {
        Ok(script) => script.run(call),
        Err(failure) => Done::refused(failure),
    };
    let done = run(MEMORY_BYTES);
    let (mut little, mut enough) = (0, MEMORY_BYTES);
    while done.result.is_ok() && enough - little > MEMORY_STEP {
        let between = (little + enough) / 2;
        match run(between).result {
            Ok(_) => enough = between,
            Err(_) => little = between,
        }
    }
    (done, enough as u64)
}

impl Script {
    /// Compiles `code` in a new runtime.
    pub(crate) fn new(code: &str) -> Result<Script, Failure> {
        Script::with_memory(code, MEMORY_BYTES)
    }

    fn with_memory(code: &str, memory: usize) -> Result<Script, Failure> {
        let broken = |error: rquickjs::Error| thrown(&error.to_string());
        let runtime = Runtime::new().map_err(broken)?;
        runtime.set_max_stack_size(STACK_BYTES);
        let context = Context::full(&runtime).map_err(broken)?;
        let host = Rc::new(Host::default());
        host.ends.set(Duration::MAX);
        let (call, code) = context.with(|ctx| {
            let prepared = prepare(&ctx, &host, code);
            prepared
                .map(|(call, code)| (Persistent::save(&ctx, call), Persistent::save(&ctx, code)))
        })?;
        let used = runtime.memory_usage().malloc_size;
        runtime.set_memory_limit(usize::try_from(used).unwrap_or(0) + memory);
        let watched = host.clone();
        runtime.set_interrupt_handler(Some(Box::new(move || {
            let is_over = used_time() > watched.ends.get();
            watched.is_over.set(watched.is_over.get() || is_over);
            is_over
        })));
        Ok(Script { call, code, context, runtime, host })
    }

    /// Makes the runtime ready for another call after one that failed, if that is possible.
    pub(crate) fn recover(&self) -> bool {
        let is_ready = !self.runtime.is_job_pending();
        if is_ready {
            self.runtime.run_gc();
        }
        is_ready
    }

    /// Calls the function once.
    pub(crate) fn run(&self, call: &FunctionCall) -> Done {
        let began = used_time();
        self.host.ends.set(began + TIME_MAX);
        self.host.is_over.set(false);
        self.host.values.replace(call.values.clone());
        let mut result = self.context.with(|ctx| {
            let (function, code) =
                (self.call.clone().restore(&ctx), self.code.clone().restore(&ctx));
            let answered = function.and_then(|function| {
                let date = call.date.as_millis() as f64;
                let [event, request, response, query] =
                    [&call.event, &call.request, &call.response, &call.query].map(String::as_str);
                let given = (code?, event, request, response, date, query);
                let answer: MaybePromise<'_> = function.call(given)?;
                answer.finish::<String>()
            });
            answered.catch(&ctx).map_err(|error| failure(&error))
        });
        // What the call has left to be done later must not run in the next one.
        while !self.host.is_over.get() && self.runtime.is_job_pending() {
            if self.runtime.execute_pending_job().is_err() {
                break;
            }
        }
        if self.host.is_over.get() {
            result = Err(Failure::Slow);
        }
        self.host.values.take();
        let needs = Needs::of(result.as_ref().map_or("", String::as_str));
        let result = result.map(|said| said.get(1..).unwrap_or_default().to_owned());
        let (lines, time) = (self.host.lines.take(), used_time().saturating_sub(began));
        Done { result, needs, lines, time }
    }
}

/// Builds the environment, and then the function in it.
fn prepare<'js>(
    ctx: &Ctx<'js>,
    host: &Rc<Host>,
    code: &str,
) -> Result<(Function<'js>, Function<'js>), Failure> {
    let native = native(ctx, host).catch(ctx).map_err(|error| failure(&error))?;
    let environment = ctx.eval::<Function<'js>, _>(ENVIRONMENT);
    let call = environment.and_then(|environment| environment.call::<_, Function<'js>>((native,)));
    let call = call.catch(ctx).map_err(|error| failure(&error))?;
    let text = [BEFORE, &without_import(code), AFTER].concat();
    let mut options = EvalOptions::default();
    options.filename = Some(FILE.to_owned());
    let code = ctx.eval_with_options::<Function<'js>, _>(text.as_str(), options);
    let code = code.catch(ctx).map_err(|error| failure(&error))?;
    // Code that closes the function around it would run once, instead of once for each call.
    let written = code.get::<_, Function<'js>>("toString");
    let written = written
        .and_then(|write| write.call::<_, String>((rquickjs::function::This(code.clone()),)));
    match written.is_ok_and(|written| ["(", &written, ")"].concat() == text) {
        true => Ok((call, code)),
        false => Err(thrown("there are more closing brackets than opening ones")),
    }
}

/// The code without the import of `cf`, which every function has.
fn without_import(code: &str) -> String {
    let start = code.trim_start();
    let line = start.split_inclusive(['\n', ';']).next().unwrap_or_default();
    let words: String = line.chars().filter(|one| !one.is_whitespace() && *one != ';').collect();
    match ["importcffrom'cloudfront'", "importcffrom\"cloudfront\""].contains(&words.as_str()) {
        true => code.replacen(line, if line.ends_with('\n') { "\n" } else { "" }, 1),
        false => code.to_owned(),
    }
}

fn native<'js>(ctx: &Ctx<'js>, host: &Rc<Host>) -> rquickjs::Result<Object<'js>> {
    let native = Object::new(ctx.clone())?;
    let unknown = |ctx: &Ctx<'js>, what: &str| Exception::throw_type(ctx, what);
    native.set(
        "digest",
        Function::new(
            ctx.clone(),
            move |ctx: Ctx<'js>, name: String, key: Option<String>, content: String| {
                digest::digest(&name, key.as_deref(), &content)
                    .ok_or_else(|| unknown(&ctx, "unknown digest"))
            },
        )?,
    )?;
    native.set(
        "encode",
        Function::new(ctx.clone(), move |ctx: Ctx<'js>, name: String, content: String| {
            digest::encode(&name, &content).ok_or_else(|| unknown(&ctx, "unknown encoding"))
        })?,
    )?;
    native.set(
        "decode",
        Function::new(ctx.clone(), move |ctx: Ctx<'js>, name: String, text: String| {
            digest::decode(&name, &text)
                .ok_or_else(|| unknown(&ctx, "this text is not in that encoding"))
        })?,
    )?;
    let said = host.clone();
    native.set("log", Function::new(ctx.clone(), move |line: String| said.say(line))?)?;
    let stored = host.clone();
    native
        .set("hasStore", Function::new(ctx.clone(), move || stored.values.borrow().is_some())?)?;
    let stored = host.clone();
    native.set(
        "value",
        Function::new(ctx.clone(), move |key: String| {
            let values = stored.values.borrow();
            values.as_ref().and_then(|values| Some(values.get(&key)?.to_owned()))
        })?,
    )?;
    let stored = host.clone();
    native.set(
        "meta",
        Function::new(ctx.clone(), move || {
            let values = stored.values.borrow();
            values.as_ref().map(|values| {
                vec![values.created as f64, values.updated as f64, values.len() as f64]
            })
        })?,
    )?;
    Ok(native)
}

impl Host {
    fn say(&self, line: String) {
        let mut lines = self.lines.borrow_mut();
        if lines.len() < LINES_MAX {
            let kept: String = line.chars().take(LINE_BYTES_MAX).collect();
            lines.push(if kept.len() < line.len() { kept + "…" } else { kept });
        } else if lines.len() == LINES_MAX {
            lines.push(format!("… more than {LINES_MAX} lines: the rest is not shown"));
        }
    }
}

fn thrown(message: &str) -> Failure {
    Failure::Thrown { message: message.to_owned(), line: None }
}

fn failure(error: &CaughtError<'_>) -> Failure {
    let (message, stack) = match error {
        CaughtError::Error(error) => (error.to_string(), None),
        CaughtError::Exception(exception) => {
            let name = exception.get::<_, String>("name").unwrap_or_else(|_| "Error".into());
            let message = exception.message().unwrap_or_default();
            (format!("{name}: {message}"), exception.stack())
        }
        CaughtError::Value(value) => {
            let text = value.clone().get::<rquickjs::Coerced<String>>();
            (text.map_or_else(|_| "something was thrown".into(), |text| text.0), None)
        }
    };
    let place = format!("{FILE}:");
    let line = stack.and_then(|stack| {
        let (_, place) = stack.split_once(&place)?;
        place.split(|one: char| !one.is_ascii_digit()).next()?.parse().ok()
    });
    Failure::Thrown { message: message.chars().take(LINE_BYTES_MAX).collect(), line }
}

/// The processor time that this thread has used.
fn used_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), time.tv_nsec.unsigned_abs() as u32)
}
