//! The log line of a viewer's request.
//!
//! As text it has columns: time, viewer, method, URL, status, bytes, duration, outcome,
//! distribution, and sometimes a detail: why the request failed, or why its response was not
//! stored. Of a WebSocket, it says who ended it, and is followed by the bytes that the viewer sent.
//! Last are the rules that it has met, and `id=` with its request id. A missing value is a `-`. As
//! JSON the same values are fields.

use std::fmt::{self, Debug};
use std::time::Duration;

use ports::Account;
use ports::account::Url;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The target of events that are such lines.
pub(crate) const TARGET: &str = "request";

/// Logs the request, if it was a viewer's and anybody wants to know.
pub(crate) fn log(account: &Account) {
    let Some(viewer) = account.viewer else { return };
    let has_url = account.host.is_some() && account.path.is_some();
    // The names are those of the JSON fields; `Columns` depends on their order and endings.
    tracing::info!(
        target: TARGET,
        %viewer,
        method = %account.method,
        url = has_url.then(|| display(Url(account))),
        status = account.status.as_u16(),
        sent_bytes = account.sent_bytes,
        took_ms = milliseconds(account.took),
        outcome = %account.outcome().as_str(),
        distribution = account.distribution.as_ref().map(display),
        detail = account.detail.map(display),
        received_bytes = account.received_bytes,
        rules = account.rules.as_ref().map(|rules| display(rules.names())),
        request_id = account.request_id.as_ref().and_then(|id| id.to_str().ok()).map(display),
    );
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_micros() as f64 / 1_000.0
}

/// Writes the fields of an event as columns.
pub(super) struct Columns;

impl<S, N> FormatEvent<S, N> for Columns
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        SystemTime.format_time(&mut writer)?;
        let mut line = Line { written: 0, writer: &mut writer, result: Ok(()) };
        event.record(&mut line);
        line.result?;
        writeln!(writer)
    }
}

struct Line<'a, 'b> {
    written: usize,
    writer: &'a mut Writer<'b>,
    result: fmt::Result,
}

impl Visit for Line<'_, '_> {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() == "request_id" {
            self.result = self.result.and(write!(self.writer, " id={value:?}"));
            return;
        }
        let missing = " -".repeat(field.index() - self.written);
        let unit = match field.name() {
            name if name.ends_with("_bytes") => "B",
            name if name.ends_with("_ms") => "ms",
            _ => "",
        };
        let written = write!(self.writer, "{missing} {value:?}{unit}");
        self.written = field.index() + 1;
        self.result = self.result.and(written);
    }
}

#[cfg(test)]
mod tests {
    use http::{Method, StatusCode};
    use model::{Moment, Tier, Viewer};
    use policy::Scheme;
    use ports::account::{Fault, Verdict};
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;
    use crate::system::logging::tests::Sheet;

    /// The line without its time.
    fn line(account: &Account) -> String {
        let sheet = Sheet::default();
        let layer = tracing_subscriber::fmt::layer().with_writer(sheet.clone());
        let subscriber = tracing_subscriber::registry().with(layer.event_format(Columns));
        tracing::subscriber::with_default(subscriber, || log(account));
        let text = sheet.text();
        text.split_once(' ').map(|(_, rest)| rest.to_owned()).unwrap_or_default()
    }

    fn account() -> Account {
        Account {
            viewer: Some(Viewer::at([198, 51, 100, 7].into())),
            scheme: Some(Scheme::Https),
            ..Account::open(Moment::START, Tier::Edge, Method::GET)
        }
    }

    #[test]
    fn a_request_is_one_line_of_columns() {
        let hit = Account {
            distribution: Some("shop".parse().unwrap()),
            host: Some(model::Host::parse("shop.example").unwrap()),
            path: Some(model::Path::parse("/a?b=c").unwrap()),
            verdict: Verdict::Hit,
            sent_bytes: 5312,
            took: Duration::from_micros(87),
            ..account()
        };
        let text = "198.51.100.7 GET https://shop.example/a?b=c 200 5312B 0.087ms hit shop\n";
        assert_eq!(line(&hit), text);
    }

    #[test]
    fn a_websocket_has_the_bytes_of_both_directions() {
        let ended = Account {
            distribution: Some("shop".parse().unwrap()),
            status: StatusCode::SWITCHING_PROTOCOLS,
            detail: Some("ended-by-viewer"),
            sent_bytes: 9,
            received_bytes: Some(7),
            ..account()
        };
        let text = "198.51.100.7 GET - 101 9B 0.0ms local shop ended-by-viewer 7B\n";
        assert_eq!(line(&ended), text);
    }

    #[test]
    fn what_is_missing_is_a_dash() {
        let refused = Account {
            status: StatusCode::BAD_REQUEST,
            fault: Some(Fault::Request),
            detail: Some("bad-host"),
            ..account()
        };
        assert_eq!(line(&refused), "198.51.100.7 GET - 400 0B 0.0ms refused - bad-host\n");
    }

    #[test]
    fn requests_of_other_nodes_are_not_logged() {
        assert_eq!(line(&Account { viewer: None, ..account() }), "");
    }
}
