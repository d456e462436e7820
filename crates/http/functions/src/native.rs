//! What `environment.js` asks of the program: digests, encodings, modules, the log, the store, and
//! the headers and cookies of the request.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use control::functions::Values;
use model::limits::functions::{LINE_BYTES_MAX, LINES_MAX};
use policy::function::{FieldSelection, RequestFields};
use rquickjs::{ArrayBuffer, Ctx, Exception, Function, Object};
use rustix::time::{ClockId, clock_gettime};

use crate::digest;

/// The name and the source of a module.
pub(crate) type Module = (&'static str, &'static str);

/// What the environment loads on first use.
const MODULES: [Module; 5] = [
    ("buffer", include_str!("modules/buffer.js")),
    ("crypto", include_str!("modules/crypto.js")),
    ("cwt", include_str!("modules/cwt.js")),
    ("querystring", include_str!("modules/querystring.js")),
    ("text", include_str!("modules/text.js")),
];

/// What a runtime asks the program.
#[derive(Default)]
pub(crate) struct Host {
    /// The processor time at which the call has to end.
    pub(crate) ends: Cell<Duration>,
    pub(crate) is_over: Cell<bool>,
    /// The module without which the call cannot go on.
    pub(crate) missing: Cell<Option<Module>>,
    pub(crate) values: RefCell<Option<Arc<Values>>>,
    pub(crate) fields: RefCell<Option<RequestFields>>,
    /// What the call has read of them.
    pub(crate) read: RefCell<Vec<FieldSelection>>,
    pub(crate) lines: RefCell<Vec<String>>,
}

/// The object through which it asks.
pub(crate) fn native<'js>(ctx: &Ctx<'js>, host: &Rc<Host>) -> rquickjs::Result<Object<'js>> {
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
    let decode = move |ctx: &Ctx<'js>, name: String, text: String| {
        digest::decode(&name, &text).ok_or_else(|| unknown(ctx, "unknown encoding"))
    };
    let as_string = move |ctx, name, text| decode(&ctx, name, text).map(|all| digest::binary(&all));
    native.set("decode", Function::new(ctx.clone(), as_string)?)?;
    let as_array = move |ctx: Ctx<'js>, name, text| {
        ArrayBuffer::new_copy(ctx.clone(), decode(&ctx, name, text)?)
    };
    native.set("bytes", Function::new(ctx.clone(), as_array)?)?;
    let loader = host.clone();
    let missing = move |ctx: Ctx<'js>, name: String| -> rquickjs::Result<()> {
        let module = MODULES.into_iter().find(|(known, _)| *known == name);
        loader.missing.set(loader.missing.get().or(module));
        Err(Exception::throw_internal(&ctx, "the module is not loaded yet"))
    };
    native.set("missing", Function::new(ctx.clone(), missing)?)?;
    let reader = host.clone();
    let header = move |name: String| reader.read(FieldSelection::Header(name));
    native.set("header", Function::new(ctx.clone(), header)?)?;
    for (name, table) in
        [("headers", FieldSelection::Headers), ("cookies", FieldSelection::Cookies)]
    {
        let reader = host.clone();
        native.set(name, Function::new(ctx.clone(), move || reader.read(table.clone()))?)?;
    }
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
    fn read(&self, selection: FieldSelection) -> Option<String> {
        let mut read = self.read.borrow_mut();
        let is_table = !matches!(selection, FieldSelection::Header(_));
        // Only the viewer decides how long it takes to convert a table, so the call has that time on top.
        let began = (is_table && !read.contains(&selection)).then(used_time);
        let text = self.fields.borrow().as_ref()?.to_text(&selection);
        if let Some(began) = began {
            self.ends.update(|ends| ends + used_time().saturating_sub(began));
        }
        read.push(selection);
        text
    }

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

/// The processor time that this thread has used.
pub(crate) fn used_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), time.tv_nsec.unsigned_abs() as u32)
}
