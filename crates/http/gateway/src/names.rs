//! Finds in one pass which of the fields that the gateway acts on are in the head of a response.
//!
//! Most heads have hardly any of them, and a look-up for each would hash its name.

use http::HeaderMap;
use http::header::{self, HeaderName};

/// What a head has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Present {
    /// `Connection`, `Keep-Alive`, `Transfer-Encoding` or `Upgrade`.
    pub(crate) connection: bool,
    /// `TE` or `Proxy-Connection`.
    pub(crate) hop: bool,
    pub(crate) content_length: bool,
    pub(crate) date: bool,
}

impl Present {
    pub(crate) fn of(headers: &HeaderMap) -> Present {
        let mut present = Present::default();
        headers.keys().for_each(|name| present.note(name));
        present
    }

    #[inline]
    fn note(&mut self, name: &HeaderName) {
        match *name {
            header::CONNECTION | header::TRANSFER_ENCODING | header::UPGRADE => {
                self.connection = true;
            }
            header::TE => self.hop = true,
            header::CONTENT_LENGTH => self.content_length = true,
            header::DATE => self.date = true,
            _ => match name.as_str() {
                "keep-alive" => self.connection = true,
                "proxy-connection" => self.hop = true,
                _ => {}
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn each_name_sets_only_its_own_flag() {
        let none = Present::default();
        for (names, expect) in [
            ("accept x-own", none),
            (
                "connection keep-alive transfer-encoding upgrade",
                Present { connection: true, ..none },
            ),
            ("te proxy-connection", Present { hop: true, ..none }),
            ("content-length", Present { content_length: true, ..none }),
            ("date", Present { date: true, ..none }),
        ] {
            for name in names.split(' ') {
                let field = (HeaderName::from_static(name), HeaderValue::from_static("x"));
                assert_eq!(Present::of(&HeaderMap::from_iter([field])), expect, "{name}");
            }
        }
    }
}
