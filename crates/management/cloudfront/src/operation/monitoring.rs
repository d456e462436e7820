//! Monitoring subscriptions. Shoal always has those metrics, so one is only kept and echoed: as a
//! tag of its distribution, with which it is deleted.

use model::resource::{Key, Kind};
use serde_json::json;

use super::tags;
use crate::call::{Call, Response, ok};
use crate::error::{Error, Result};
use crate::id;
use crate::shape::{DistributionConfig, MonitoringSubscription, RealtimeMetricsSubscriptionConfig};
use crate::store::Config;

pub(crate) async fn create(call: &Call<'_>, distribution: &str) -> Result<Response> {
    let given: MonitoringSubscription = call.body()?;
    let status = &given.realtime_metrics_subscription_config.realtime_metrics_subscription_status;
    if !["Enabled", "Disabled"].contains(&status.as_str()) {
        return Err(Error::invalid(
            "RealtimeMetricsSubscriptionStatus: expected Enabled or Disabled",
        ));
    }
    let (key, _) = find(call, distribution)?;
    tags::edit(call, &key, &|all| drop(all.insert(tags::MONITORING.into(), status.clone())))
        .await?;
    Ok(ok("MonitoringSubscription", &json!(given)))
}

pub(crate) fn get(call: &Call<'_>, distribution: &str) -> Result<Response> {
    let (_, status) = find(call, distribution)?;
    let config = RealtimeMetricsSubscriptionConfig {
        realtime_metrics_subscription_status: status.ok_or_else(missing)?,
    };
    let subscription = MonitoringSubscription { realtime_metrics_subscription_config: config };
    Ok(ok("MonitoringSubscription", &json!(subscription)))
}

pub(crate) async fn delete(call: &Call<'_>, distribution: &str) -> Result<Response> {
    let (key, status) = find(call, distribution)?;
    status.ok_or_else(missing)?;
    tags::edit(call, &key, &|all| drop(all.remove(tags::MONITORING))).await?;
    Ok(ok("DeleteMonitoringSubscriptionResult", &json!({})))
}

/// The distribution, and the status of its subscription.
fn find(call: &Call<'_>, id: &str) -> Result<(Key, Option<String>)> {
    let row = id::key(Kind::Distribution, id).and_then(|key| call.state.resource(&key));
    let mut row = row.ok_or_else(|| DistributionConfig::CODES.missing(Kind::Distribution, id))?;
    Ok((row.document.key(), row.tags.remove(tags::MONITORING)))
}

fn missing() -> Error {
    Error::new("NoSuchMonitoringSubscription", "the distribution has no monitoring subscription")
}
