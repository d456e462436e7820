//! `shoal get functions`.

use manage::view::{FunctionStatus, Functions};
use model::resource::Kind;
use terminal::output::{self, BAD, paint};
use terminal::table::{Fit, Left, Table};

use crate::client::Globals;
use crate::command::get::{DEADLINE, retain_named};

pub(super) async fn run(name: Option<String>, globals: &Globals) -> anyhow::Result<()> {
    let mut all: Functions = globals.admin.get("/v1/functions", DEADLINE).await?;
    retain_named(&mut all.functions, Kind::Function, name.as_deref(), |one| &one.name)?;
    if all.functions.is_empty() && !globals.json {
        output::note("no functions: docs/guides/functions.md says what they are for");
        return Ok(());
    }
    globals.show(&all, || {
        let silent = all.silent.join(", ");
        let missing = paint(BAD, format!("no answer from {silent}: its calls are missing\n"));
        table(&all.functions) + if silent.is_empty() { "" } else { &missing }
    })
}

fn table(functions: &[FunctionStatus]) -> String {
    let mut table = Table::new([
        ("FUNCTION", Fit),
        ("STAGE", Left(11)),
        ("CALLS", Left(8)),
        ("FAILED", Left(6)),
        ("COMPUTE", Left(7)),
        ("USED BY", Fit),
    ]);
    for one in functions {
        let stage = match (one.is_published, one.is_up_to_date) {
            (false, _) => "not live",
            (true, true) => "live",
            (true, false) => "live, older",
        };
        let compute = format!("{:.1} %", one.compute_utilization);
        let [calls, failures] = [one.calls, one.failures].map(|count| count.to_string());
        let used_by = one.used_by.join(", ");
        table.row([one.name.clone(), stage.into(), calls, failures, compute, used_by]);
    }
    table.to_string()
}
