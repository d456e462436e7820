//! The headers and cookies of a request. Only those that a function looks at are converted.

use http::header::{COOKIE, HOST};
use model::RequestHeaders;

use crate::cookies;
use crate::function::fields;
use crate::function::table::{One, Table};

/// The headers and cookies of a request.
#[derive(Clone, Debug, Default)]
pub struct RequestFields {
    /// The host, as the viewer sent it.
    pub host: String,
    /// All others.
    pub headers: RequestHeaders,
}

/// What a function reads of them at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FieldSelection {
    /// The header with this name, in lower case.
    Header(String),
    /// All headers.
    Headers,
    /// All cookies.
    Cookies,
}

impl RequestFields {
    /// The `selection` as JSON; `None` for a header that functions do not find.
    pub fn to_text(&self, selection: &FieldSelection) -> Option<String> {
        let text = match selection {
            FieldSelection::Header(name) => {
                serde_json::to_string(self.header_table(&|it| it == name).get(name)?)
            }
            FieldSelection::Headers => serde_json::to_string(&self.header_table(&|_| true)),
            FieldSelection::Cookies => serde_json::to_string(&self.cookie_table()),
        };
        Some(text.expect("texts in tables are JSON"))
    }

    pub(super) fn header_table(&self, is_wanted: &dyn Fn(&str) -> bool) -> Table {
        let mut table = Table::default();
        if is_wanted(HOST.as_str()) {
            table.add(HOST.as_str(), One { value: self.host.clone(), attributes: None });
        }
        fields::show(&self.headers, &|name| name != COOKIE && is_wanted(name.as_str()), &mut table);
        table
    }

    pub(super) fn cookie_table(&self) -> Table {
        let mut table = Table::default();
        for cookie in cookies::all(&self.headers) {
            let value = cookie.value.strip_prefix(b"=").unwrap_or_default();
            let value = String::from_utf8_lossy(value).into_owned();
            table.add(&String::from_utf8_lossy(cookie.name), One { value, attributes: None });
        }
        table
    }
}
