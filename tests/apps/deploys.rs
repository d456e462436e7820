//! A deploy of a real application, with Chromium as its viewers: `deploys.py`.

use anyhow::anyhow;

use super::route;
use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;

#[test]
fn open_tabs_keep_their_files_and_returning_viewers_get_deltas() {
    let release = |version| script::root().join(format!("target/streamlit-{version}/bin/python"));
    let releases = ["1.66.0", "1.66.1"].map(|version| release(version).display().to_string());
    let python = script::python();
    let programs =
        ["/usr/sbin/nginx", "chromium", "chromedriver", &python, &releases[0], &releases[1]];
    with_all(&programs, async || {
        let _turn = stage::turn().await?;
        let directory = tempfile::Builder::new().prefix("shoal-apps-").tempdir()?;
        let directory = directory.path();
        let origin = route::free_address()?;
        let mut server =
            Script::start("deploys", "serve", &[origin.port().to_string()], directory)?;
        server.listens_on(origin).await?;
        let (proxy, other) = route::with_site(origin, "preset = 'spa'", directory).await?;
        let urls = [proxy.address, other, proxy.admins()[0]].map(|it| format!("http://{it}"));
        let arguments = [&urls[..], &[env!("CARGO_BIN_EXE_shoal").to_owned()]].concat();
        let visited = Script::start("deploys", "visit", &arguments, directory)?.succeeds().await;
        eprintln!("{}", script::tail(&directory.join("visit.log")));
        visited.map_err(|error| anyhow!("{error:#}\n{}", proxy.log_tail()))
    });
}
