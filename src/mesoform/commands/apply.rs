use super::play;
use crate::cli::{ApplyArgs, DocumentOptions, OutputFormat};
use crate::exit::{CommandError, Exit};
use crate::render::{self, count};
use anyhow::{Context as _, anyhow, bail};
use mesoform_apply::DocumentExecutor as _;
use mesoform_cloudinit::{CloudConfigExecutor, Document, MAX_DOCUMENT_SIZE, unpack};
use mesoform_cluster::{RunError, RunEvent, RunObserver};
use mesoform_inventory::decode_text;
use mesoform_plan::{DocumentRequest, Event, Outcome, Secret};
use nix::unistd::geteuid;
use serde_json::json;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

/// `mesoform apply`: applies plans and documents on this host.
pub fn run(args: ApplyArgs) -> anyhow::Result<Exit> {
    match (args.job, args.cloud_config) {
        _ if args.play => play::serve()?,
        // `--job` applies the plan or document that is stored in `dir`, and writes the outcome to
        // that folder. An `apply --session` process reads the outcome from there.
        (Some(dir), _) => drop(mesoform_apply::job(&dir, &CloudConfigExecutor)?),
        (None, Some(file)) => return apply_document(&file, args.options),
        // `--session` is set here, since clap requires one of the four options.
        (None, None) => {
            mesoform_apply::session(
                std::io::stdin(),
                std::io::stdout(),
                Arc::new(CloudConfigExecutor),
            )?;
        }
    }
    Ok(Exit::Success)
}

/// Reads and checks user data before anything is changed.
///
/// # Errors
/// The file cannot be read, or the document has errors.
pub fn read_document(file: &Path, options: DocumentOptions) -> anyhow::Result<DocumentRequest> {
    let (name, bytes) = match file == Path::new("-") {
        true => ("standard input".to_owned(), read_limited(std::io::stdin())),
        false => {
            let open = std::fs::File::open(file);
            (file.display().to_string(), open.and_then(read_limited))
        }
    };
    let bytes = bytes.with_context(|| format!("cannot read {name}"))?;
    let bytes = unpack(bytes).map_err(|mistake| anyhow!("{name}: {mistake}"))?;
    let Some(text) = decode(bytes) else {
        bail!("{name}: the document is not UTF-8 or UTF-16 text; save it as UTF-8")
    };
    Document::check(&name, &text)?;
    let text = Secret::new(text);
    Ok(DocumentRequest { name, text, check: options.check, diff: options.diff })
}

/// Decodes a document. Converts UTF-16 to UTF-8, and CR line endings to LF if the text has no LF.
/// Other documents stay unchanged, since hosts identify them by their hash.
fn decode(bytes: Vec<u8>) -> Option<String> {
    match String::from_utf8(bytes) {
        Ok(text) if text.contains('\n') => Some(text),
        Ok(text) => decode_text(text.as_bytes()),
        Err(error) => decode_text(error.as_bytes()),
    }
}

/// Reads at most one byte more than allowed, which shows that a document is too long.
fn read_limited(from: impl std::io::Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(MAX_DOCUMENT_SIZE as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// `mesoform apply --cloud-config FILE`.
fn apply_document(file: &Path, options: DocumentOptions) -> anyhow::Result<Exit> {
    let request = read_document(file, options)?;
    if !mesoform_platform::IS_LINUX {
        bail!(
            "the document is valid, but applying it needs Linux; `mesoform push` applies it to hosts"
        );
    }
    if !geteuid().is_root() && !options.check {
        return Err(CommandError::Usage("applying a document needs root; use sudo".into()).into());
    }
    let observer = render::observer(options.output);
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let host = host.trim().to_owned();
    let outcome =
        CloudConfigExecutor.execute(&request, &mut |event| report(&*observer, &host, event));
    // Dropping the observer ends the live progress display.
    drop(observer);
    let changed = match outcome {
        Outcome::Done { changed } => changed,
        Outcome::Failed { failure, .. } => return Err(RunError::Failed(failure.to_string()).into()),
        Outcome::Interrupted { .. } => bail!("interrupted"),
    };
    print_summary(options, changed)
}

fn print_summary(options: DocumentOptions, changed: usize) -> anyhow::Result<Exit> {
    let object = json!({ "event": "summary", "check": options.check, "changed": changed });
    match options.output.output {
        OutputFormat::Json => render::json_line(&object),
        OutputFormat::Text if options.check => {
            let changes = count(changed, "change");
            render::print_result(&format!("{changes} would be made; nothing was changed\n"))?;
        }
        OutputFormat::Text => render::print_result(&format!("{}\n", count(changed, "change")))?,
    }
    Ok(Exit::Success)
}

fn report(observer: &dyn RunObserver, host: &str, event: Event) {
    let host = host.to_owned();
    observer.on_event(match event {
        Event::ChangeStarted { change } => RunEvent::Host { host, text: change.to_string() },
        Event::ChangeDone { change } => {
            RunEvent::Change { host, change: change.to_string(), diff: change.unified_diff() }
        }
        Event::Progress { text } => RunEvent::Host { host, text },
        Event::Note { text } => RunEvent::Notice { message: text },
        Event::RunStarted { .. } | Event::RunEnded { .. } | Event::Unit { .. } => {
            return;
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_decoded() {
        let text = "#cloud-config\ntimezone: UTC\n";
        let utf16 = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.into(), text.replace('\n', "\r").into_bytes(), utf16] {
            assert_eq!(decode(bytes).as_deref(), Some(text));
        }
        assert_eq!(decode(b"#cloud-config\n# \xe4\n".to_vec()), None);
    }
}
