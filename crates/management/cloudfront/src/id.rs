//! Ids, ARNs and times in CloudFront's forms, and the native names that ids stand for.

use std::time::Duration;

use model::resource::{Key, Kind};

/// A mesh is one account.
pub(crate) const ACCOUNT: &str = "000000000000";
/// Before a UUID in a native name, since bare ones are reserved for managed policies.
const UUID_PREFIX: &str = "cf-";

/// `letter`, a digit, and 12 digits or capital letters.
pub(crate) fn short(letter: char, mut random: u128) -> String {
    let mut digit = |radix: u32| {
        let value = (random % u128::from(radix)) as u32;
        random /= u128::from(radix);
        char::from_digit(value, radix).unwrap_or('0').to_ascii_uppercase()
    };
    [letter, digit(10)].into_iter().chain((0..12).map(|_| digit(36))).collect()
}

/// A UUID of version 4.
pub(crate) fn uuid(random: u128) -> String {
    let hex = format!("{random:032x}");
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}

/// The resource that `id` stands for; `None` if none can have it.
pub(crate) fn key(kind: Kind, id: &str) -> Option<Key> {
    let name = match kind {
        Kind::Distribution => id.to_ascii_lowercase(),
        _ if has_uuids(kind) && is_uuid(id) => format!("{UUID_PREFIX}{id}"),
        _ => id.to_owned(),
    };
    Key::new(kind, &name).ok()
}

/// The inverse of [`key`].
pub(crate) fn of(kind: Kind, name: &str) -> String {
    match (kind, name.parse()) {
        (Kind::Distribution, Ok(name)) => model::cloudfront::distribution_id(&name),
        _ => {
            let uuid = name.strip_prefix(UUID_PREFIX).filter(|id| has_uuids(kind) && is_uuid(id));
            uuid.unwrap_or(name).to_owned()
        }
    }
}

/// The ARN of a resource of the type `word`, such as `function`.
pub(crate) fn arn(word: &str, id: &str) -> String {
    format!("arn:aws:cloudfront::{ACCOUNT}:{word}/{id}")
}

/// The id in such an ARN, of whatever partition and account.
pub(crate) fn in_arn<'a>(word: &str, arn: &'a str) -> Option<&'a str> {
    match arn.split(':').collect::<Vec<_>>()[..] {
        ["arn", _, "cloudfront", _, _, resource] => resource.strip_prefix(word)?.strip_prefix('/'),
        _ => None,
    }
}

/// Seconds since 1970 as `2026-01-01T00:00:00.000Z`.
pub(crate) fn timestamp(seconds: u64) -> String {
    let time = model::date::utc(Duration::from_secs(seconds));
    let ((year, month, day), (hour, minute, second)) = (time.to_calendar_date(), time.as_hms());
    format!("{year:04}-{:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.000Z", u8::from(month))
}

fn has_uuids(kind: Kind) -> bool {
    kind == Kind::KeyGroup || Kind::POLICIES.contains(&kind)
}

fn is_uuid(id: &str) -> bool {
    id.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}
