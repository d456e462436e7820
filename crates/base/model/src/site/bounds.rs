//! The bounds of the numbers in a site's file, for its parser and its schema.
//!
//! `Distribution::check` has its own, which can never change: all nodes must judge a site in the log
//! alike. A test compares the two.

use crate::bounded::Bounded;

pub(crate) type Percent = Bounded<0, 100>;
pub(crate) type PositivePercent = Bounded<1, 100>;
pub(crate) type Port = Bounded<1, 65_535>;
pub(crate) type Status = Bounded<200, 599>;

pub(crate) type HeaderBytes = Bounded<1_024, 32_768>;
pub(crate) type HeaderFields = Bounded<8, 128>;
pub(crate) type BodyBytes = Bounded<0, { 64 << 30 }>;
pub(crate) type KeepSeconds = Bounded<0, 31_536_000>;
pub(crate) type RequestLogSeconds = Bounded<0, 259_200>;
pub(crate) type ReservedMemory = Bounded<0, 80>;
pub(crate) type ReservedDisk = Bounded<0, 50>;

pub(crate) type CheckInterval = Bounded<1, 300>;
pub(crate) type ConnectionAttempts = Bounded<1, 3>;
pub(crate) type ConnectionTimeout = Bounded<1, 10>;
pub(crate) type OriginTimeout = Bounded<1, 120>;
pub(crate) type IdleTimeout = Bounded<1, 86_400>;
pub(crate) type CompletionTimeout = Bounded<1, { u32::MAX as u64 }>;
pub(crate) type OriginConnections = Bounded<1, 100_000>;
pub(crate) type OriginRequests = Bounded<1, 1_000_000>;
pub(crate) type Weight = Bounded<1, 1_000>;

pub(crate) type BudgetRequests = Bounded<1, 100_000>;
pub(crate) type LimitRequests = Bounded<1, 50_000>;
pub(crate) type BytesPerSecond = Bounded<1_024, { u32::MAX as u64 }>;
pub(crate) type DifficultyBits = Bounded<1, 24>;
pub(crate) type PassSeconds = Bounded<60, 2_592_000>;
