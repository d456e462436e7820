//! Unmodified applications work through Shoal as they do directly, with no setting.
//!
//! Each application is a Python file in `apps/` that can start it and use it (`apps/kit.py`). It is
//! used four times, each time from a new installation: directly, which shows that the scenario
//! itself is right, through `shoal serve --origin`, through three tiers, and through a tunnel.
//! Nothing connects beyond loopback.
//!
//! [`differential`] makes the same comparison with generated requests, and
//! [`presets`] has applications that are cached and purged, [`rules`] those that are protected.

mod cloudfront;
mod console;
mod deploys;
mod differential;
mod file_names;
mod serve_nodes;
mod presets;
mod route;
mod rules;
mod script;

use anyhow::{Context, Result, anyhow, ensure};

use crate::clients::with_all;
use crate::cluster::stage;
use route::Route;
use script::Script;

#[test]
fn wordpress_is_installed_edited_and_commented_on_in_a_browser() {
    let servers = ["/usr/sbin/nginx", "/usr/sbin/mariadbd", "php-cgi", "setpriv"];
    let theme = "/usr/share/wordpress/wp-content/themes/twentytwentythree/style.css";
    works("wordpress", &[&servers[..], &[theme, "chromium", "chromedriver"]].concat());
}

#[test]
fn django_accepts_logins_forms_and_cors_requests() {
    works("django_site", &[]);
}

#[test]
fn flask_visitors_never_share_a_session() {
    works("flask_sessions", &[]);
}

#[test]
fn socketio_polls_and_upgrades_to_websocket() {
    works("socketio_chat", &[]);
}

#[test]
fn mcp_event_stream_stays_open_during_posts() {
    works("mcp_server", &[]);
}

#[test]
fn git_clones_and_pulls_with_protocol_v2() {
    works("git_http", &["git"]);
}

#[test]
fn ffmpeg_seeks_in_a_private_video_without_downloading_it() {
    works("private_video", &["ffmpeg", "/usr/sbin/nginx"]);
}

#[test]
fn boto3_reads_and_writes_objects_of_minio() {
    let minio = script::root().join("target/storage-tools/bin/minio");
    works("s3_minio", &[&minio.display().to_string()]);
}

#[test]
fn live_segments_of_nginx_rtmp_arrive_whole() {
    works("hls_live", &["ffmpeg", "/usr/sbin/nginx", "/usr/lib/nginx/modules/ngx_rtmp_module.so"]);
}

#[test]
fn tus_upload_resumes() {
    works("tus_upload", &[]);
}

#[test]
fn rclone_reads_its_own_writes_on_a_webdav_server() {
    works("webdav", &["rclone"]);
}

/// Uses the application `apps/NAME.py` over each route, if `programs` are installed.
fn works(name: &str, programs: &[&str]) {
    let python = script::python();
    with_all(&[programs, &[&python]].concat(), async || {
        let _turn = stage::turn().await?;
        visit(name, Route::Direct).await.context("even without Shoal")?;
        let mut failures = Vec::new();
        for route in [Route::Serve, Route::ThreeTiers, Route::Tunnel] {
            if let Err(error) = visit(name, route).await {
                failures.push(format!("--- {route:?}: {error:#}"));
            }
        }
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
    });
}

async fn visit(name: &str, route: Route) -> Result<()> {
    let directory = tempfile::Builder::new().prefix("shoal-apps-").tempdir()?;
    let origin = route::free_address()?;
    let mut server = Script::start(name, "serve", &[origin.port().to_string()], directory.path())?;
    server.listens_on(origin).await?;
    let proxy = route.start(origin, directory.path()).await?;
    let urls = [proxy.address, origin].map(|address| format!("http://{address}"));
    let visited = Script::start(name, "visit", &urls, directory.path())?.succeeds().await;
    visited.map_err(|error| {
        anyhow!("{error:#}\nthe application:\n{}\n{}", server.log_tail(), proxy.log_tail())
    })
}
