//! The challenge: a proof of work that earns a pass. No node keeps anything: both are MACs over the
//! distribution, the viewer's network and a time, so they are valid at every edge.

use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use model::RequestHeaders;
use model::limits::rules::{CHALLENGE_LIFETIME, CHALLENGE_REPEAT, CHALLENGE_WAIT};
use model::rule::ChallengeSettings;
use model::{Distribution, Path, Secret, Viewer, percent};
use sha2::{Digest, Sha256};

use super::conditions::parameters;
use crate::cookies;
use crate::readings::local;

/// Where solutions are sent.
pub const PATH: &str = "/.shoal/challenge";
/// The cookie with the pass.
pub(crate) const COOKIE: &str = "shoal-pass";

const PAGE: &str = include_str!("challenge.html");
const SCRIPT: &str = include_str!("challenge.js");
/// How far the clocks of two edges may differ.
const SKEW_SECONDS: u64 = 1;

/// The challenges and passes of one viewer.
#[derive(Clone, Copy)]
pub struct Challenge<'a> {
    /// The secret of the mesh.
    pub secret: &'a Secret,
    /// The distribution.
    pub distribution: &'a Distribution,
    /// The viewer.
    pub viewer: Viewer,
    /// Seconds since 1970.
    pub now: u64,
}

/// The answer to a request for [`PATH`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The solution is right: set this cookie, and redirect to where it is checked.
    Solved(HeaderValue, String),
    /// Redirect to the page that the viewer wanted. Without a pass, it may get another challenge.
    Return(String),
    /// The browser has not kept the cookie. Another challenge would be an endless loop.
    NoCookie,
    /// The challenge or the pass is for another network. That could be an endless loop too.
    Moved,
}

impl Challenge<'_> {
    /// Whether a request has a valid pass.
    pub fn has_pass(&self, headers: &HeaderMap) -> bool {
        let lifetime = self.settings().pass_seconds.into();
        let mut passes = cookies::values(headers, COOKIE).take(4);
        passes.any(|pass| self.age("shoal pass", pass).is_some_and(|age| age < lifetime))
    }

    /// Whether a request has a pass that was earned a moment ago, but in another network.
    pub fn has_moved(&self, headers: &HeaderMap) -> bool {
        let mut passes = cookies::values(headers, COOKIE).take(4);
        passes.any(|pass| self.is_foreign("shoal pass", pass, CHALLENGE_REPEAT))
    }

    /// The page for a viewer who wants `path`, and its `Content-Security-Policy`.
    pub fn page(&self, path: &Path) -> (String, String) {
        let ChallengeSettings { difficulty_bits, without_scripts, .. } = self.settings();
        let token = self.token("shoal challenge", self.now);
        let url = format!("{PATH}?token={token}&amp;return={}", percent::component(path.as_str()));
        let wait = CHALLENGE_WAIT.as_secs();
        let noscript = match without_scripts {
            true => format!("<meta http-equiv=\"refresh\" content=\"{wait}; url={url}\">"),
            false => "<p>This check needs JavaScript.</p>".to_owned(),
        };
        let data =
            format!("data-token=\"{token}\" data-bits=\"{difficulty_bits}\" data-url=\"{url}\"");
        let page = PAGE.replace("{noscript}", &noscript).replace("{data}", &data);
        let hash =
            base64::Engine::encode(&base64::prelude::BASE64_STANDARD, Sha256::digest(SCRIPT));
        let policy =
            format!("default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-{hash}'");
        (page.replace("{script}", SCRIPT), policy)
    }

    /// Judges a request for [`PATH`].
    pub fn step(&self, path: &Path, headers: &HeaderMap) -> Step {
        let value = |name| parameters(path.query().unwrap_or_default(), name).next();
        let back = value("return").and_then(|it| Path::parse(str::from_utf8(&it).ok()?).ok());
        let back = back.filter(|back| back.without_query() != PATH);
        let back = local(back.as_ref().map_or("/", Path::as_str));
        match value("token") {
            Some(token) if self.is_solved(&token, value("nonce")) => {
                let (pass, seconds) =
                    (self.token("shoal pass", self.now), self.settings().pass_seconds);
                let cookie =
                    format!("{COOKIE}={pass}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax");
                let cookie = HeaderValue::try_from(cookie).expect("it is printable");
                Step::Solved(cookie, format!("{PATH}?return={}", percent::component(back)))
            }
            Some(token) if self.is_foreign("shoal challenge", &token, CHALLENGE_LIFETIME) => {
                Step::Moved
            }
            None if self.has_pass(headers) => Step::Return(back),
            None if cookies::values(headers, COOKIE).next().is_some() => Step::Moved,
            None => Step::NoCookie,
            Some(_) => Step::Return(back),
        }
    }

    fn is_solved(&self, token: &[u8], nonce: Option<Vec<u8>>) -> bool {
        let ChallengeSettings { difficulty_bits, without_scripts, .. } = self.settings();
        let age =
            self.age("shoal challenge", token).filter(|age| *age < CHALLENGE_LIFETIME.as_secs());
        match (age, nonce) {
            (None, _) => false,
            (Some(age), None) => without_scripts && age + SKEW_SECONDS >= CHALLENGE_WAIT.as_secs(),
            (Some(_), Some(nonce)) => {
                let hash = Sha256::new().chain_update(token).chain_update(nonce).finalize();
                u32::from_be_bytes(hash.as_chunks().0[0]).leading_zeros() >= difficulty_bits
            }
        }
    }

    /// `TIME-MAC`: 43 characters, so that it fits into one block of SHA-256 with a nonce.
    fn token(&self, purpose: &str, time: u64) -> String {
        let network = self.viewer.network().to_string();
        let bits = self.settings().difficulty_bits;
        let site = self.distribution.name.as_str().as_bytes();
        let parts: [&[u8]; 4] =
            [site, network.as_bytes(), &time.to_le_bytes(), &bits.to_le_bytes()];
        format!("{time}-{}", hex::encode(self.secret.mac(purpose, &parts)))
    }

    /// The seconds since `token` was issued, if it was, and to this viewer.
    fn age(&self, purpose: &str, token: &[u8]) -> Option<u64> {
        let time = time_of(token)?;
        // Comparing digests takes a time that says nothing about the MAC.
        let is_ours = Sha256::digest(self.token(purpose, time)) == Sha256::digest(token);
        is_ours.then(|| self.now.saturating_sub(time))
    }

    /// Whether `token` says that it was issued `within` this time, but is not this viewer's.
    fn is_foreign(&self, purpose: &str, token: &[u8], within: Duration) -> bool {
        time_of(token).is_some_and(|time| self.now.abs_diff(time) < within.as_secs())
            && self.age(purpose, token).is_none()
    }

    fn settings(&self) -> ChallengeSettings {
        self.distribution.challenge.unwrap_or_default()
    }
}

/// Removes the cookie with the pass.
pub fn remove_pass(headers: &mut RequestHeaders) {
    cookies::remove(headers, COOKIE);
}

fn time_of(token: &[u8]) -> Option<u64> {
    str::from_utf8(token).ok()?.split_once('-')?.0.parse().ok()
}
