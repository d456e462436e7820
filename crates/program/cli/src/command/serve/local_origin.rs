//! Another folder or socket in `--origin`. The site stays `local://site`, so the leader sees no
//! change of settings, and purges nothing.

use std::path::Path;

use bytes::Bytes;
use http::{Method, StatusCode};
use serde_json::json;
use terminal::output;

use super::node_file;
use super::site::{DEADLINE, NAME};
use crate::client::Admin;

/// The site's folder or socket, as the node's file has it.
pub(super) fn saved(data_dir: &Path) -> Option<String> {
    let file = node::config::parse_table(&node_file::read(data_dir).ok()?).ok()?;
    Some(file.get("local_origins")?.get(NAME)?.as_str()?.to_owned())
}

/// Purges the copies from the earlier one. After a soft purge without a change of the site,
/// `stale-while-revalidate` would still serve them.
pub(super) async fn purge(admin: &Admin) {
    let request = json!({ "distribution": NAME, "all": true, "wait": "applied" });
    let body = Bytes::from(request.to_string());
    match admin.call(Method::POST, "/v1/invalidations", body, DEADLINE).await {
        Ok(answer) if answer.status.is_success() || answer.status == StatusCode::NOT_FOUND => {}
        _ => output::note(format!(
            "warning: the copies from the earlier --origin are not purged: run `shoal purge --all \
             --site {NAME}`"
        )),
    }
}
