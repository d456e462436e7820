//! The bodies of the operations that are not about a configuration with an id.

use super::{DistributionConfig, List, shapes};

shapes! {
    struct MonitoringSubscription {
        realtime_metrics_subscription_config: RealtimeMetricsSubscriptionConfig,
    }

    struct RealtimeMetricsSubscriptionConfig {
        realtime_metrics_subscription_status: String,
    }

    struct InvalidationBatch {
        paths: List<String>,
        caller_reference: String,
    }

    struct DistributionConfigWithTags {
        distribution_config: DistributionConfig,
        #[serde(default)] tags: List<Tag>,
    }

    struct Tag {
        key: String,
        #[serde(default)] value: String,
    }

    struct FunctionRequest {
        name: Option<String>,
        function_config: FunctionConfig,
        function_code: String,
        #[serde(default)] tags: List<Tag>,
    }

    struct FunctionConfig {
        #[serde(default)] comment: String,
        runtime: String,
        key_value_store_associations: Option<List<StoreAssociation>>,
    }

    struct StoreAssociation {
        #[serde(rename = "KeyValueStoreARN")] arn: String,
    }

    struct TestFunctionRequest {
        stage: Option<String>,
        event_object: String,
    }

    struct RealtimeLogConfig {
        name: Option<String>,
        #[serde(rename = "ARN")] arn: Option<String>,
        sampling_rate: Option<u32>,
        end_points: Option<Vec<EndPoint>>,
        fields: Option<Vec<String>>,
    }

    struct EndPoint {
        stream_type: String,
        kinesis_stream_config: KinesisStreamConfig,
    }

    struct KinesisStreamConfig {
        #[serde(rename = "RoleARN")] role_arn: Option<String>,
        #[serde(rename = "StreamARN")] stream_arn: String,
    }

    struct ListByRealtimeLogRequest {
        marker: Option<String>,
        max_items: Option<String>,
        realtime_log_config_name: Option<String>,
        realtime_log_config_arn: Option<String>,
    }
}
