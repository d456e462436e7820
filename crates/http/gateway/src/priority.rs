//! How urgent a response is to its viewer (RFC 9218).

use sfv::{Dictionary, ListEntry, Parser};

/// The number of urgencies.
pub(crate) const URGENCIES: usize = 8;
/// The beginning of a type, its urgency, and whether it is incremental.
const BY_TYPE: [(&str, u8, bool); 10] = [
    ("text/html", 0, true),
    ("text/css", 0, false),
    ("text/javascript", 1, false),
    ("application/javascript", 1, false),
    ("application/x-javascript", 1, false),
    ("application/wasm", 1, false),
    ("font/", 1, false),
    ("image/", 4, true),
    ("video/", 4, true),
    ("audio/", 4, true),
];

/// The priority of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Priority {
    /// From 0, the most urgent, to 7.
    pub(crate) urgency: u8,
    /// Whether the viewer can use a part of it.
    pub(crate) is_incremental: bool,
}

impl Default for Priority {
    fn default() -> Priority {
        Priority { urgency: 3, is_incremental: false }
    }
}

impl Priority {
    /// Parses a `Priority` field. What is not valid counts as not said (RFC 9218 §4).
    pub(crate) fn parse(field: &[u8]) -> Priority {
        // As browsers write it. The parser allocates.
        if let [b'u', b'=', digit @ b'0'..=b'7', rest @ ..] = field
            && matches!(rest, b"" | b", i")
        {
            return Priority { urgency: digit - b'0', is_incremental: !rest.is_empty() };
        }
        let Ok(given) = Parser::new(field).parse::<Dictionary>() else {
            return Priority::default();
        };
        let item = |name| match given.get(name) {
            Some(ListEntry::Item(item)) => Some(&item.bare_item),
            Some(ListEntry::InnerList(_)) | None => None,
        };
        let urgency = item("u").and_then(|urgency| urgency.as_integer());
        let urgency = urgency.and_then(|urgency| u8::try_from(urgency).ok());
        Priority {
            urgency: urgency.filter(|urgency| *urgency < 8).unwrap_or(3),
            is_incremental: item("i").and_then(|given| given.as_boolean()).unwrap_or(false),
        }
    }

    /// That of a response with `content_type`, for a client that states none: first what a page
    /// needs for its first paint, and media last.
    pub(crate) fn of_type(content_type: &[u8]) -> Priority {
        let known = BY_TYPE.into_iter().find(|(start, ..)| has_prefix(content_type, start));
        let (_, urgency, is_incremental) = known.unwrap_or(("", 3, true));
        Priority { urgency, is_incremental }
    }
}

/// Whether a header's `value` begins with `prefix`, in any case.
pub(crate) fn has_prefix(value: &[u8], prefix: &str) -> bool {
    value.get(..prefix.len()).is_some_and(|it| it.eq_ignore_ascii_case(prefix.as_bytes()))
}

/// A viewer's change of a priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Update {
    /// By PRIORITY_UPDATE (RFC 9218 §7).
    Whole(Priority),
    /// By the PRIORITY frame of RFC 7540, with this weight less one. Chromium has a weight for each
    /// urgency, and sends that frame when an image turns out to be visible.
    Weight(u8),
}

impl Update {
    pub(crate) fn apply(self, old: Priority) -> Priority {
        match self {
            Update::Whole(priority) => priority,
            Update::Weight(weight) => Priority { urgency: (u8::MAX - weight) / 36, ..old },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_states_urgency_and_whether_parts_are_useful() {
        for (field, urgency, is_incremental) in [
            ("", 3, false),
            ("u=0", 0, false),
            ("u=7, i", 7, true),
            ("i=?1;x, foo=bar, u=1", 1, true),
            ("i=?0", 3, false),
            ("u=8", 3, false),
            ("u=-1, i", 3, true),
            ("u=1.0", 3, false),
            ("u=\"1\", i=1", 3, false),
            ("u=1,", 3, false),
            ("u=(1)", 3, false),
        ] {
            let expect = Priority { urgency, is_incremental };
            assert_eq!(Priority::parse(field.as_bytes()), expect, "{field}");
        }
    }

    #[test]
    fn weights_of_chromium_are_its_urgencies() {
        let urgency =
            |weight: u16| Update::Weight((weight - 1) as u8).apply(Priority::default()).urgency;
        assert_eq!([256, 220, 183, 147, 110, 1].map(urgency), [0, 1, 2, 3, 4, 7]);
    }
}
