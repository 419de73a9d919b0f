//! Listening sockets, one of each kind for each family.

use std::io;
use std::net::SocketAddr;

use socket2::{Domain, Socket, Type};
use tokio::net::UdpSocket;

/// Creates a socket. An IPv6 one is IPv6-only, so that IPv4 can use the same port.
fn socket(address: SocketAddr, kind: Type) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), kind, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    Ok(socket)
}

/// Binds for discovery (port 0: any).
pub(crate) fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = socket(address, Type::DGRAM)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    UdpSocket::from_std(socket.into())
}

/// Fails if the TCP port is taken. libp2p would not fail, since it sets `SO_REUSEPORT`: a second node on the
/// same port would take half of the first one's connections.
pub(crate) fn probe_tcp(address: SocketAddr) -> io::Result<()> {
    let socket = socket(address, Type::STREAM)?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(1)
}
