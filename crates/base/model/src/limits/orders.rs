//! Limits of the orders for certificates, and of what a certificate authority may send or withhold.

use std::time::Duration;

/// How long an edge works on the order for a certificate before it has to claim it again. If it
/// dies, another one continues the order a little later.
pub const ORDER_CLAIM: Duration = Duration::from_secs(20);
/// Orders that one edge works on at the same time.
pub const ORDERS_AT_ONCE: usize = 4;
/// Timeout for one attempt at an ACME order: CAs need seconds, and DNS minutes.
pub const ORDER_TIME: Duration = Duration::from_secs(15 * 60);
/// Refused orders for one name within [`ORDER_REFUSALS_WINDOW`]: Let's Encrypt's rate limit is 5,
/// and one is left for the operator.
pub const ORDER_REFUSALS_MAX: usize = 4;
/// The window in which refused orders are counted.
pub const ORDER_REFUSALS_WINDOW: Duration = Duration::from_secs(60 * 60);
/// The longest pause between two attempts: Let's Encrypt's longest limit is for a week.
pub const ORDER_RETRY_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Bytes of the URL and the tokens of one order: Let's Encrypt's have 400.
pub const ORDER_TEXT_BYTES_MAX: usize = 4 * 1024;
/// Bytes of the URL of an ACME directory, and of each other ACME setting.
pub const AUTHORITY_TEXT_BYTES_MAX: usize = 500;
/// Bytes of the certificates that are trusted for connections to it.
pub const AUTHORITY_ROOTS_BYTES_MAX: usize = 32 * 1024;
/// Bytes of one ACME response: a certificate with its issuers has 6 KiB.
pub const AUTHORITY_ANSWER_BYTES_MAX: usize = 128 * 1024;
/// The interval at which the state of an ACME order is polled.
pub const AUTHORITY_POLL: Duration = Duration::from_secs(1);
/// Timeout for `https.dns_hook`, which waits until the record is visible.
pub const DNS_HOOK: Duration = Duration::from_secs(5 * 60);
