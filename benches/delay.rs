//! Adds network latency between the operator's machine and the hosts of a test environment (`Rig`).
//! A proxy delays the data, since many kernels lack `netem`.

use mesoform_tests::Rig;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::sync_channel;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

const SSH_PORT: u16 = 22;
const CHUNK_BYTES: usize = 64 * 1024;
/// Maximum number of chunks that a connection buffers per direction.
const MAX_CHUNKS: usize = 64;

/// Makes the sshd of each host available at another address, with this additional round-trip time. Each call needs
/// a different `subnet`.
pub fn delay_ssh(rig: &Rig, hosts: &[Ipv4Addr], round_trip: Duration, subnet: u8) -> Vec<Ipv4Addr> {
    // On the loopback interface, all addresses of the subnet belong to the operator's machine.
    let network = format!("10.78.{subnet}.1/24");
    rig.run("ip", &["address", "add", &network, "dev", "lo"]).expect_success();
    let address = |host: &Ipv4Addr| Ipv4Addr::new(10, 78, subnet, host.octets()[3]);
    let pairs: Vec<(Ipv4Addr, Ipv4Addr)> =
        hosts.iter().map(|host| (address(host), *host)).collect();
    let addresses = pairs.iter().map(|(address, _)| *address).collect();
    // The new threads inherit the rig's network namespace.
    rig.inside(move || {
        for (address, host) in pairs {
            let listener = TcpListener::bind((address, SSH_PORT)).unwrap();
            spawn(move || serve(&listener, host, round_trip));
        }
    });
    addresses
}

fn serve(listener: &TcpListener, host: Ipv4Addr, round_trip: Duration) {
    for client in listener.incoming().flatten() {
        spawn(move || forward_connection(client, host, round_trip));
    }
}

fn forward_connection(client: TcpStream, host: Ipv4Addr, round_trip: Duration) -> io::Result<()> {
    // The TCP handshake takes one round trip.
    sleep(round_trip);
    let server = TcpStream::connect((host, SSH_PORT))?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_server, to_client) = (server.try_clone()?, client.try_clone()?);
    spawn(move || forward(from_server, to_client, round_trip / 2));
    forward(client, server, round_trip / 2);
    Ok(())
}

/// Forwards all data, each chunk after `delay`, until one side closes the connection.
fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    let (sender, chunks) = sync_channel::<(Instant, Vec<u8>)>(MAX_CHUNKS);
    spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(read @ 1..) = from.read(&mut buffer) {
            if sender.send((Instant::now() + delay, buffer[..read].to_vec())).is_err() {
                return;
            }
        }
    });
    for (send_at, chunk) in chunks {
        sleep(send_at.saturating_duration_since(Instant::now()));
        if to.write_all(&chunk).is_err() {
            break;
        }
    }
    // The other side may have closed the connection already.
    let _ = to.shutdown(Shutdown::Write);
}
