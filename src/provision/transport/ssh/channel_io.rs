//! Copies data between an SSH channel and the pipes of the caller. Each direction has its own task,
//! so that a blocked input does not block the output.

use std::sync::Arc;

use russh::client::Msg;
use russh::{ChannelMsg, ChannelReadHalf, ChannelWriteHalf};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio_util::sync::CancellationToken;

use crate::channel::{Channel, ChannelEnd, ChannelReader, ChannelWriter, ExitSender, StderrTail};
use crate::exit::Exit;

/// Buffer size in bytes, in each direction.
const PIPE_SIZE: usize = 256 * 1024;
/// The data type code of stderr in SSH_MSG_CHANNEL_EXTENDED_DATA.
const STDERR: u32 = 1;

pub(super) fn channel(
    host: Arc<str>,
    read: ChannelReadHalf,
    write: ChannelWriteHalf<Msg>,
) -> Channel {
    let stderr = StderrTail::default();
    let (end, exit_sender, exit_watcher, hangup) = ChannelEnd::new(host, stderr.clone());
    // Only one direction of each duplex is used. Unlike the halves of a `simplex`, a duplex stream
    // ends when its other side is dropped.
    let (stdout, stdout_in) = duplex(PIPE_SIZE);
    let (stdin_out, stdin) = duplex(PIPE_SIZE);
    let ended = CancellationToken::new();
    tokio::spawn(copy_input(stdin_out, write, hangup, ended.clone()));
    tokio::spawn(copy_output(read, stdout_in, stderr, exit_sender, ended));
    Channel {
        stdin: ChannelWriter::new(stdin),
        stdout: ChannelReader { inner: Box::new(stdout), exit_watcher },
        end,
    }
}

/// Copies the caller's data to the command.
async fn copy_input(
    mut stdin: DuplexStream,
    write: ChannelWriteHalf<Msg>,
    hangup: CancellationToken,
    ended: CancellationToken,
) {
    let feed = async {
        let mut buffer = bytes::BytesMut::with_capacity(64 * 1024);
        while matches!(stdin.read_buf(&mut buffer).await, Ok(read) if read > 0) {
            if write.data_bytes(buffer.split().freeze()).await.is_err() {
                return;
            }
            buffer.reserve(64 * 1024);
        }
        let _ = write.eof().await;
        // Keep the channel open for the output.
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = feed => {}
        () = hangup.cancelled() => {}
        () = ended.cancelled() => {}
    }
    let _ = write.close().await;
}

/// Copies the output to the caller. If the connection is lost before the end of the output, this
/// function reports the loss before it closes `stdout`, so that the reader gets an error.
async fn copy_output(
    mut read: ChannelReadHalf,
    stdout: DuplexStream,
    stderr: StderrTail,
    exit_sender: ExitSender,
    ended: CancellationToken,
) {
    let mut stdout = Some(stdout);
    let mut exit = None;
    let mut refused = false;
    while let Some(message) = read.wait().await {
        match message {
            ChannelMsg::Data { data } => deliver(&mut stdout, &data).await,
            ChannelMsg::ExtendedData { data, ext: STDERR } => stderr.push(&data),
            ChannelMsg::ExitStatus { exit_status } => exit = Some(Exit::Code(exit_status)),
            ChannelMsg::ExitSignal { signal_name, .. } => {
                exit = Some(Exit::Signal(signal(&signal_name)))
            }
            ChannelMsg::Failure => {
                refused = true;
                break;
            }
            ChannelMsg::Eof => drop(stdout.take()),
            ChannelMsg::Close => break,
            _ => {}
        }
    }
    match exit {
        Some(exit) => exit_sender.exited(exit),
        None if refused => exit_sender.refused("the host refused to start the command"),
        None => exit_sender.lost("the connection closed before the command finished"),
    }
    ended.cancel();
}

/// Writes output to the caller, or discards it if the caller has closed its side.
async fn deliver(stdout: &mut Option<DuplexStream>, data: &[u8]) {
    if let Some(pipe) = stdout
        && pipe.write_all(data).await.is_err()
    {
        *stdout = None;
    }
}

fn signal(signal: &russh::Sig) -> String {
    match signal {
        russh::Sig::Custom(name) => name.clone(),
        known => format!("{known:?}"),
    }
}
