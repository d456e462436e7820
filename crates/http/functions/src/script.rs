//! A function in a runtime of its own.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use model::limits::functions::{LINE_BYTES_MAX, MEMORY_BYTES, STACK_BYTES, TIME_MAX};
use ports::FunctionCall;
use rquickjs::context::EvalOptions;
use rquickjs::promise::MaybePromise;
use rquickjs::{CatchResultExt, CaughtError, Context, Ctx, Function, Object, Persistent, Runtime};

use crate::call::{Done, Failure, Needs};
use crate::imports::{self, IMPORT};
use crate::native::{Host, Module, native, used_time};

const ENVIRONMENT: &str = include_str!("environment.js");
/// CPU time to compile or validate code. Ample, so that a busy machine refuses no good code.
const SETUP_TIME_MAX: Duration = TIME_MAX.saturating_mul(50);
/// Memory of a runtime while it compiles.
const SETUP_BYTES_MAX: usize = 8 * MEMORY_BYTES;
/// The accuracy with which the needed memory is found, in bytes.
const MEMORY_STEP: usize = 1_024;
/// How code is called in errors.
const FILE: &str = "function";
/// What follows the code.
const AFTER: &str = "\n;return typeof handler==='function'&&handler;})";

/// A function in a runtime of its own.
pub(crate) struct Script {
    // Values of a runtime must be dropped before it.
    environment: Persistent<Object<'static>>,
    call: Persistent<Function<'static>>,
    code: Persistent<Function<'static>>,
    context: Context,
    runtime: Runtime,
    host: Rc<Host>,
    limits: Limits,
}

/// What one call may use.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) memory_bytes: usize,
    pub(crate) time: Duration,
}

const LIMITS: Limits = Limits { memory_bytes: MEMORY_BYTES, time: TIME_MAX };

/// Checks that `code` compiles, and that its top level runs and defines a handler. `date` is the
/// time since 1970.
pub fn validate(code: &str, has_store: bool, date: Duration) -> Result<(), Failure> {
    let script = Script::with_limits(code, Limits { time: SETUP_TIME_MAX, ..LIMITS })?;
    script.host.values.replace(has_store.then(Arc::default));
    let (result, _) = script.execute(|ctx| {
        let start: Function<'_> = script.environment.clone().restore(ctx)?.get("start")?;
        start.call((script.code.clone().restore(ctx)?, date.as_millis() as f64))
    });
    result
}

/// Runs `call` in a runtime that nothing else uses. Also returns the memory that it needs: the
/// least with which it has a result.
pub fn run_once(call: &FunctionCall) -> (Done, u64) {
    let run = |memory_bytes| {
        let script = Script::with_limits(&call.function.code, Limits { memory_bytes, ..LIMITS });
        script.map_or_else(Done::refused, |script| script.run(call))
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
        Script::with_limits(code, LIMITS)
    }

    pub(crate) fn with_limits(code: &str, limits: Limits) -> Result<Script, Failure> {
        let broken = |error: rquickjs::Error| thrown(&error.to_string());
        let runtime = Runtime::new().map_err(broken)?;
        runtime.set_max_stack_size(STACK_BYTES);
        let context = Context::full(&runtime).map_err(broken)?;
        let host = Rc::new(Host::default());
        host.ends.set(Duration::MAX);
        let watched = host.clone();
        runtime.set_interrupt_handler(Some(Box::new(move || {
            let is_over = used_time() > watched.ends.get();
            watched.is_over.set(watched.is_over.get() || is_over);
            is_over
        })));
        runtime.set_memory_limit(SETUP_BYTES_MAX);
        let (environment, call, code) = context.with(|ctx| {
            let environment = caught(&ctx, environment(&ctx, &host))?;
            host.ends.set(used_time() + SETUP_TIME_MAX);
            let call: Function<'_> = caught(&ctx, environment.get("call"))?;
            let [call, code] = [call, compile(&ctx, code)?].map(|one| Persistent::save(&ctx, one));
            Ok((Persistent::save(&ctx, environment), call, code))
        })?;
        let script = Script { environment, call, code, context, runtime, host, limits };
        script.limit_memory();
        Ok(script)
    }

    /// Makes the runtime ready for another call, if that is possible. A job that is left would run in
    /// that call, even if the last one has a result.
    pub(crate) fn prepare_after(&self, last: &Done) -> bool {
        let is_ready = !self.runtime.is_job_pending();
        if is_ready && last.result.is_err() {
            self.runtime.run_gc();
        }
        is_ready
    }

    /// Calls the function once.
    pub(crate) fn run(&self, call: &FunctionCall) -> Done {
        self.host.values.replace(call.values.clone());
        self.host.fields.replace(Some(call.fields.clone()));
        let (result, time) = self.execute(|ctx| {
            let (function, code) =
                (self.call.clone().restore(ctx)?, self.code.clone().restore(ctx)?);
            let date = call.date.as_millis() as f64;
            let [event, request, response] =
                [&call.event, &call.request, &call.response].map(String::as_str);
            let given = (code, event, request, response, date, call.query.as_deref());
            function.call::<_, MaybePromise<'_>>(given)?.finish::<String>()
        });
        self.host.values.take();
        self.host.fields.take();
        let needs = Needs::of(result.as_ref().map_or("", String::as_str), self.host.read.take());
        let result = result.map(|said| said.get(1..).unwrap_or_default().to_owned());
        Done { result, needs, lines: self.host.lines.take(), time }
    }

    /// Runs `work` within the limits. Also returns its CPU time.
    ///
    /// If it needs a module, that is loaded and it starts again, which is safe since it has no
    /// effect but its result. So loading is never charged to a call, or cut short by its limits.
    fn execute<T>(
        &self,
        work: impl Fn(&Ctx<'_>) -> rquickjs::Result<T>,
    ) -> (Result<T, Failure>, Duration) {
        loop {
            let began = used_time();
            self.host.ends.set(began + self.limits.time);
            self.host.is_over.set(false);
            let result = self.context.with(|ctx| caught(&ctx, work(&ctx)));
            // What the call has left to be done later must not run in the next one.
            while !self.host.is_over.get() && self.runtime.is_job_pending() {
                if self.runtime.execute_pending_job().is_err() {
                    break;
                }
            }
            let time = used_time().saturating_sub(began);
            let result = if self.host.is_over.get() { Err(Failure::Slow) } else { result };
            let Some(module) = self.host.missing.take() else { return (result, time) };
            // Jobs that are left would run in the next attempt.
            let is_clean = !self.host.is_over.get() && !self.runtime.is_job_pending();
            match self.load(module) {
                Ok(()) if is_clean => self.host.lines.borrow_mut().clear(),
                loaded => return (loaded.and(Err(Failure::Slow)), time),
            }
        }
    }

    fn load(&self, (name, source): Module) -> Result<(), Failure> {
        self.host.ends.set(Duration::MAX);
        self.runtime.set_memory_limit(SETUP_BYTES_MAX + self.limits.memory_bytes);
        let loaded = self.context.with(|ctx| {
            let install = || {
                let install: Function<'_> =
                    self.environment.clone().restore(&ctx)?.get("install")?;
                install.call((name, ctx.eval::<Function<'_>, _>(source)?))
            };
            caught(&ctx, install())
        });
        self.runtime.run_gc();
        self.limit_memory();
        loaded
    }

    /// Allows calls their memory on top of what is in use.
    fn limit_memory(&self) {
        let used = usize::try_from(self.runtime.memory_usage().malloc_size).unwrap_or(0);
        self.runtime.set_memory_limit(used + self.limits.memory_bytes);
    }

    /// The memory that the runtime holds.
    #[cfg(test)]
    pub(crate) fn memory_bytes(&self) -> i64 {
        self.runtime.memory_usage().malloc_size
    }
}

fn environment<'js>(ctx: &Ctx<'js>, host: &Rc<Host>) -> rquickjs::Result<Object<'js>> {
    ctx.eval::<Function<'js>, _>(ENVIRONMENT)?.call((native(ctx, host)?,))
}

/// Compiles `code` as the body of a function that returns the handler.
fn compile<'js>(ctx: &Ctx<'js>, code: &str) -> Result<Function<'js>, Failure> {
    let text = format!("(function({IMPORT}){{'use strict';{}{AFTER}", imports::rewrite(code));
    let mut options = EvalOptions::default();
    options.filename = Some(FILE.to_owned());
    let compiled = caught(ctx, ctx.eval_with_options::<Function<'js>, _>(text.as_str(), options));
    let compiled = compiled.map_err(|failure| match failure {
        // The compiler would name a token of `AFTER`.
        Failure::Thrown { line: Some(line), .. } if line as usize > code.split('\n').count() => {
            let message = "SyntaxError: the brackets do not match at the end of the code".into();
            Failure::Thrown { message, line: u32::try_from(code.lines().count()).ok() }
        }
        failure => failure,
    })?;
    // Code that closes the function around it would run once, instead of once for each call.
    let written = Function::prototype(ctx.clone()).get::<_, Function<'js>>("toString");
    let written = written
        .and_then(|write| write.call::<_, String>((rquickjs::function::This(compiled.clone()),)));
    match written.is_ok_and(|written| ["(", &written, ")"].concat() == text) {
        true => Ok(compiled),
        false => Err(thrown("there are more closing brackets than opening ones")),
    }
}

fn thrown(message: &str) -> Failure {
    Failure::Thrown { message: message.to_owned(), line: None }
}

fn caught<T>(ctx: &Ctx<'_>, result: rquickjs::Result<T>) -> Result<T, Failure> {
    result.catch(ctx).map_err(|error| failure(&error))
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
