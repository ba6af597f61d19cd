use socket2::{Domain, Socket, Type};
use std::net::{Ipv4Addr, SocketAddr};

/// A reserved port on 127.0.0.1. Services of the test can listen on it repeatedly.
pub struct Port {
    address: SocketAddr,
    // Bound but not listening, so that the system gives the port to no other process. With SO_REUSEADDR, the services
    // can still listen on it.
    _socket: Socket,
}

impl Port {
    pub fn reserve() -> Self {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.set_reuse_address(true).unwrap();
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into()).unwrap();
        Self { address: socket.local_addr().unwrap().as_socket().unwrap(), _socket: socket }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }
}
