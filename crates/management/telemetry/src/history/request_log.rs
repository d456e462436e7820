//! The table of errors, refusals and slow requests.

use std::time::Duration;

use model::DistributionName;
use model::limits::management::REQUEST_LOG_SECONDS_MAX;
use rusqlite::{Connection, OptionalExtension, Result, ToSql, params};
use wire::history::{FindRequests, RECORDS_MAX, RequestRecord};
use wire::traffic::{Ended, Wanted};

/// Rows that are selected for deletion at once: their ids take 2 MB.
const SELECTED_MAX: u32 = 250_000;
/// `rules` has one on each line.
pub(super) const SCHEMA: &str = "
    CREATE TABLE requests (
        at_ms INTEGER, site TEXT, status INTEGER, id TEXT, viewer TEXT, method TEXT, url TEXT,
        bytes INTEGER, took_us INTEGER, outcome TEXT, detail TEXT, rules TEXT, agent TEXT
    );
    CREATE INDEX by_time ON requests (at_ms);
    CREATE INDEX by_site ON requests (site, status, at_ms)";

pub(super) fn add(db: &Connection, records: &[RequestRecord]) -> Result<()> {
    let mut insert =
        db.prepare_cached("INSERT INTO requests VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)")?;
    for RequestRecord { id, site, ended, rules, agent } in records {
        let Ended { at_ms, viewer, method, url, status, bytes, took, outcome, detail } = ended;
        let [at_ms, bytes, took] = [*at_ms, *bytes, took.as_micros() as u64].map(u64::cast_signed);
        let rules = rules.join("\n");
        insert.execute(params![
            at_ms, site, status, id, viewer, method, url, bytes, took, outcome, detail, rules,
            agent
        ])?;
    }
    Ok(())
}

/// The rows that are too old at `now`, up to [`SELECTED_MAX`] in the order of the table.
pub(super) fn expired(
    db: &Connection,
    now: i64,
    retention: &[(DistributionName, u32)],
) -> Result<Vec<i64>> {
    let before = |seconds: u32| (now + 1 - i64::from(seconds)) * 1_000;
    let select = "SELECT rowid FROM requests WHERE at_ms < ? LIMIT ?";
    let mut rows = row_ids(db, select, params![before(REQUEST_LOG_SECONDS_MAX), SELECTED_MAX])?;
    for (site, seconds) in retention {
        let select = "SELECT rowid FROM requests WHERE site = ? AND at_ms < ? LIMIT ?";
        let room = SELECTED_MAX - rows.len() as u32;
        rows.extend(row_ids(db, select, params![site.as_str(), before(*seconds), room])?);
    }
    rows.sort_unstable();
    Ok(rows)
}

pub(super) fn delete(db: &Connection, row: &i64) -> Result<usize> {
    db.prepare_cached("DELETE FROM requests WHERE rowid = ?")?.execute([row])
}

/// The oldest quarter of the most frequent status, in the site with the most records.
pub(super) fn evicted(db: &Connection) -> Result<Vec<i64>> {
    let largest = "SELECT site, status, count(*) AS records FROM requests GROUP BY site, status
        ORDER BY sum(count(*)) OVER (PARTITION BY site) DESC, records DESC LIMIT 1";
    let largest: Option<(String, u16, u32)> =
        db.query_row(largest, [], |row| row.try_into()).optional()?;
    let Some((site, status, records)) = largest else { return Ok(Vec::new()) };
    let select = "SELECT rowid FROM requests WHERE site = ? AND status = ? ORDER BY at_ms LIMIT ?";
    row_ids(db, select, params![site, status, SELECTED_MAX.min(records / 4 + 1)])
}

fn row_ids(db: &Connection, select: &str, values: &[&dyn ToSql]) -> Result<Vec<i64>> {
    db.prepare_cached(select)?.query_map(values, |row| row.get(0))?.collect()
}

/// The newest first.
pub(super) fn find(db: &Connection, query: &FindRequests) -> Result<Vec<RequestRecord>> {
    let FindRequests { selection, wanted: Wanted { status, slower, path }, id, address, rules } =
        query;
    let mut select = db.prepare_cached(
        "SELECT * FROM requests INDEXED BY by_time
        WHERE at_ms >= ?1 AND status BETWEEN ?2 AND ?3 AND took_us >= ?4 AND (?5 IS NULL OR id = ?5)
            AND (?6 IS NULL OR site IN (SELECT value FROM json_each(?6)))
        ORDER BY at_ms DESC",
    )?;
    let (low, high) = status.unwrap_or((0, u16::MAX));
    let sites = selection.sites.as_ref().map(|sites| serde_json::json!(sites).to_string());
    let since_ms = (selection.since as i64).saturating_mul(1_000);
    let slower = i64::try_from(slower.as_micros()).unwrap_or(i64::MAX);
    let matches = |record: &RequestRecord| {
        address.is_none_or(|prefix| record.ended.viewer.parse().is_ok_and(|it| prefix.holds(it)))
            && path
                .as_ref()
                .is_none_or(|it| policy::matches(it, model::url::split(&record.ended.url).2))
            && (rules.is_empty() || record.rules.iter().any(|rule| rules.contains(rule)))
    };
    let records = select.query_map(params![since_ms, low, high, slower, id, sites], read)?;
    records.filter(|record| record.as_ref().map_or(true, matches)).take(RECORDS_MAX).collect()
}

fn read(row: &rusqlite::Row<'_>) -> Result<RequestRecord> {
    let (at_ms, site, status, id, viewer, method, url, bytes, took, outcome, detail, rules, agent) =
        row.try_into()?;
    let [at_ms, bytes, took] = [at_ms, bytes, took].map(i64::cast_unsigned);
    let took = Duration::from_micros(took);
    let rules = String::as_str(&rules).lines().map(str::to_owned).collect();
    let ended = Ended { at_ms, viewer, method, url, status, bytes, took, outcome, detail };
    Ok(RequestRecord { id, site, ended, rules, agent })
}
