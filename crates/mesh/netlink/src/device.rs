//! A network device without a wire, for addresses that routers should announce.
//!
//! The kernel removes an address by itself when nobody has renewed it, and the device with all of
//! its addresses when this process ends.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use libc::NETLINK_ROUTE;
use netlink_packet_core::{NLM_F_ACK, NLM_F_CREATE, NLM_F_REPLACE, NLM_F_REQUEST};
use rustix::net::{AddressFamily, SocketType, netdevice, socket};
use tokio_tun::Tun;

use crate::address::AddressMessage;
use crate::exchange::{NetlinkError, ask};

/// The device.
pub struct Device {
    index: u32,
    _tun: Vec<Tun>,
}

impl Device {
    /// Creates the device `name`. Must be called inside a tokio runtime.
    pub fn create(name: &str) -> Result<Device, NetlinkError> {
        let failed = |error| NetlinkError::Device(name.to_owned(), error);
        let tun = Tun::builder().name(name).up().build();
        let tun = tun.map_err(|error| failed(io::Error::other(error)))?;
        let any = socket(AddressFamily::INET, SocketType::DGRAM, None);
        let any = any.map_err(|error| failed(error.into()))?;
        let index = netdevice::name_to_index(&any, name).map_err(|error| failed(error.into()))?;
        Ok(Device { index, _tun: tun })
    }

    /// Gives the device an address for so long, or renews it.
    pub fn lease(&self, address: (IpAddr, u8), time: Duration) -> Result<(), NetlinkError> {
        let seconds = u32::try_from(time.as_secs()).unwrap_or(u32::MAX);
        let flags = NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE;
        ask(NETLINK_ROUTE, flags, AddressMessage::add(self.index, address, seconds), |_| ())
    }

    /// Takes an address from the device.
    pub fn release(&self, address: (IpAddr, u8)) -> Result<(), NetlinkError> {
        let message = AddressMessage::delete(self.index, address);
        ask(NETLINK_ROUTE, NLM_F_REQUEST | NLM_F_ACK, message, |_| ())
    }
}
