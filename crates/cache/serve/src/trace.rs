//! Traces: which request at one tier caused which at the next (W3C Trace Context).
//!
//! The mesh decides which requests it traces, and marks them in `tracestate`, which is meant for
//! that. A viewer's mark is removed, so nobody can make the mesh do it. Otherwise the context of a
//! viewer goes to the origin as it is.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::RequestHeaders;
use ports::Trace;

use crate::world::World;

const PARENT: HeaderName = HeaderName::from_static("traceparent");
const STATE: HeaderName = HeaderName::from_static("tracestate");
/// What a traced request has in `tracestate`.
const MARK: &str = "shoal=1";
const NAME: &str = "shoal=";

/// The place of a viewer's new request, if it is to be traced. A request of this node itself
/// may have the number of its trace already.
pub fn begin(world: &World, headers: &mut RequestHeaders, number: Option<u128>) -> Option<Trace> {
    let is_wanted = number.is_some() || world.journal.wants_trace();
    if !is_wanted && !headers.contains_key(&PARENT) {
        return None;
    }
    let given = headers.get(&PARENT).and_then(parse);
    let others = given.and_then(|_| others(headers));
    set(headers, STATE, others.as_deref());
    if given.is_none() {
        headers.remove(&PARENT);
    }
    let (id, parent) = given.unwrap_or_else(|| {
        let id = number.unwrap_or_else(|| world.host.dice());
        (id.max(1), 0)
    });
    is_wanted.then(|| at(world, headers, (id, parent)))
}

/// The place of a peer's request, if that is traced.
pub(crate) fn join(world: &World, headers: &mut RequestHeaders) -> Option<Trace> {
    let state = headers.get(&STATE)?.to_str().ok()?;
    if !state.split(',').any(|member| member.trim() == MARK) {
        return None;
    }
    let context = headers.get(&PARENT).and_then(parse)?;
    Some(at(world, headers, context))
}

/// Has the next hop continue there.
fn at(world: &World, headers: &mut HeaderMap, (id, parent): (u128, u64)) -> Trace {
    let dice = world.host.dice();
    let [span, next] = [dice as u64, (dice >> 64) as u64].map(|number| number.max(1));
    set(headers, PARENT, Some(&format!("00-{id:032x}-{next:016x}-01")));
    let state = others(headers).map_or(MARK.to_owned(), |others| format!("{MARK},{others}"));
    set(headers, STATE, Some(&state));
    Trace { id, parent, span, next }
}

/// The trace and the request in a `traceparent`.
fn parse(field: &HeaderValue) -> Option<(u128, u64)> {
    let text = field.to_str().ok()?;
    let is_hex = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let parts: Vec<&str> = text.split('-').collect();
    let [version, id, parent, flags, ..] = parts[..] else { return None };
    let lengths = [version, id, parent, flags].map(str::len);
    let fits = lengths == [2, 32, 16, 2]
        && text.bytes().all(|byte| byte == b'-' || is_hex(byte))
        && version != "ff"
        && (version != "00" || parts.len() == 4);
    let id = u128::from_str_radix(id, 16).ok().filter(|id| fits && *id != 0)?;
    Some((id, u64::from_str_radix(parent, 16).ok().filter(|parent| *parent != 0)?))
}

/// What systems besides this one say in `tracestate`.
fn others(headers: &HeaderMap) -> Option<String> {
    let fields = headers.get_all(&STATE).iter().filter_map(|field| field.to_str().ok());
    let members = fields.flat_map(|field| field.split(',')).map(str::trim);
    let others = members.filter(|member| !member.is_empty() && !member.starts_with(NAME));
    Some(others.collect::<Vec<_>>().join(",")).filter(|others| !others.is_empty())
}

fn set(headers: &mut HeaderMap, name: HeaderName, value: Option<&str>) {
    match value.and_then(|value| HeaderValue::from_str(value).ok()) {
        Some(value) => _ = headers.insert(name, value),
        None => _ = headers.remove(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_context_is_read_as_strictly_as_the_standard_wants() {
        let read = |text: &str| parse(&HeaderValue::from_str(text).unwrap());
        let id = "0af7651916cd43dd8448eb211c80319c";
        let expect = Some((0x0af7_6519_16cd_43dd_8448_eb21_1c80_319c, 0xb7ad_6b71_6920_3331));
        assert_eq!(read(&format!("00-{id}-b7ad6b7169203331-01")), expect);
        assert_eq!(read(&format!("cc-{id}-b7ad6b7169203331-01-more")), None);
        assert_eq!(read(&format!("cc-{id}-b7ad6b7169203331-01-ab")), expect);
        for bad in [
            format!("ff-{id}-b7ad6b7169203331-01"),
            format!("00-{id}-b7ad6b7169203331-01-ab"),
            format!("00-{id}-0000000000000000-01"),
            format!("00-{}-b7ad6b7169203331-01", "0".repeat(32)),
            format!("00-{}-b7ad6b7169203331-01", id.to_uppercase()),
            format!("00-{id}-b7ad6b716920333-01"),
            "x".to_owned(),
        ] {
            assert_eq!(read(&bad), None, "{bad}");
        }
    }
}
