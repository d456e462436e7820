//! The JSON types of the API, for requests and answers.
//!
//! Names are in snake case and end with their unit, and unknown keys in requests are refused. These
//! types are separate from the internal ones, so that those can change without breaking scripts.

mod status;
mod command;
mod invalidation;
mod distribution;
mod invite;
mod certificate;
mod authority;
mod origin;
mod warm;
mod cache;
mod trace;
mod traffic;
mod route;
mod function;
mod advice;
mod process;

pub use advice::{AdviceReport, Advised, Handling, NodeSettings, RepeatedPurges};
pub use authority::{Authority, AuthorityRequest};
pub use cache::{
    Cache, CacheDisk, CacheHits, CacheUsage, CachedEntries, CachedEntry, Caches, Erased,
    ErasedOnNode, EvictedEntry, Verified,
};
pub use certificate::{CertificateReceipt, CertificateRequest, CertificateStatus, Certificates};
pub use command::{Applied, InvalidationRequest, Receipt};
pub use distribution::{
    Change, DistributionNames, DistributionReceipt, Distributions, DistributionsReceipt,
    DistributionsRequest,
};
pub use function::{
    FunctionRequest, FunctionStatus, FunctionTrial, FunctionTried, Functions, StoreContent,
    StoreRequest, StoreStatus, Stores,
};
pub use invalidation::{Answer, CopiesOfNode, Invalidations, Listed, Plan, Removed, Summary};
pub use invite::{Invite, InviteRequest};
pub use origin::{AvoidedBy, Configured, OriginRequests, OriginStatus, Origins};
pub use process::{Process, Reloaded};
pub use route::{RankedEdge, Route, RouteQuery};
pub use status::{Canary, LogStatus, NodeRole, NodeStatus, Served, ServedByTier, Status};
pub use trace::{TraceRequest, Traced, TracedHop};
pub use traffic::{
    EndedRequest, HeavyUrl, Requests, SettingChange, Traffic, TrafficQuery, Trouble, Volume,
};
pub use warm::{WarmRequest, Warmed};
