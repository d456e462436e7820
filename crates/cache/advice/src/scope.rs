//! A scope: the requests that a setting applies to.

use std::fmt;

use model::behavior::PathPattern;
use model::evidence::Area;
use model::{CacheBehavior, Distribution, DistributionName};
use serde::{Deserialize, Serialize};

/// The requests that one cache behavior covers, or those of them in one directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// The distribution.
    pub distribution: DistributionName,
    /// The pattern of the behavior; none if it is the default.
    pub pattern: Option<PathPattern>,
    /// The directory, if it is only one. Then the behavior is the default.
    pub directory: Option<String>,
}

impl Scope {
    /// The behavior to which `area` belongs.
    pub(crate) fn of_behavior(area: &Area) -> Scope {
        let Area { distribution, pattern, .. } = area.clone();
        Scope { distribution, pattern, directory: None }
    }

    /// The directory of `area`, if it can have a behavior of its own.
    pub(crate) fn of_directory(area: &Area) -> Option<Scope> {
        let scope = Scope { directory: Some(area.directory.clone()), ..Scope::of_behavior(area) };
        let is_literal = !area.directory.contains(['*', '?']) && area.directory != "/";
        let has_room = area.pattern.is_none() && is_literal;
        (has_room && scope.own_pattern().is_some()).then_some(scope)
    }

    /// Whether the setting applies to requests in `area`.
    pub fn covers(&self, area: &Area) -> bool {
        self.distribution == area.distribution
            && self.pattern == area.pattern
            && self.directory.as_ref().is_none_or(|directory| *directory == area.directory)
    }

    fn own_pattern(&self) -> Option<PathPattern> {
        PathPattern::parse(&format!("{}*", self.directory.as_ref()?)).ok()
    }

    /// The behavior to change in `distribution`. A directory gets one of its own, which is a copy
    /// of the default.
    pub(crate) fn behavior<'a>(
        &self,
        distribution: &'a mut Distribution,
    ) -> Option<&'a mut CacheBehavior> {
        let pattern = match &self.directory {
            Some(_) => Some(self.own_pattern()?),
            None => self.pattern.clone(),
        };
        if pattern.is_none() {
            return Some(&mut distribution.default_cache_behavior);
        }
        let behaviors = &mut distribution.cache_behaviors;
        let found = behaviors.iter().position(|one| one.path_pattern == pattern);
        let place = match (found, &self.directory) {
            (Some(place), _) => place,
            (None, None) => return None,
            (None, Some(_)) => {
                // No other pattern covers these paths, so it can come last.
                let default = distribution.default_cache_behavior.clone();
                behaviors.push(CacheBehavior { path_pattern: pattern, ..default });
                behaviors.len() - 1
            }
        };
        behaviors.get_mut(place)
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.directory, &self.pattern) {
            (Some(directory), _) => write!(f, "{directory}*"),
            (None, Some(pattern)) => f.write_str(pattern.as_str()),
            (None, None) => f.write_str("*"),
        }
    }
}
