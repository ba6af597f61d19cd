//! Controls a WireGuard in user space, such as wireguard-go, that the operator runs: <https://www.wireguard.com/xplatform/>.

use super::control::{Change, KEEPALIVE_SECONDS, State, Traffic};
use crate::key::PrivateKey;
use hex::FromHex;
use mesoform_subnets::PublicKey;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

const SOCKET: &str = "/run/wireguard/mesoform-wg.sock";
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: u64 = 32 << 20;

pub fn is_running() -> bool {
    Path::new(SOCKET).exists()
}

pub fn read() -> io::Result<State> {
    let (mut state, mut peers) = (State::default(), Vec::<(PublicKey, Traffic)>::new());
    for (name, value) in exchange("get=1\n\n")? {
        match (name.as_str(), peers.last_mut()) {
            ("private_key", _) => state.key = FromHex::from_hex(value).ok().map(PrivateKey),
            ("listen_port", _) => state.port = value.parse().unwrap_or_default(),
            ("public_key", _) => {
                peers.push((value.try_into().map_err(io::Error::other)?, Traffic::default()))
            }
            ("last_handshake_time_sec", Some((_, peer))) => peer.has_handshake = value != "0",
            ("rx_bytes", Some((_, peer))) => {
                peer.received_bytes = value.parse().unwrap_or_default()
            }
            _ => {}
        }
    }
    Ok(State { peers: peers.into_iter().collect(), ..state })
}

pub fn write(change: &Change) -> io::Result<()> {
    let lines = match change {
        Change::Device { key, port } => {
            format!("private_key={}\nlisten_port={port}\n", hex::encode(key.0))
        }
        Change::RemovePeer(key) => format!("public_key={}\nremove=true\n", hex::encode(key.0)),
        Change::SetPeer(key, peer) => format!(
            "public_key={}\nendpoint={}\n{}persistent_keepalive_interval={KEEPALIVE_SECONDS}\n",
            hex::encode(key.0),
            peer.endpoint,
            String::from_iter(
                peer.allowed.iter().map(|(start, bits)| format!("allowed_ip={start}/{bits}\n"))
            )
        ),
    };
    exchange(&format!("set=1\n{lines}\n")).map(drop)
}

fn exchange(request: &str) -> io::Result<Vec<(String, String)>> {
    let mut stream = UnixStream::connect(SOCKET)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    stream.write_all(request.as_bytes())?;
    let mut fields = Vec::new();
    for line in BufReader::new(stream.take(MAX_RESPONSE_BYTES)).lines() {
        match line?.split_once('=') {
            Some(("errno", "0")) => return Ok(fields),
            Some(("errno", code)) => {
                let code = code.trim_start_matches('-').parse().map_err(io::Error::other)?;
                return Err(io::Error::from_raw_os_error(code));
            }
            Some((name, value)) => fields.push((name.to_owned(), value.to_owned())),
            None => break,
        }
    }
    Err(io::ErrorKind::UnexpectedEof.into())
}
