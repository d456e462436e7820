//! The error with which any task asks for a restart of the node.

/// Ends a node like an error, after which the program starts again.
#[derive(Debug, thiserror::Error)]
#[error("the node restarts")]
pub(crate) struct Restart;
