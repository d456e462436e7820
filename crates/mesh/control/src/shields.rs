//! The keys under which the log holds the regions of origins' shields.

use model::Origin;
use model::origin::ShieldChoice;

/// The key of the region for origins that have none of their own. Logging it discards the regions
/// of all origins without `shield`.
pub const DEFAULT_KEY: &str = "default";

/// The key of the region nearest to `origin`, unless it names its shields.
pub fn nearest_key(origin: &Origin) -> Option<String> {
    match origin.shield {
        None => Some(origin.route() + " nearest"),
        Some(ShieldChoice::Auto) => Some(origin.server()),
        Some(ShieldChoice::In(_) | ShieldChoice::Off | ShieldChoice::All) => None,
    }
}

/// The key of the region that takes over while the nearest one has no shield that is fit.
pub fn standby_key(origin: &Origin) -> Option<String> {
    origin.shield.is_none().then(|| origin.route() + " standby")
}
