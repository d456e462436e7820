//! Limits of rules, address sets, rate limits and challenges.

use std::time::Duration;

/// Rules of one site: a request is compared with each.
pub const RULES_MAX: usize = 100;
/// Values of one condition, and headers of one action.
pub const RULE_VALUES_MAX: usize = 100;
/// Bytes of one pattern, regular expression or target of a rule.
pub const RULE_TEXT_BYTES_MAX: usize = 2_048;
/// Regular expressions in the rules of one site.
pub const REGEXES_MAX: usize = 100;
/// Bytes of a compiled regular expression, and of its cache in each thread.
pub const REGEX_BYTES_MAX: usize = 128 * 1024;
/// The lowest `bandwidth_limit`, in bytes per second.
pub const BANDWIDTH_LIMIT_MIN: u32 = 1_024;

/// Redirect lists of a mesh.
pub const REDIRECT_LISTS_MAX: usize = 1_000;
/// Redirects in one list.
pub const REDIRECTS_MAX: usize = 200_000;
/// Segments of a source with wildcards or placeholders.
pub const REDIRECT_SEGMENTS_MAX: usize = 32;
/// Sources of one list with a `*` in the same directory: a request is compared with each.
pub const REDIRECT_WILDCARDS_PER_DIRECTORY_MAX: usize = 1_000;
/// Bytes of the sources and targets in one redirect list.
pub const REDIRECT_LIST_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The same for all lists together.
pub const REDIRECT_LISTS_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Address sets of a mesh.
pub const ADDRESS_SETS_MAX: usize = 1_000;
/// Addresses in the definition of a set. More are added as entries.
pub const FIXED_ADDRESSES_MAX: usize = 100;
/// Entries of one address set.
pub const ADDRESS_ENTRIES_MAX: usize = 2_000_000;
/// Entries of all address sets together.
pub const ALL_ADDRESS_ENTRIES_MAX: usize = 4_000_000;

/// Requests that a rate limit allows in its period: the time of each is kept.
pub const RATE_LIMIT_REQUESTS_MAX: u32 = 50_000;
/// The longest period of a rate limit.
pub const RATE_LIMIT_PERIOD_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Bytes of a node's counters as an edge, and as many again as the owner of keys. One site
/// gets at most half.
pub const RATE_COUNTERS_BYTES_MAX: usize = 32 * 1024 * 1024;
/// How long an edge collects counted requests before it reports them to their owner.
pub const RATE_REPORT_DELAY: Duration = Duration::from_millis(200);
/// How long an owner collects refused keys before it sends them to the edges.
pub const RATE_REFUSAL_DELAY: Duration = Duration::from_millis(50);
/// Requests or refused keys in one report.
pub const RATE_REPORT_ITEMS_MAX: usize = 65_536;

/// The largest budget of an origin, in requests per second.
pub const ORIGIN_BUDGET_MAX: u32 = 100_000;
/// An unused budget is saved for this long, for the requests of one page.
pub const ORIGIN_BUDGET_BURST: Duration = Duration::from_secs(1);
/// How long the request of a known viewer waits for the budget.
pub const ORIGIN_BUDGET_WAIT: Duration = Duration::from_secs(4);

/// Users of one `basic_auth`.
pub const USERS_MAX: usize = 10_000;
/// The highest cost of a bcrypt hash: about a quarter of a second.
pub const BCRYPT_COST_MAX: u32 = 12;
/// The most rounds of a SHA-crypt hash.
pub const SHA_CRYPT_ROUNDS_MAX: u32 = 700_000;
/// Bytes of a password, as `htpasswd` takes them.
pub const PASSWORD_BYTES_MAX: usize = 255;
/// Wrong passwords of one address at one site in a minute.
pub const LOGIN_FAILURES_MAX: u32 = 20;
/// Passwords of one site that wait to be checked on a node.
pub const PASSWORD_CHECKS_MAX: usize = 64;
/// How far the clock of a JWT's issuer may be off.
pub const JWT_LEEWAY: Duration = Duration::from_secs(30);
/// How long the keys from a JWKS URL are used before they are fetched again.
pub const JWKS_TTL: Duration = Duration::from_secs(5 * 60);
/// How long they are used while that fails.
pub const JWKS_STALE: Duration = Duration::from_secs(24 * 60 * 60);
/// The least time between two fetches of one JWKS URL.
pub const JWKS_RETRY: Duration = Duration::from_secs(10);
/// How long a JWKS URL or a server for forward authentication may take.
pub const AUTH_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes of the body of their responses.
pub const AUTH_BODY_BYTES_MAX: usize = 256 * 1024;
/// Bytes of a site's `client_roots`: they are parsed for each handshake.
pub const CLIENT_ROOTS_BYTES_MAX: usize = 64 * 1024;
/// How long a connection's client certificate counts as valid before it is verified again.
pub const CLIENT_CERTIFICATE_RECHECK: Duration = Duration::from_secs(60);

/// How long a challenge can be solved.
pub const CHALLENGE_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// How long a browser without scripts waits for its pass.
pub const CHALLENGE_WAIT: Duration = Duration::from_secs(3);
/// How long after a pass for another network a viewer gets a message instead of a challenge.
pub const CHALLENGE_REPEAT: Duration = Duration::from_secs(5);
/// The shortest time between two purges of one tag by an edge's rules.
pub const TAG_PURGE_INTERVAL: Duration = Duration::from_secs(10);
