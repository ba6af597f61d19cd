/// A table of the family `inet`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    pub name: &'static str,
    pub sets: Vec<Set>,
    pub chains: Vec<Chain>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Set {
    pub name: &'static str,
    pub key: Key,
    /// In network byte order.
    pub elements: Vec<Vec<u8>>,
}

/// The type of a set's elements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Key {
    Ipv4,
    Ipv6,
    Port,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain {
    pub name: &'static str,
    /// `filter` or `nat`.
    pub kind: &'static str,
    pub hook: Hook,
    /// Chains with a lower number run first.
    pub priority: i32,
    pub rules: Vec<Vec<Expression>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hook {
    Prerouting = 0,
    Input = 1,
    Forward = 2,
    Output = 3,
    Postrouting = 4,
}

/// A part of a rule. A rule ends at the first comparison that fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Expression {
    /// Loads a property of the packet.
    Meta(Meta),
    /// Loads bytes of the IP header.
    Network {
        offset: u32,
        length: u32,
    },
    /// Load the ports of the packet.
    DestinationPort,
    SourcePort,
    /// Loads the state of the connection as a bit, in the host's byte order.
    State,
    /// Loads the port to which the connection was opened, before NAT.
    OriginalPort,
    /// Loads 0 for a packet in the direction in which its connection was opened, and else 1.
    Direction,
    /// Loads the status bits of the connection, in the host's byte order.
    Status,
    /// Loads the id of the top-level cgroup of the packet's socket, in the host's byte order. Needs Linux 5.13.
    TopCgroup,
    /// Loads a constant.
    Value(Vec<u8>),
    Mask(Vec<u8>),
    Equals(Vec<u8>),
    Differs(Vec<u8>),
    AtLeast(Vec<u8>),
    AtMost(Vec<u8>),
    InSet(&'static str),
    NotInSet(&'static str),
    /// Changes the source to the loaded IPv4 address.
    SourceNat,
    /// Changes the destination to the loaded IPv4 address.
    DestinationNat,
    /// The same two for IPv6.
    SourceNat6,
    DestinationNat6,
    /// Changes the source to the address of the output interface.
    Masquerade,
    /// Loads the flags of the TCP header.
    TcpFlags,
    /// Lowers the segment size that a packet announces to the loaded one.
    LimitSegmentSize,
    /// Loads the IPv4 address to which the connection was opened, before NAT.
    OriginalDestination,
    /// Loads a random number below this one, in the host's byte order.
    Random(u32),
    /// Refuses a TCP connection.
    Reset,
    /// Answers that the port is closed.
    Reject,
    Accept,
    Drop,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meta {
    InputInterface = 6,
    OutputInterface = 7,
    Family = 15,
    Protocol = 16,
}

impl Table {
    pub fn rule_count(&self) -> usize {
        self.chains.iter().map(|chain| chain.rules.len()).sum()
    }
}
