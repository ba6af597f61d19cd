//! The stages through which a dump passes on its way to a command. They run at the same time, and the first error ends all.

use super::script::{Errors, Script};
use bytes::Bytes;
use mesoform_streams::exec::{CHUNK_SIZE, Frame, INPUT_WINDOW, Message};
use mesoform_streams::transfer::{Channel, Receiver};
use std::io;
use tokio::sync::{Semaphore, mpsc};

pub type Input = mpsc::Receiver<Bytes>;
pub type Output = mpsc::Sender<Bytes>;

pub fn link() -> (Output, Input) {
    mpsc::channel(2)
}

async fn pass(output: &Output, bytes: Bytes) -> io::Result<()> {
    output.send(bytes).await.map_err(|_| ended_early())
}

fn ended_early() -> io::Error {
    io::Error::other("the command has not read the whole dump")
}

/// `next` is the first part of the stream, which was read already.
pub async fn receive(
    mut next: Option<Bytes>,
    source: &mut Receiver,
    output: Output,
) -> io::Result<()> {
    while let Some(bytes) = next {
        pass(&output, bytes).await?;
        next = source.data().await?;
    }
    Ok(())
}

pub async fn convert(mut input: Input, script: &mut Script, output: Output) -> io::Result<()> {
    while let Some(bytes) = input.recv().await {
        pass(&output, script.convert(&bytes)?.into()).await?;
    }
    pass(&output, script.finish()?.into()).await
}

/// The command must take all input, and succeed. Returns its last line on standard error.
pub async fn run(
    mut input: Input,
    Channel { sender, mut receiver }: Channel,
    output: Option<Output>,
    errors: &mut Errors,
) -> io::Result<Option<String>> {
    let window = Semaphore::new(INPUT_WINDOW);
    let send = async {
        while let Some(mut bytes) = input.recv().await {
            while !bytes.is_empty() {
                window.acquire().await.map_err(|_| ended_early())?.forget();
                // If this fails, the command's exit has the cause.
                let _ =
                    sender.send(Frame::Stdin(bytes.split_to(bytes.len().min(CHUNK_SIZE)))).await;
            }
        }
        let _ = sender.send(Message::EndOfInput.into()).await;
        io::Result::Ok(())
    };
    let wait = async {
        while let Some(frame) = receiver.frame().await? {
            match (frame, &output) {
                (Frame::Stdout(bytes), Some(output)) => pass(output, bytes).await?,
                (Frame::Stderr(bytes), _) => errors.add(&bytes),
                (Frame::Message(Message::InputTaken), _) => window.add_permits(1),
                _ => {}
            }
        }
        window.close();
        Ok(())
    };
    tokio::try_join!(send, wait)?;
    Ok(receiver.last_remark())
}
