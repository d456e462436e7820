//! `shoal get functions`.

use std::process::ExitCode;

use bytes::Bytes;
use http::Method;
use manage::view::{FunctionStatus, Functions};
use terminal::output::{self, BAD, DIM, paint};

use crate::client::Globals;
use crate::command::get::DEADLINE;

pub(super) async fn run(globals: &Globals) -> anyhow::Result<ExitCode> {
    let admin = &globals.admin;
    let answer = admin.expect(Method::GET, "/v1/functions", Bytes::new(), DEADLINE).await?;
    let all: Functions = admin.read(&answer)?;
    if all.functions.is_empty() && !globals.json {
        output::note("no functions: docs/guides/functions.md says what they are for");
        return Ok(ExitCode::SUCCESS);
    }
    globals.show(&all, || {
        let silent = all.silent.join(", ");
        let missing = paint(BAD, format!("no answer from {silent}: its calls are missing\n"));
        table(&all.functions) + if silent.is_empty() { "" } else { &missing }
    })?;
    Ok(ExitCode::SUCCESS)
}

fn table(functions: &[FunctionStatus]) -> String {
    let width = functions.iter().map(|one| one.name.len()).max().unwrap_or_default().max(8);
    let header = format!("{:<width$}  STAGE        CALLS     FAILED  COMPUTE  USED BY", "FUNCTION");
    let mut text = format!("{}\n", paint(DIM, header));
    for one in functions {
        let stage = match (one.is_published, one.is_up_to_date) {
            (false, _) => "not live",
            (true, true) => "live",
            (true, false) => "live, older",
        };
        let compute = format!("{:.1} %", one.compute_utilization);
        text += &format!(
            "{:<width$}  {stage:<11}  {:<8}  {:<6}  {compute:<7}  {}\n",
            one.name,
            one.calls,
            one.failures,
            one.used_by.join(", ")
        );
    }
    text
}
