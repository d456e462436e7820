//! The table of traffic: totals by minute, hour and day, and rankings by day.
//!
//! Time comes before the site in the key, so a write changes neighbouring pages, and old rows are
//! deleted as a range. One site's rows are read by a look-up for each step.

use std::collections::{BTreeMap, HashMap};

use rusqlite::{Connection, OptionalExtension, Result, params};
use wire::history::{BySource, DAY, Dimension, RETENTION, Row, Selection, Totals};

use super::pending::{Day, Key, Minutes};
use super::ranking::Ranking;

/// `finished` is the first day whose rankings may still be longer than [`PAST_VALUES`].
pub(super) const SCHEMA: &str = "
    CREATE TABLE sources (id INTEGER PRIMARY KEY, is_own INTEGER, finished INTEGER);
    INSERT INTO sources VALUES (random() & 0x7fffffffffffffff, 1, 0);
    CREATE TABLE traffic (
        source INTEGER, kind INTEGER, began INTEGER, site TEXT, value BLOB,
        PRIMARY KEY (source, kind, began, site)
    ) WITHOUT ROWID";
const PUT: &str = "REPLACE INTO traffic VALUES (?, ?, ?, ?, ?)";
/// In place of a site: all requests, also those for unknown hosts.
const ALL: &str = "*";
const RANKED: [Dimension; 5] =
    [Dimension::Url, Dimension::Referrer, Dimension::Agent, Dimension::Country, Dimension::Rule];
/// Values of a ranking: during its day, afterwards, and in a response.
const TODAYS_VALUES: usize = 200;
const PAST_VALUES: usize = 20;
const ANSWERED_VALUES: usize = 200;
const EXPORTED_BYTES: usize = 256 * 1024;

/// Source, kind, beginning and site.
type RowKey = (i64, u32, i64, String);

pub(super) fn add(db: &Connection, minutes: &Minutes, days: HashMap<Key, Day>) -> Result<()> {
    let mut sums = BTreeMap::<_, Totals>::new();
    for ((minute, site), totals) in Vec::from_iter(minutes) {
        for site in site.iter().map(|it| it.as_str()).chain([ALL]) {
            for (seconds, _) in RETENTION {
                sums.entry((seconds, minute - minute % u64::from(seconds), site))
                    .or_default()
                    .add(*totals);
            }
        }
    }
    let mut rankings = BTreeMap::<_, Ranking>::new();
    for ((day, site), counted) in Vec::from_iter(days) {
        for (dimension, ranking) in Vec::from_iter(counted.rankings) {
            let all = rankings.entry((dimension as u32, day, ALL.to_owned())).or_default();
            all.merge(qualified(
                ranking.clone(),
                dimension,
                site.as_ref().map_or("", |it| it.as_str()),
            ));
            rankings.extend(
                site.as_ref().map(|site| ((dimension as u32, day, site.to_string()), ranking)),
            );
        }
    }
    let source = own_source(db)?;
    let mut put = db.prepare_cached(PUT)?;
    for ((kind, began, site), mut totals) in sums {
        totals.add(get(db, source, kind, began as i64, site)?.unwrap_or_default().into());
        put.execute(params![source, kind, began as i64, site, Vec::from(totals)])?;
    }
    for ((kind, began, site), more) in rankings {
        let mut ranking =
            Ranking::decode(&get(db, source, kind, began as i64, &site)?.unwrap_or_default());
        ranking.merge(more);
        ranking.truncate(TODAYS_VALUES);
        put.execute(params![source, kind, began as i64, site, ranking.encode()])?;
    }
    Ok(())
}

/// The rows that are too old at `now`.
pub(super) fn expired(db: &Connection, now: i64) -> Result<Vec<RowKey>> {
    let [.., (_, days_max)] = RETENTION;
    let mut rows = Vec::new();
    for (kind, days) in RETENTION.into_iter().chain(RANKED.map(|it| (it as u32, days_max))) {
        // If the clock jumps ahead by years, only the oldest step is lost at a time.
        let kept_from = now - i64::from(days) * i64::from(DAY);
        rows.extend(before(db, kind, oldest(db, kind)?.map_or(0, |it| it + 1).min(kept_from))?);
    }
    Ok(rows)
}

pub(super) fn delete(db: &Connection, (source, kind, began, site): &RowKey) -> Result<usize> {
    db.prepare_cached("DELETE FROM traffic WHERE (source, kind, began, site) = (?, ?, ?, ?)")?
        .execute(params![source, kind, began, site])
}

/// The rankings before `day` that are not shortened yet.
pub(super) fn unfinished(db: &Connection, day: i64) -> Result<Vec<RowKey>> {
    let mut select = db.prepare_cached(
        "SELECT source, kind, began, site FROM sources CROSS JOIN traffic ON source = id
        WHERE kind = ? AND began >= finished AND began < ?",
    )?;
    let mut rows = Vec::new();
    for kind in RANKED.map(|it| it as u32) {
        let found = select.query_map(params![kind, day], |row| row.try_into())?;
        rows.extend(found.collect::<Result<Vec<RowKey>>>()?);
    }
    Ok(rows)
}

/// Shortens a ranking.
pub(super) fn finish(db: &Connection, (source, kind, began, site): &RowKey) -> Result<usize> {
    let stored = get(db, *source, *kind, *began, site)?.unwrap_or_default();
    let value = Ranking::decode(&stored).finish(PAST_VALUES).encode();
    db.prepare_cached(PUT)?.execute(params![source, kind, began, site, value])
}

pub(super) fn note_finished(db: &Connection, day: i64) -> Result<usize> {
    db.prepare_cached("UPDATE sources SET finished = ?1 WHERE finished != ?1")?.execute([day])
}

/// The oldest step of the kind that has most of its retention. Days' totals go last, or never.
pub(super) fn evicted(db: &Connection, keeps_days: bool) -> Result<Vec<RowKey>> {
    let [minutes, hours, (_, days)] = RETENTION;
    let mut candidates = Vec::new();
    for (kind, days) in
        [minutes, hours, (DAY, u32::MAX)].into_iter().chain(RANKED.map(|it| (it as u32, days)))
    {
        if let Some((first, last)) = oldest(db, kind)?.zip(extreme(db, "max", kind)?) {
            candidates.push((kind != DAY, (last - first) / i64::from(days), kind, first));
        }
    }
    let chosen = candidates.into_iter().max().filter(|(is_detail, ..)| *is_detail || !keeps_days);
    chosen.map_or(Ok(Vec::new()), |(.., kind, first)| before(db, kind, first + 1))
}

fn before(db: &Connection, kind: u32, time: i64) -> Result<Vec<RowKey>> {
    let mut select = db.prepare_cached(
        "SELECT source, kind, began, site FROM traffic
        WHERE source IN (SELECT id FROM sources) AND kind = ? AND began < ?",
    )?;
    select.query_map(params![kind, time], |row| row.try_into())?.collect()
}

pub(super) fn steps(
    db: &Connection,
    of: &Selection,
    seconds: u32,
) -> Result<BySource<BTreeMap<u64, Totals>>> {
    let mut lengths = RETENTION.into_iter().map(|(length, _)| length);
    let stored = lengths.rfind(|length| seconds.is_multiple_of(*length)).unwrap_or(60);
    let mut found = BySource::<BTreeMap<u64, Totals>>::new();
    visit(db, stored, of.since..u64::MAX, Some(&sites(of)), &mut |row| {
        let began = row.began - row.began % i64::from(seconds.max(1));
        found.entry(row.source).or_default().entry(began as u64).or_default().add(row.value.into());
    })?;
    Ok(found)
}

pub(super) fn ranking(
    db: &Connection,
    of: &Selection,
    by: Dimension,
) -> Result<BySource<BTreeMap<String, [u64; 2]>>> {
    let mut found = BySource::<Ranking>::new();
    let sites = sites(of);
    if by == Dimension::Site {
        visit_totals(db, of.since, of.sites.as_ref().map(|_| &sites[..]), &mut |row| {
            let totals = Totals::from(row.value);
            if row.site != ALL && totals.requests() > 0 {
                found.entry(row.source).or_default().add(
                    row.site,
                    [totals.requests(), totals.bytes],
                    usize::MAX,
                );
            }
        })?;
    } else {
        visit(
            db,
            by as u32,
            of.since - of.since % u64::from(DAY)..u64::MAX,
            Some(&sites),
            &mut |row| {
                let day = Ranking::decode(&row.value);
                found.entry(row.source).or_default().merge(if sites.len() > 1 {
                    qualified(day, by, &row.site)
                } else {
                    day
                });
            },
        )?;
    }
    let kept = if by == Dimension::Site { usize::MAX } else { ANSWERED_VALUES };
    Ok(found
        .into_iter()
        .map(|(source, it)| (source, it.finish(kept).into_counts().collect()))
        .collect())
}

/// The sum of each source, and which of them is this node's.
pub(super) fn totals(db: &Connection, of: &Selection) -> Result<(BySource<Totals>, i64)> {
    let mut sums = BySource::<Totals>::new();
    visit_totals(db, of.since - of.since % 60, Some(&sites(of)), &mut |row| {
        sums.entry(row.source).or_default().add(row.value.into());
    })?;
    Ok((sums, own_source(db)?))
}

pub(super) fn export(db: &Connection, after: &Row, since: i64) -> Result<Vec<Row>> {
    let mut next = db.prepare_cached(
        "SELECT * FROM traffic WHERE (source, kind, began, site) > (?, ?, ?, ?) AND began >= ?
        ORDER BY source, kind, began, site",
    )?;
    let mut bytes = 0;
    let rows = next
        .query_map(params![after.source, after.kind, after.began, after.site, since], read_row)?;
    let fits = |row: &Result<Row>| {
        bytes += row.as_ref().map_or(0, |row| size_of::<Row>() + row.site.len() + row.value.len());
        bytes <= EXPORTED_BYTES
    };
    rows.take_while(fits).collect()
}

/// A node that retires may have an old copy of this node's rows, or of a third one's.
pub(super) fn import(db: &Connection, rows: &[Row]) -> Result<()> {
    let own = own_source(db)?;
    let requests = |value: Vec<u8>| Totals::from(value).requests();
    for row in rows.iter().filter(|row| row.source != own) {
        db.prepare_cached("INSERT OR IGNORE INTO sources VALUES (?, 0, ?)")?
            .execute([row.source, i64::MAX])?;
        let known = get(db, row.source, row.kind, row.began, &row.site)?.filter(|_| row.kind >= 60);
        if known.is_none_or(|known| requests(known) <= requests(row.value.clone())) {
            put(db, row)?;
        }
    }
    Ok(())
}

/// Rules of different sites may have one name.
fn qualified(ranking: Ranking, by: Dimension, site: &str) -> Ranking {
    if by != Dimension::Rule {
        return ranking;
    }
    let mut named = Ranking::default();
    ranking
        .into_counts()
        .for_each(|(rule, counts)| named.add(format!("{site}: {rule}"), counts, usize::MAX));
    named
}

fn sites(of: &Selection) -> Vec<&str> {
    of.sites
        .as_ref()
        .map_or_else(|| vec![ALL], |sites| sites.iter().map(|it| it.as_str()).collect())
}

/// Visits the fewest totals that cover the time `since` then: minutes, then hours, then days.
fn visit_totals(
    db: &Connection,
    since: u64,
    sites: Option<&[&str]>,
    see: &mut dyn FnMut(Row),
) -> Result<()> {
    let [minute, hour, day] = RETENTION.map(|(seconds, _)| since.next_multiple_of(seconds.into()));
    let mut parts = RETENTION.into_iter().zip([minute..hour, hour..day, day..u64::MAX]);
    parts.try_for_each(|((kind, _), time)| visit(db, kind, time, sites, see))
}

/// Visits the rows of some `sites`, or all rows.
fn visit(
    db: &Connection,
    kind: u32,
    time: std::ops::Range<u64>,
    sites: Option<&[&str]>,
    see: &mut dyn FnMut(Row),
) -> Result<()> {
    let mut next = db.prepare_cached(
        "SELECT min(began) FROM traffic WHERE source = ? AND kind = ? AND began >= ?",
    )?;
    let mut all =
        db.prepare_cached("SELECT * FROM traffic WHERE source = ? AND kind = ? AND began = ?")?;
    for source in db.prepare_cached("SELECT id FROM sources")?.query_map([], |row| row.get(0))? {
        let source: i64 = source?;
        let mut from = time.start as i64;
        while let Some(began) =
            next.query_row(params![source, kind, from], |row| row.get::<_, Option<i64>>(0))?
            && time.contains(&(began as u64))
        {
            from = began + 1;
            let Some(sites) = sites else {
                all.query_map(params![source, kind, began], read_row)?
                    .try_for_each(|row| row.map(&mut *see))?;
                continue;
            };
            for &site in sites {
                if let Some(value) = get(db, source, kind, began, site)? {
                    see(Row { source, kind, began, site: site.to_owned(), value });
                }
            }
        }
    }
    Ok(())
}

fn get(db: &Connection, source: i64, kind: u32, began: i64, site: &str) -> Result<Option<Vec<u8>>> {
    db.prepare_cached("SELECT value FROM traffic WHERE (source, kind, began, site) = (?, ?, ?, ?)")?
        .query_row(params![source, kind, began, site], |row| row.get(0))
        .optional()
}

fn put(db: &Connection, Row { source, kind, began, site, value }: &Row) -> Result<usize> {
    db.prepare_cached(PUT)?.execute(params![source, kind, began, site, value])
}

fn read_row(row: &rusqlite::Row<'_>) -> Result<Row> {
    let (source, kind, began, site, value) = row.try_into()?;
    Ok(Row { source, kind, began, site, value })
}

fn own_source(db: &Connection) -> Result<i64> {
    db.prepare_cached("SELECT id FROM sources WHERE is_own")?.query_row([], |row| row.get(0))
}

fn oldest(db: &Connection, kind: u32) -> Result<Option<i64>> {
    extreme(db, "min", kind)
}

fn extreme(db: &Connection, function: &str, kind: u32) -> Result<Option<i64>> {
    let of_source = format!("SELECT {function}(began) FROM traffic WHERE source = id AND kind = ?");
    db.prepare_cached(&format!("SELECT {function}(({of_source})) FROM sources"))?
        .query_row([kind], |row| row.get(0))
}
