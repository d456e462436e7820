//! The keys by which a behavior protects its paths, and which of them an earlier pattern hides.

use model::behavior::ViewerProtocolPolicy::{AllowAll, HttpsOnly, RedirectToHttps};
use model::behavior::{Methods, PathPattern};
use model::{CacheBehavior, Distribution};

use crate::pattern::{common_path, covers};

/// A protection that a behavior may ask for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    /// Signed URLs or cookies.
    Signature,
    /// A fixed response with an error.
    Refusal,
    /// A function, which may check access.
    Function,
    /// Encryption of the fields of forms.
    Encryption,
    /// A refusal of plain HTTP.
    HttpsOnly,
    /// A redirect of plain HTTP.
    Redirect,
    /// A refusal of some methods.
    Methods,
}

impl Guard {
    /// All of them.
    pub const ALL: [Guard; 7] = [
        Guard::Signature,
        Guard::Refusal,
        Guard::Function,
        Guard::Encryption,
        Guard::HttpsOnly,
        Guard::Redirect,
        Guard::Methods,
    ];

    /// Its key in a behavior, and the TOML with which a file opens paths on purpose.
    pub fn key_and_opening(self) -> (&'static str, &'static str) {
        match self {
            Guard::Signature => ("trusted_key_groups", "[]"),
            Guard::Refusal => ("fixed_response", "false"),
            Guard::Function => ("functions", "false"),
            Guard::Encryption => ("field_level_encryption", "false"),
            Guard::HttpsOnly | Guard::Redirect => ("viewer_protocol_policy", "\"allow-all\""),
            Guard::Methods => ("allowed_methods", "false"),
        }
    }

    /// Whether `meant` asks for it, and `serving` does not give it.
    pub fn is_lost(self, meant: &CacheBehavior, serving: &CacheBehavior) -> bool {
        let groups = &meant.trusted_key_groups;
        let accepted = &serving.trusted_key_groups;
        let trusts_others = accepted.is_empty() || accepted.iter().any(|one| !groups.contains(one));
        let is_plain = serving.viewer_protocol_policy == AllowAll;
        match self {
            _ if serving.fixed_response.is_some() => false,
            Guard::Signature => !groups.is_empty() && trusts_others,
            Guard::Refusal => {
                meant.fixed_response.as_ref().is_some_and(|it| it.response_code >= 400)
            }
            Guard::Function => {
                meant.request_function().is_some_and(|it| serving.request_function() != Some(it))
            }
            Guard::Encryption => {
                meant.field_level_encryption.is_some() && serving.field_level_encryption.is_none()
            }
            Guard::HttpsOnly => is_plain && meant.viewer_protocol_policy == HttpsOnly,
            Guard::Redirect => is_plain && meant.viewer_protocol_policy == RedirectToHttps,
            // Without a list, a signed origin is only read from.
            Guard::Methods => {
                serving.allowed_methods != Methods::Unlisted
                    && meant.allowed_methods.names().len() < serving.allowed_methods.names().len()
            }
        }
    }

    /// What paths lose with it, if that is refused in any document, and not only in a file.
    pub(crate) fn description(self) -> Option<&'static str> {
        match self {
            Guard::Signature => Some("its trusted_key_groups"),
            Guard::Refusal => Some("the fixed_response that blocks them"),
            Guard::Function => Some("its viewer_request function, which may check access"),
            Guard::Encryption => Some("its field_level_encryption"),
            Guard::HttpsOnly => Some("its https-only"),
            Guard::Redirect | Guard::Methods => None,
        }
    }
}

/// A guard that does not hold for some paths of its behavior, since an earlier one serves them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenGuard {
    /// The guard.
    pub guard: Guard,
    /// The index of the behavior that serves the paths.
    pub earlier: usize,
    /// The index of the one with the guard.
    pub later: usize,
    /// One such path.
    pub path: String,
    /// Whether the earlier pattern lies within the later one, as an exception would.
    pub is_within: bool,
}

/// All of them in `site`.
pub fn hidden_guards(site: &Distribution) -> impl Iterator<Item = HiddenGuard> {
    let listed = &site.cache_behaviors;
    let pairs = (0..listed.len()).flat_map(|later| (0..later).map(move |earlier| (earlier, later)));
    pairs.flat_map(move |(earlier, later)| {
        let serving = &listed[earlier];
        let meant = &listed[later];
        let lost = Guard::ALL.into_iter().filter(move |guard| guard.is_lost(meant, serving));
        lost.filter_map(move |guard| {
            let path = common_path(pattern(serving), pattern(meant))?;
            let is_within = covers(pattern(meant), pattern(serving));
            Some(HiddenGuard { guard, earlier, later, path, is_within })
        })
    })
}

/// The pattern of `behavior`; a star for the default one.
pub fn pattern(behavior: &CacheBehavior) -> &str {
    behavior.path_pattern.as_ref().map_or("*", PathPattern::as_str)
}
