//! The two messages of rtnetlink(7) that add and delete an address. The library for that protocol
//! takes longer to compile than the whole gateway.

use std::convert::Infallible;
use std::net::IpAddr;

use netlink_packet_core::{NetlinkDeserializable, NetlinkHeader, NetlinkSerializable};
use netlink_packet_sock_diag::constants::{AF_INET, AF_INET6};

const RTM_NEWADDR: u16 = 20;
const RTM_DELADDR: u16 = 21;
const IFA_ADDRESS: u16 = 1;
const IFA_LOCAL: u16 = 2;
const IFA_CACHEINFO: u16 = 6;

/// A `struct ifaddrmsg` and its attributes.
#[derive(Debug)]
pub(crate) struct AddressMessage {
    kind: u16,
    payload: Vec<u8>,
}

impl AddressMessage {
    /// Gives the device with this index an address, which the kernel removes after `seconds`.
    pub(crate) fn add(device: u32, address: (IpAddr, u8), seconds: u32) -> AddressMessage {
        let mut message = AddressMessage::new(RTM_NEWADDR, device, address);
        // `struct ifa_cacheinfo`: the preferred and the valid lifetime, and two timestamps.
        let lifetimes = [seconds, seconds, 0, 0].map(u32::to_ne_bytes);
        message.push_attribute(IFA_CACHEINFO, lifetimes.as_flattened());
        message
    }

    pub(crate) fn delete(device: u32, address: (IpAddr, u8)) -> AddressMessage {
        AddressMessage::new(RTM_DELADDR, device, address)
    }

    fn new(kind: u16, device: u32, (address, prefix_length): (IpAddr, u8)) -> AddressMessage {
        let (family, octets) = match address {
            IpAddr::V4(address) => (AF_INET, address.octets().to_vec()),
            IpAddr::V6(address) => (AF_INET6, address.octets().to_vec()),
        };
        // No flags, and global scope.
        let payload = [[family, prefix_length, 0, 0], device.to_ne_bytes()].concat();
        let mut message = AddressMessage { kind, payload };
        message.push_attribute(IFA_LOCAL, &octets);
        message.push_attribute(IFA_ADDRESS, &octets);
        message
    }

    /// All values here have a multiple of four bytes, so none needs padding.
    fn push_attribute(&mut self, kind: u16, value: &[u8]) {
        self.payload.extend((4 + value.len() as u16).to_ne_bytes());
        self.payload.extend(kind.to_ne_bytes());
        self.payload.extend(value);
    }
}

impl NetlinkSerializable for AddressMessage {
    fn message_type(&self) -> u16 {
        self.kind
    }

    fn buffer_len(&self) -> usize {
        self.payload.len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        buffer.copy_from_slice(&self.payload);
    }
}

impl NetlinkDeserializable for AddressMessage {
    type Error = Infallible;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, Infallible> {
        Ok(AddressMessage { kind: header.message_type, payload: payload.to_vec() })
    }
}
