//! Applications with their presets, behind three tiers with two edges: they are cached, and their
//! own purges reach every edge.
//!
//! `visit` gets the URLs of the first edge, the origin, and the other edge.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Result, anyhow};

use super::route::{self, Proxy};
use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;

#[test]
fn wordpress_edit_is_at_every_edge_at_once() {
    let theme = "/usr/share/wordpress/wp-content/themes/twentytwentythree/style.css";
    let programs = ["/usr/sbin/nginx", "/usr/sbin/mariadbd", "php-cgi", "setpriv", theme];
    works("wordpress_purge", "preset = 'wordpress'\nrules = false", &programs);
}

#[test]
fn wordpress_needs_no_plugin_to_purge_its_pages() {
    let theme = "/usr/share/wordpress/wp-content/themes/twentytwentythree/style.css";
    let programs = ["/usr/sbin/nginx", "/usr/sbin/mariadbd", "php-cgi", "setpriv", theme];
    works("wordpress_plain", "preset = 'wordpress'", &programs);
    works_behind("wordpress_plain", &programs, async |origin, directory| {
        let node = route::serve(&origin.to_string(), &["--preset=wordpress"], directory).await?;
        let address = node.address;
        Ok((node, address))
    });
}

#[test]
fn live_segments_of_nginx_rtmp_arrive_whole() {
    let module = "/usr/lib/nginx/modules/ngx_rtmp_module.so";
    works("hls_live", "preset = 'video'", &["ffmpeg", "/usr/sbin/nginx", module]);
}

#[test]
fn mediawiki_edit_is_at_every_edge_at_once() {
    works("mediawiki", "preset = 'mediawiki'", &["php", "/usr/share/mediawiki/index.php"]);
}

#[test]
fn wagtail_edit_is_at_every_edge_at_once() {
    let bypass =
        "default_cache_behavior.bypass = { cookies = ['sessionid'], paths = ['/admin/*'] }";
    works("wagtail_site", bypass, &[]);
}

#[test]
fn symfony_page_has_the_bytes_that_varnish_assembles() {
    let kernel = "/usr/share/php/Symfony/Component/HttpKernel/autoload.php";
    works("symfony_esi", "preset = 'symfony'", &["php", "/usr/sbin/varnishd", kernel]);
}

#[test]
fn ffmpeg_gets_a_cold_title_from_the_cache_after_its_first_segment() {
    works("hls_prefetch", "preset = 'video'", &["ffmpeg"]);
}

/// Uses `apps/NAME.py` behind a site with these `keys`, if `programs` are installed.
fn works(name: &str, keys: &str, programs: &[&str]) {
    works_behind(name, programs, async |origin, directory| {
        route::with_site(origin, keys, directory).await
    });
}

/// The same behind what `start` sets up for an origin. It returns the other edge too.
fn works_behind(
    name: &str,
    programs: &[&str],
    start: impl AsyncFn(SocketAddr, &Path) -> Result<(Proxy, SocketAddr)>,
) {
    let python = script::python();
    with_all(&[programs, &[&python]].concat(), async || {
        let _turn = stage::turn().await?;
        let home = tempfile::Builder::new().prefix("shoal-apps-").tempdir()?;
        let (origin, directory) = (route::free_address()?, home.path());
        let mut server = Script::start(name, "serve", &[origin.port().to_string()], directory)?;
        server.listens_on(origin).await?;
        let (proxy, other) = start(origin, directory).await?;
        let urls = [proxy.address, origin, other].map(|address| format!("http://{address}"));
        let visited = Script::start(name, "visit", &urls, directory)?.succeeds().await;
        visited.map_err(|error| {
            anyhow!("{error:#}\nthe application:\n{}\n{}", server.log_tail(), proxy.log_tail())
        })
    });
}
