//! Sends a blob in parts. The scheduler keeps those that it has received, also for a later command.

use crate::commands::api::ErrorResponse;
use crate::commands::session::Session;
use anyhow::Context as _;
use axum::body::Body;
use axum::http::request::Builder;
use axum::http::{HeaderMap, Request, StatusCode, header};
use indicatif::{ProgressBar, ProgressStyle};
use mesoform_cluster::RunError;
use mesoform_oci::{BLOBS, Digest, Hasher, KEEP, OFFSET_HEADER};
use std::fs::File;
use std::io::{self, BufWriter};
use std::os::unix::fs::FileExt as _;
use std::time::{Duration, Instant};

/// A part must arrive within the client's time limit, which needs 18 KB a second.
const PART_BYTES: u64 = 1 << 20;
/// How long failures are tried again after the last progress. A scheduler gives a silent upload up after 20 s.
const PATIENCE: Duration = Duration::from_secs(45);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Content in a temporary file, so that it cannot change after it was hashed.
pub struct Blob {
    pub digest: Digest,
    pub size: u64,
    file: File,
}

impl Blob {
    pub fn write(
        fill: impl FnOnce(&mut Hasher<BufWriter<File>>) -> io::Result<()>,
    ) -> io::Result<Self> {
        let mut hasher =
            Hasher::new(BufWriter::with_capacity(PART_BYTES as usize, tempfile::tempfile()?));
        fill(&mut hasher)?;
        let (digest, size, writer) = hasher.finish();
        Ok(Self { digest, size, file: writer.into_inner()? })
    }

    pub async fn is_stored(&self, session: &Session) -> anyhow::Result<bool> {
        let request = Request::head(format!("{BLOBS}{}", self.digest)).body(Body::empty())?;
        Ok(session.client.send(request).await?.status().is_success())
    }

    /// Returns when a majority of the schedulers has it, with the number of bytes that were sent.
    pub async fn upload(&self, session: &Session, label: &str) -> anyhow::Result<u64> {
        let bar =
            if session.is_json() { ProgressBar::hidden() } else { ProgressBar::new(self.size) };
        bar.set_style(ProgressStyle::with_template(
            "{msg}  {wide_bar}  {decimal_bytes} of {decimal_total_bytes}, {eta} left",
        )?);
        bar.set_message(crate::render::one_line(label));
        let (mut sent, mut reached, mut deadline) = (0, 0, None);
        let result = loop {
            let error = match self.attempt(session, &bar, &mut sent).await {
                Ok(()) => break Ok(sent),
                Err(error) => error,
            };
            if bar.position() > reached {
                (reached, deadline) = (bar.position(), None);
            }
            if !is_temporary(&error)
                || Instant::now() > *deadline.get_or_insert(Instant::now() + PATIENCE)
            {
                break Err(error);
            }
            bar.suspend(|| session.warn_once(&format!("{error:#}; trying again")));
            tokio::time::sleep(RETRY_PAUSE).await;
        };
        bar.finish_and_clear();
        result.with_context(|| format!("cannot send {label}"))
    }

    async fn attempt(
        &self,
        session: &Session,
        bar: &ProgressBar,
        sent: &mut u64,
    ) -> anyhow::Result<()> {
        let Self { digest, size, .. } = self;
        if keep(session, &digest.to_string()).await? {
            return Ok(());
        }
        let begun = send(
            session,
            Request::post(format!("{BLOBS}uploads/?resume={digest}&size={size}")),
            Vec::new(),
        )
        .await?;
        let text = |name: &str| {
            begun
                .get(name)
                .and_then(|value| value.to_str().ok())
                .context("the answer is not that of a registry")
        };
        let (location, mut offset): (_, u64) = (text("location")?, text(OFFSET_HEADER)?.parse()?);
        while offset < *size {
            bar.set_position(offset);
            let mut part = vec![0; PART_BYTES.min(size - offset) as usize];
            self.file.read_exact_at(&mut part, offset)?;
            let end = offset + part.len() as u64;
            send(
                session,
                Request::patch(location)
                    .header(header::CONTENT_RANGE, format!("{offset}-{}", end - 1)),
                part,
            )
            .await?;
            (*sent, offset) = (*sent + end - offset, end);
        }
        send(session, Request::put(format!("{location}?digest={digest}")), Vec::new())
            .await
            .map(drop)
    }
}

/// Makes a majority keep content that the cluster has. Returns false if it lacks that.
pub async fn keep(session: &Session, digest_and_query: &str) -> anyhow::Result<bool> {
    match send(session, Request::post(format!("{KEEP}{digest_and_query}")), Vec::new()).await {
        Ok(_) => Ok(true),
        Err(error) => match error
            .downcast_ref::<ErrorResponse>()
            .filter(|it| it.status == StatusCode::NOT_FOUND)
        {
            Some(response) if response.body["errors"].is_array() => Ok(false),
            Some(_) => anyhow::bail!(
                "the cluster stores no images and files; upgrade it with `mesoform up`, and give a custom template of scheduler.yml the key `store`"
            ),
            None => Err(error),
        },
    }
}

pub async fn send(session: &Session, request: Builder, body: Vec<u8>) -> anyhow::Result<HeaderMap> {
    session.client.begin_change().await?;
    let response = session
        .client
        .send(request.header(header::CONTENT_LENGTH, body.len()).body(body.into())?)
        .await?;
    let headers = response.headers().clone();
    session.client.check_status(response).await.map(|_| headers)
}

/// Also where the next request goes to another scheduler, or another client sends the same blob.
fn is_temporary(error: &anyhow::Error) -> bool {
    let status = error.downcast_ref::<ErrorResponse>().map(|response| response.status.as_u16());
    error.is::<RunError>() || matches!(status, Some(404 | 408 | 409 | 416 | 502..=504))
}

pub fn size(bytes: u64) -> String {
    match bytes {
        ..1000 => format!("{bytes} bytes"),
        1000..1_000_000 => format!("{:.1} KB", bytes as f64 / 1e3),
        1_000_000..1_000_000_000 => format!("{:.1} MB", bytes as f64 / 1e6),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}
