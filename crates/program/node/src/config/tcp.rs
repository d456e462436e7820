//! `[tcp]` in a node's file: the congestion control of connections to viewers and origins.

use std::io::ErrorKind;

use anyhow::bail;
use http_core::TcpCongestion;
use serde::Deserialize;
use utoipa::ToSchema;

/// The kernel reads no more of a name.
const NAME_BYTES_MAX: usize = 15;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TcpTable {
    /// `auto` (BBR if the kernel allows it), `system` (the kernel's default), or the name of an
    /// algorithm.
    #[schema(default = "auto")]
    congestion_control: Option<String>,
}

impl TcpTable {
    pub(super) fn congestion(self) -> anyhow::Result<TcpCongestion> {
        let name = match self.congestion_control.as_deref() {
            None | Some("auto") => return Ok(TcpCongestion::bbr().unwrap_or_default()),
            Some("system") => return Ok(TcpCongestion::default()),
            Some(name) => name,
        };
        let is_name = name.len() <= NAME_BYTES_MAX && !name.contains('\0');
        match is_name.then(|| TcpCongestion::named(name)) {
            Some(Ok(congestion)) => Ok(congestion),
            Some(Err(error)) if error.kind() == ErrorKind::PermissionDenied => bail!(
                "tcp.congestion_control: this user may not use {name:?}: add it to the sysctl \
                 net.ipv4.tcp_allowed_congestion_control"
            ),
            None | Some(Err(_)) => bail!(
                "tcp.congestion_control: {name:?} given, expected \"auto\", \"system\", or one of \
                 the sysctl net.ipv4.tcp_available_congestion_control (`modprobe tcp_bbr` adds bbr)"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn congestion(name: &str) -> anyhow::Result<TcpCongestion> {
        TcpTable { congestion_control: Some(name.into()) }.congestion()
    }

    #[test]
    fn only_algorithms_of_the_kernel_are_accepted() {
        for name in ["auto", "system", "reno"] {
            assert!(congestion(name).is_ok(), "{name}");
        }
        for name in ["", "BBR2000", "reno\0x", "a-name-that-is-far-too-long"] {
            let error = congestion(name).unwrap_err().to_string();
            assert!(error.contains("tcp_available_congestion_control"), "{error}");
        }
    }
}
