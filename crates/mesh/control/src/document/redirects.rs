//! The canonical JSON of a redirect list, written directly. Building a tree of values for 200,000
//! rows takes seconds on a busy machine, and no lease is renewed while an entry is applied.

use model::redirect_list::{ListedRedirect, RedirectList};
use serde::ser::{Serialize, SerializeStruct, Serializer};

/// The same text as `canonical` gives.
pub(super) fn canonical(list: &RedirectList) -> serde_json::Result<String> {
    let RedirectList { name, redirects } = list;
    let rows: Vec<Row<'_>> = redirects.iter().map(Row).collect();
    let name = serde_json::to_string(name)?;
    Ok(format!(r#"{{"name":{name},"redirects":{}}}"#, serde_json::to_string(&rows)?))
}

/// A row with its keys in alphabetical order.
struct Row<'a>(&'a ListedRedirect);

impl Serialize for Row<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let ListedRedirect { from, to, status, keep_query, force } = self.0;
        let mut row = serializer.serialize_struct("Row", 5)?;
        if *force {
            row.serialize_field("force", force)?;
        }
        row.serialize_field("from", from)?;
        if !keep_query {
            row.serialize_field("keep_query", keep_query)?;
        }
        if *status != 301 {
            row.serialize_field("status", status)?;
        }
        if let Some(to) = to {
            row.serialize_field("to", to)?;
        }
        row.end()
    }
}

#[cfg(test)]
mod tests {
    use model::resource::Document;
    use serde_json::json;

    use super::*;

    #[test]
    fn text_equals_that_of_any_other_document() {
        let rows = json!([
            { "from": "/a", "to": "/b" },
            { "from": "/gone", "status": 410 },
            { "from": "https://a.example/c/*", "to": "/:splat", "status": 302, "force": true,
              "keep_query": false },
        ]);
        let list: RedirectList =
            serde_json::from_value(json!({ "name": "moved", "redirects": rows })).unwrap();
        let expected = crate::document::canonical(&Document::from(list.clone()), |_| {});
        assert_eq!(canonical(&list).unwrap(), expected.unwrap());
    }
}
