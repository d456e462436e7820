//! The recent errors of each site, from which its health is judged.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// The time over which a site is judged, and the length of its steps.
pub const WINDOW_SECONDS: u64 = 600;
pub const STEP_SECONDS: u64 = 10;
/// Sites in one response, with up to 4.5 KiB each.
pub const SITES_MAX: usize = 1_500;
/// Failing paths that are counted for one site, and the bytes of each.
const PATHS_MAX: usize = 6;
const PATH_BYTES_MAX: usize = 100;

/// What one node has counted for one site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteErrors {
    /// The steps that had requests, oldest first.
    pub steps: VecDeque<ErrorStep>,
    /// The paths that fail most often.
    pub paths: Vec<FailingPath>,
    /// When its origin last answered without an error, and when a function of it last failed.
    pub answered_at: u64,
    pub function_failed_at: u64,
}

/// The requests of [`STEP_SECONDS`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorStep {
    /// In seconds since 1970.
    pub began: u64,
    pub requests: u32,
    pub errors: u32,
}

/// A path and one status with which it fails.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailingPath {
    pub path: String,
    pub status: u16,
    /// An estimate of its errors, halved every minute.
    pub weight: u32,
    /// The start of the step with its last error.
    pub last_step: u64,
}

/// How a viewer's request has ended.
#[derive(Clone, Copy, Debug)]
pub struct Answered<'a> {
    pub status: u16,
    /// The path without its query.
    pub path: &'a str,
    pub by: AnsweredBy,
}

/// Who has made a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnsweredBy {
    /// The edge, by the site's own settings: a rule, a function or a fixed response.
    Settings,
    Cache,
    /// The origin, or Shoal when that has failed.
    Origin,
    /// The edge, since a function has failed.
    FailedFunction,
}

/// The sums of some requests of one site.
#[derive(Clone, Copy, Debug, Default)]
pub struct Answers {
    requests: u32,
    errors: u32,
    has_origin_answered: bool,
    has_function_failed: bool,
}

impl Answers {
    /// Counts a request. What settings answer is no error, and no sign that the site works either.
    #[inline]
    pub fn add(&mut self, answered: Answered<'_>) {
        self.requests += u32::from(answered.by != AnsweredBy::Settings);
        self.errors += u32::from(answered.is_error());
        // A scanner gets its 404 from a server whose application is down too.
        self.has_origin_answered |= answered.by == AnsweredBy::Origin && answered.status < 400;
        self.has_function_failed |= answered.by == AnsweredBy::FailedFunction;
    }
}

impl Answered<'_> {
    #[inline]
    fn is_error(&self) -> bool {
        self.by != AnsweredBy::Settings && (500..600).contains(&self.status)
    }
}

impl SiteErrors {
    /// Counts a request that ended at `now`, in seconds since 1970, and its path.
    pub fn add(&mut self, now: u64, answered: Answered<'_>) {
        let mut answers = Answers::default();
        answers.add(answered);
        self.add_all(now, answers);
        self.add_path(answered);
    }

    /// Counts requests that ended at `now`, without their paths.
    pub fn add_all(&mut self, now: u64, answers: Answers) {
        if answers.requests == 0 {
            return;
        }
        if self.steps.back().is_none_or(|it| !(it.began..it.began + STEP_SECONDS).contains(&now)) {
            self.begin_step(now);
        }
        let Some(step) = self.steps.back_mut() else { return };
        step.requests += answers.requests;
        step.errors += answers.errors;
        if answers.has_origin_answered {
            self.answered_at = now;
        }
        if answers.has_function_failed {
            self.function_failed_at = now;
        }
    }

    /// Forgets what is outside the window at `now`, also after the clock was set back.
    pub fn expire(&mut self, now: u64) {
        let is_within = |began: u64| began.abs_diff(now) < WINDOW_SECONDS;
        self.steps.retain(|it| is_within(it.began));
        self.paths.retain(|it| is_within(it.last_step));
    }

    fn begin_step(&mut self, now: u64) {
        self.expire(now);
        let began = now - now % STEP_SECONDS;
        match self.steps.back().map(|it| it.began) {
            // Requests are not counted in the exact order of their ends.
            Some(last) if last > began => return,
            Some(last) if last / 60 == began / 60 => {}
            _ => self.paths.iter_mut().for_each(|it| it.weight = it.weight.div_ceil(2)),
        }
        self.steps.push_back(ErrorStep { began, requests: 0, errors: 0 });
    }

    /// Notes the path of a request that was just counted, if it has failed. A new path takes the place
    /// of the lightest one, and inherits its weight (Space-Saving).
    pub fn add_path(&mut self, answered: Answered<'_>) {
        let Answered { status, path, .. } = answered;
        let Some(step) = self.steps.back().filter(|_| answered.is_error()).map(|it| it.began)
        else {
            return;
        };
        // As in the history: what follows a `;` is often a session id.
        let path = path.split(';').next().unwrap_or_default();
        let path = &path[..path.floor_char_boundary(PATH_BYTES_MAX)];
        let known = self.paths.iter().position(|it| it.status == status && it.path == path);
        let lightest = (0..self.paths.len()).min_by_key(|at| self.paths[*at].weight);
        let replaced = known.or(lightest.filter(|_| self.paths.len() == PATHS_MAX));
        let weight = replaced.map_or(0, |at| self.paths.swap_remove(at).weight) + 1;
        self.paths.push(FailingPath { path: path.to_owned(), status, weight, last_step: step });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(path: &str) -> Answered<'_> {
        Answered { status: 500, path, by: AnsweredBy::Origin }
    }

    #[test]
    fn frequent_path_stands_out_among_any_number_of_others_and_has_no_session_id() {
        let mut site = SiteErrors::default();
        for second in 0..3_000 {
            site.add(second, failed(&format!("/cart;jsessionid={second}")));
            site.add(second, failed(&format!("/{second}{}", "é".repeat(99))));
        }
        assert_eq!(site.paths.iter().max_by_key(|it| it.weight).unwrap().path, "/cart");
        assert_eq!(site.steps.len() as u64, WINDOW_SECONDS / STEP_SECONDS);
        let bytes = serde_json::to_vec(&site).unwrap().len() + 1_000;
        assert!(bytes * SITES_MAX < model::limits::FRAME_BYTES_MAX, "{bytes}");
    }

    #[test]
    fn counting_goes_on_after_the_clock_was_set_back() {
        let mut site = SiteErrors::default();
        site.add(90_000, failed("/a"));
        site.add(100, failed("/b"));
        assert_eq!(site.steps, [ErrorStep { began: 100, requests: 1, errors: 1 }]);
    }
}
