use super::shared::Shared;
use crate::message::{Response, Transport};
use crate::responder::Decision;
use hickory_proto::op::ResponseCode;
use nix::sys::socket::{MsgFlags, MultiHeaders, SockaddrStorage, recvmmsg};
use socket2::SockRef;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::os::fd::AsRawFd as _;
use std::sync::Arc;
use tokio::io::Interest;
use tokio::net::UdpSocket;
use tokio::sync::Semaphore;

/// The number of queries that one system call can receive.
const BATCH: usize = 16;
/// Longer packets are cut. A query has at most 282 bytes, plus its EDNS options.
const MAX_QUERY_SIZE: usize = 1500;
/// The number of queries that may wait for other servers. Further ones fail at once.
const MAX_FORWARDED: usize = 1024;

pub async fn serve(socket: Arc<UdpSocket>, shared: Arc<Shared>) {
    let slots = Arc::new(Semaphore::new(MAX_FORWARDED));
    let mut buffers = vec![[0; MAX_QUERY_SIZE]; BATCH];
    loop {
        let batch = socket.async_io(Interest::READABLE, || receive(&socket, &mut buffers)).await;
        let batch = batch.inspect_err(|error| tracing::debug!(%error, "cannot receive queries"));
        for ((size, client), buffer) in batch.unwrap_or_default().into_iter().zip(&buffers) {
            let Some((client, packet)) = client.zip(buffer.get(..size)) else { continue };
            match shared.decide(packet, Transport::Udp, shared.clients.identify(client.ip())) {
                Decision::Ignore => {}
                Decision::Respond(response) => send(&socket, &response, client),
                Decision::Forward(request) => {
                    let Ok(slot) = slots.clone().try_acquire_owned() else {
                        send(
                            &socket,
                            &Response::new(&request, ResponseCode::ServFail).finish(),
                            client,
                        );
                        continue;
                    };
                    let (socket, forwarder) = (socket.clone(), shared.forwarder.clone());
                    tokio::spawn(async move {
                        send(&socket, &forwarder.forward(&request).await, client);
                        drop(slot);
                    });
                }
            }
        }
    }
}

/// Receives the waiting packets into `buffers`. Returns the size and the sender of each.
fn receive(
    socket: &UdpSocket,
    buffers: &mut [[u8; MAX_QUERY_SIZE]],
) -> io::Result<Vec<(usize, Option<SocketAddr>)>> {
    let mut headers = MultiHeaders::<SockaddrStorage>::preallocate(buffers.len(), None);
    let mut slices: Vec<_> = buffers.iter_mut().map(|buffer| [IoSliceMut::new(buffer)]).collect();
    let packets = recvmmsg(socket.as_raw_fd(), &mut headers, &mut slices, MsgFlags::empty(), None)?;
    Ok(packets
        .map(|packet| (packet.bytes, packet.address.as_ref().and_then(socket_address)))
        .collect())
}

fn socket_address(address: &SockaddrStorage) -> Option<SocketAddr> {
    let v4 = address.as_sockaddr_in().map(|address| SocketAddr::from(*address));
    v4.or_else(|| address.as_sockaddr_in6().map(|address| SocketAddr::from(*address)))
}

/// Never waits: if the socket's buffer is full, the response is lost, and the client asks again.
fn send(socket: &UdpSocket, response: &[u8], client: SocketAddr) {
    if let Err(error) = SockRef::from(socket).send_to(response, &client.into()) {
        tracing::debug!(%error, %client, "cannot send a response");
    }
}
