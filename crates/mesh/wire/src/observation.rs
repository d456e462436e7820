//! What only a peer can tell a node: the address that it sends from, whether it is reached there,
//! and the time on another clock. A node may ask before the roster lists it.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

/// Bytes of the longest message of either kind.
pub const OBSERVE_BYTES_MAX: usize = 256;

/// The request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observe {
    /// Set if the peer is to call back.
    pub call_back: Option<CallBack>,
}

/// Where a peer calls back: at the advertised address, and at the sender's IP address with `port`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallBack {
    /// The address that the sender advertises.
    pub advertised: SocketAddr,
    /// The port that it listens on. A NAT may give its packets another one.
    pub port: u16,
}

/// The response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// Where the request came from.
    pub sender: IpAddr,
    /// The addresses at which a call from a new port has reached the sender.
    pub reached: Vec<SocketAddr>,
    /// The peer's wall clock, without any correction.
    pub wall_unix_ms: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    #[test]
    fn bytes_stay_as_they_are() {
        let advertised = ([10, 0, 0, 7], 258).into();
        let request = Observe { call_back: Some(CallBack { advertised, port: 3 }) };
        assert_eq!(*codec::encode(&request), [1, 1, 0, 0, 0, 0, 10, 0, 0, 7, 2, 1, 3, 0]);
        let response = Observation { sender: advertised.ip(), reached: vec![], wall_unix_ms: 5 };
        let bytes = [&[1, 0, 0, 0, 0, 10, 0, 0, 7][..], &[0; 8], &5_u64.to_le_bytes()];
        assert_eq!(*codec::encode(&response), bytes.concat());
    }
}
