//! A second site in runs with the profile `hangs`, whose origin stands for a folder: it answers at
//! once, or not until the disks of its machine do.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use http::{HeaderMap, StatusCode};
use model::{Distribution, Host};
use ports::{Body, OriginAnswer};

use crate::setting::Setting;
use crate::stage::Stage;
use crate::stale_if_error::request;

pub(crate) const HOST: &str = "files.example";
/// The requests that each edge gets at the start of a hang.
const REQUESTS: usize = 100;

/// The command that creates the site.
pub(crate) fn founding() -> Command {
    let name = "files".parse().expect("a DNS label");
    let mut site = Distribution::of_origin(name, "http://files.example").expect("a URL");
    site.aliases = vec![Host::parse(HOST).expect("a host name")];
    Command::put(site)
}

/// Lets the folder hang for some `time`, while viewers at every edge ask for different files.
pub(crate) fn hang(stage: &Arc<Stage>, time: Duration) {
    let setting = &stage.setting;
    setting.history.write().voters.folder_hangs_until = setting.now() + time;
    let edges = setting.scenario.edges().filter_map(|node| stage.process(node));
    for process in edges.filter(|it| it.is_open()) {
        for number in 0..REQUESTS {
            let edge = process.edge.clone();
            setting.clock.spawn(process.owner, async move {
                edge::handle(&edge, request(HOST, &format!("/{number}"))).await;
            });
        }
    }
}

/// The folder's response to any request.
pub(crate) async fn answer(setting: Arc<Setting>) -> OriginAnswer {
    let until = setting.history.write().voters.folder_hangs_until;
    setting.clock.sleep(until.saturating_sub(setting.now())).await;
    OriginAnswer { status: StatusCode::NO_CONTENT, headers: HeaderMap::new(), body: Body::Empty }
}
