//! Rendered documents (user data) stay within the size limit, and leave as many files uncompressed
//! as possible.

use super::{boot, context, templates, text, yaml};
use crate::{BootConfig, Compressor, Dialect, RenderError, document};
use mesoform_plan::{Ownership, Plan, Step};

const ALL: [Dialect; 3] = [Dialect::CloudConfig, Dialect::Coreos, Dialect::Ignition];

fn file(path: &str, content: String) -> Step {
    Step::File { path: path.into(), ownership: Ownership::root(0o644), content }
}

/// A small file, a file that can hardly be compressed, and one that can be compressed well.
fn boot_config() -> BootConfig {
    let random: String =
        (0..2000u32).map(|n| format!("{:x}", n.wrapping_mul(2_654_435_761))).collect();
    boot(&Plan::new(
        "demo",
        "h1",
        vec![
            file("/etc/small", "small\n".into()),
            file("/etc/random", format!("{random}\n")),
            file("/etc/repetitive", "repeated\n".repeat(500)),
        ],
    ))
}

#[test]
fn small_documents_are_not_compressed() {
    for dialect in ALL {
        let unlimited = text(dialect, &boot_config(), None);
        assert_eq!(text(dialect, &boot_config(), Some(unlimited.len())), unlimited);
        assert!(!unlimited.contains("gz"), "{unlimited}");
    }
}

#[test]
fn best_compressible_files_are_compressed_first() {
    for dialect in ALL {
        let unlimited = text(dialect, &boot_config(), None);
        let limited = text(dialect, &boot_config(), Some(unlimited.len() - 1));
        assert!(limited.len() < unlimited.len());
        assert_eq!(limited.matches("gz").count(), 1, "{limited}");
        assert!(limited.contains("small"), "{limited}");
    }
    let limit = text(Dialect::CloudConfig, &boot_config(), None).len() - 1;
    let limited = yaml(&text(Dialect::CloudConfig, &boot_config(), Some(limit)));
    let gzipped = limited["write_files"].as_array().unwrap().iter();
    let gzipped: Vec<_> = gzipped.filter(|file| file.get("encoding").is_some()).collect();
    assert_eq!(gzipped[0]["path"], "/etc/repetitive");
}

#[test]
fn too_large_document_lists_largest_parts() {
    for dialect in ALL {
        let error = document(
            dialect,
            &boot_config(),
            &context(&templates(), &Compressor::default()),
            Some(2_000),
        )
        .unwrap_err();
        let RenderError::TooLarge { size, limit, ref largest, .. } = error else {
            panic!("{error}")
        };
        assert_eq!(limit, 2_000);
        assert_eq!(largest.0[0].0, "/etc/random");
        let message = error.to_string();
        let expected = format!(
            "h1: the document has {size} bytes, {} more than the limit of 2000",
            size - limit
        );
        assert!(message.starts_with(&expected) && message.contains("/etc/random ("), "{message}");
    }
}

#[test]
fn documents_are_deterministic() {
    for dialect in ALL {
        for limit in [None, Some(13_000)] {
            assert_eq!(text(dialect, &boot_config(), limit), text(dialect, &boot_config(), limit));
        }
    }
}
