//! Rules and the origin's budget, through three tiers with two edges, set up with the command line.
//!
//! The scripts share `rules_kit.py`, which says what `visit` is given.

use anyhow::{Result, anyhow};

use super::route;
use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;

#[test]
fn each_action_works_and_shows_in_explain_top_and_metrics() {
    works("rule_actions", &[], stage::turn());
}

#[test]
fn viewers_authenticate_with_htpasswd_pyjwt_and_oauth2_proxy() {
    let proxy = script::root().join("target/auth-tools/bin/oauth2-proxy");
    works("rule_auth", &["htpasswd", &proxy.display().to_string()], stage::turn());
}

#[test]
fn openid_provider_signs_in_through_oauth2_proxy_and_its_tokens_pass_by_discovery() {
    let proxy = script::root().join("target/auth-tools/bin/oauth2-proxy");
    works("openid", &[&proxy.display().to_string()], stage::turn());
}

#[test]
fn six_real_configurations_answer_as_in_nginx() {
    works("configurations", &["nginx"], stage::turn());
}

#[test]
fn client_certificates_work_as_in_nginx_and_nothing_gets_around_them() {
    works("client_certificates", &["nginx", "openssl"], stage::turn());
}

#[test]
fn crawl_gets_the_budget_while_hits_and_chromium_pass() {
    // The crawl takes all CPU time that it gets.
    works("origin_budget", &["chromium", "chromedriver"], stage::turn_alone());
}

fn works<T>(name: &str, programs: &[&str], turn: impl Future<Output = Result<T>>) {
    works_with(name, &[], programs, turn);
}

/// Runs `apps/NAME.py`, whose `visit` gets `arguments` before those of the mesh.
pub(super) fn works_with<T>(
    name: &str,
    arguments: &[&str],
    programs: &[&str],
    turn: impl Future<Output = Result<T>>,
) {
    let python = script::python();
    with_all(&[programs, &[&python]].concat(), async || {
        let _turn = turn.await?;
        let home = tempfile::Builder::new().prefix("shoal-apps-").tempdir()?;
        let (origin, directory) = (route::free_address()?, home.path());
        let mut server = Script::start(name, "serve", &[origin.port().to_string()], directory)?;
        server.listens_on(origin).await?;
        let (proxy, other) = route::with_site(origin, "", directory).await?;
        let addresses = [origin, proxy.address, other];
        let addresses = addresses.into_iter().chain(proxy.admins()).map(|it| it.to_string());
        let words = arguments.iter().copied().chain([env!("CARGO_BIN_EXE_shoal")]);
        let given: Vec<_> = words.map(String::from).chain(addresses).collect();
        let visited = Script::start(name, "visit", &given, directory)?.succeeds().await;
        visited.map_err(|error| anyhow!("{error:#}\n{}", proxy.log_tail()))
    });
}
