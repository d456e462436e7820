//! The settings with which one node of a local mesh is started.

use std::net::Ipv4Addr;

use model::{NodeName, Region, Tiers};

/// A node to be started.
#[derive(Clone, Debug)]
pub struct Spec {
    /// Its name.
    pub name: NodeName,
    /// The region that it claims to be in.
    pub region: Region,
    /// Its tiers.
    pub tiers: Tiers,
    /// What only its command line has.
    pub flags: Vec<String>,
    /// Variables that only its environment has.
    pub environment: Vec<(String, String)>,
    /// The address of this machine that it uses.
    pub address: Ipv4Addr,
    /// Threads that answer requests; `None`: one for each processor.
    pub workers: Option<usize>,
}

impl Spec {
    /// Creates a node from constants.
    ///
    /// # Panics
    /// If one of them is invalid.
    pub fn new(name: &str, region: &str, tiers: &str) -> Spec {
        let known = "a name written in our own code";
        Spec {
            name: name.parse().expect(known),
            region: region.parse().expect(known),
            tiers: tiers.parse().expect(known),
            flags: Vec::new(),
            environment: Vec::new(),
            address: Ipv4Addr::LOCALHOST,
            workers: None,
        }
    }

    /// Uses another address of this machine.
    pub fn at(self, address: impl Into<Ipv4Addr>) -> Spec {
        Spec { address: address.into(), ..self }
    }

    /// Adds a variable to its environment.
    pub fn with_variable(mut self, name: &str, value: &str) -> Spec {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds a flag to its command line.
    pub fn with(mut self, flag: &str) -> Spec {
        self.flags.push(flag.to_owned());
        self
    }
}
