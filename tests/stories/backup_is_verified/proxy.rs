//! A proxy in front of the S3 server that resets and stalls large transfers, and then answers 503.

use mesoform_tests::Rig;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread::spawn;

pub const PORT: u16 = 8334;
/// A connection gets its fault after this many bytes.
const GOOD_BYTES: u64 = 1 << 20;
const BUSY: &[u8] =
    b"HTTP/1.1 503 Slow Down\r\nConnection: close\r\n\r\n<Error><Code>SlowDown</Code></Error>";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Reset,
    Stall,
}

/// What is still to come.
#[derive(Debug, Default)]
pub struct Faults {
    pub uploads: Vec<Fault>,
    pub downloads: Vec<Fault>,
    refusals: usize,
}

/// It runs until the test's process ends.
pub fn start(rig: &Rig) -> Arc<Mutex<Faults>> {
    let (listener, faults) = (
        rig.inside(|| TcpListener::bind(("0.0.0.0", PORT)).unwrap()),
        Arc::<Mutex<Faults>>::default(),
    );
    let shared = faults.clone();
    rig.spawn_inside(move || {
        for client in listener.incoming().flatten() {
            let faults = shared.clone();
            spawn(move || serve(client, &faults));
        }
    });
    faults
}

fn serve(mut client: TcpStream, faults: &Mutex<Faults>) -> io::Result<()> {
    let mut state = faults.lock().unwrap();
    let is_refused = state.refusals > 0;
    state.refusals -= usize::from(is_refused);
    drop(state);
    if is_refused {
        client.read_exact(&mut [0])?;
        client.write_all(BUSY)?;
        client.shutdown(Shutdown::Write)?;
        return io::copy(&mut client, &mut io::sink()).map(drop);
    }
    let server = TcpStream::connect(("127.0.0.1", 8333))?;
    let relay = |from, to, next_fault| {
        let _ = copy(from, to, faults, next_fault);
        let _ = [from, to].map(|it: &TcpStream| it.shutdown(Shutdown::Both));
    };
    std::thread::scope(|scope| {
        scope.spawn(|| relay(&client, &server, |it| it.uploads.pop()));
        relay(&server, &client, |it| it.downloads.pop());
    });
    Ok(())
}

fn copy(
    mut from: &TcpStream,
    mut to: &TcpStream,
    faults: &Mutex<Faults>,
    next_fault: fn(&mut Faults) -> Option<Fault>,
) -> io::Result<()> {
    while io::copy(&mut from.take(GOOD_BYTES), &mut to)? == GOOD_BYTES {
        let Some(fault) = next_fault(&mut faults.lock().unwrap()) else { continue };
        faults.lock().unwrap().refusals += 2;
        if fault == Fault::Stall {
            io::copy(&mut from, &mut io::sink())?;
        }
        break;
    }
    Ok(())
}
