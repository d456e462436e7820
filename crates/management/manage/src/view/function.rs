//! Functions and key-value stores.

use std::collections::BTreeMap;

use model::DefinitionName;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// New code for a function.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FunctionRequest {
    /// JavaScript with a function `handler`.
    pub code: String,
    /// The key-value store that it reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub store: Option<DefinitionName>,
}

/// All functions of the mesh.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Functions {
    /// Sorted by name.
    pub functions: Vec<FunctionStatus>,
    /// Nodes that did not answer: their calls are not counted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<String>,
}

/// A function, and what became of its calls on all nodes that answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FunctionStatus {
    /// Its name.
    pub name: String,
    /// The code of its development stage.
    pub code: String,
    /// The key-value store that it reads.
    pub store: Option<String>,
    /// Whether edges run some version of it.
    pub is_published: bool,
    /// Whether edges run the code of its development stage.
    pub is_up_to_date: bool,
    /// The sites that use it.
    pub used_by: Vec<String>,
    /// Calls since the nodes were started.
    pub calls: u64,
    /// Calls without a valid result.
    pub failures: u64,
    /// The mean CPU time of a call, in percent of what CloudFront allows.
    pub compute_utilization: f64,
}

/// A function to try.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FunctionTrial {
    /// JavaScript with a function `handler`.
    pub code: String,
    /// The key-value store that it reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub store: Option<DefinitionName>,
    /// The event, as CloudFront Functions get it.
    #[schema(value_type = Object)]
    pub event: serde_json::Value,
}

/// The result of a trial.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FunctionTried {
    /// What the function returned.
    #[schema(value_type = Option<Object>)]
    pub output: Option<serde_json::Value>,
    /// Why it failed, or why its result would be refused.
    pub error: Option<String>,
    /// What it wrote with `console.log`.
    pub lines: Vec<String>,
    /// The CPU time of the call.
    pub microseconds: u64,
    /// The CPU time in percent of what CloudFront allows.
    pub compute_utilization: u64,
    /// The memory that it took.
    pub memory_bytes: u64,
}

/// Changes of a key-value store.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StoreRequest {
    /// Keys and their new values; null removes a key.
    pub values: BTreeMap<String, Option<String>>,
}

/// All key-value stores of the mesh.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Stores {
    /// Sorted by name.
    pub stores: Vec<StoreStatus>,
}

/// A key-value store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StoreStatus {
    /// Its name.
    pub name: String,
    /// The number of its keys.
    pub keys: usize,
    /// The bytes of all keys and values.
    pub bytes: u64,
}

/// The content of a key-value store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StoreContent {
    /// All keys with their values.
    pub values: BTreeMap<String, String>,
}
