//! Functions: a site's own code, which edges run for requests and responses of viewers.

use serde::{Deserialize, Serialize};

use crate::definition_name::DefinitionName;

/// The functions that edges run for requests to a cache behavior.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct EdgeFunctions {
    /// Runs before the cache is searched. It may change the request, or answer it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewer_request: Option<DefinitionName>,
    /// Runs before a response is sent, unless it is an error or a function's own. It may change the
    /// response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewer_response: Option<DefinitionName>,
}

impl EdgeFunctions {
    /// The names of the functions.
    pub fn names(&self) -> impl Iterator<Item = &DefinitionName> {
        self.viewer_request.iter().chain(&self.viewer_response)
    }
}

/// A function as a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FunctionStages {
    /// The name by which behaviors refer to it.
    pub name: DefinitionName,
    /// What was written last.
    pub development: FunctionCode,
    /// What edges run: a development stage that was published.
    pub live: Option<FunctionCode>,
}

impl FunctionStages {
    /// The same with its development stage as the live one.
    pub fn published(self) -> FunctionStages {
        FunctionStages { live: Some(self.development.clone()), ..self }
    }
}

/// One stage of a function.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FunctionCode {
    /// JavaScript.
    pub code: String,
    /// The key-value store that it reads.
    pub store: Option<DefinitionName>,
}

/// A key-value store as a resource. Its contents are written by a command of their own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Store {
    /// The name by which functions refer to it.
    pub name: DefinitionName,
}
