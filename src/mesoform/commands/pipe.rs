//! `mesoform pipe`: connects standard input and output to a port, like `nc`.

use crate::cli::PipeArgs;
use crate::exit::Exit;
use anyhow::{Context as _, anyhow};
use std::time::Duration;
use tokio::io::{AsyncWriteExt as _, copy};
use tokio::net::TcpStream;

/// Precedes the data. Login shells may print other text before it.
pub const CONNECTED: &str = "mesoform-pipe-connected\n";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

pub async fn run(args: PipeArgs) -> anyhow::Result<Exit> {
    let connect = TcpStream::connect((args.address.as_str(), args.port));
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, connect).await.context("no answer")?;
    let stream = connected.map_err(|error| anyhow!(mesoform_errors::cause(&error)))?;
    stream.set_nodelay(true)?;
    let (mut from_port, mut to_port) = stream.into_split();
    let mut stdout = tokio::io::stdout();
    stdout.write_all(CONNECTED.as_bytes()).await?;
    stdout.flush().await?;
    // Dropping `to_port` passes the end of the input on.
    tokio::spawn(async move { copy(&mut tokio::io::stdin(), &mut to_port).await });
    copy(&mut from_port, &mut stdout).await?;
    Ok(Exit::Success)
}
