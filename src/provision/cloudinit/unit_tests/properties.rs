use super::fake::FakeHost;
use crate::Document;
use mesoform_plan::Outcome;
use proptest::prelude::*;

proptest! {
    /// Parsing never panics.
    #[test]
    fn any_text_does_not_panic(text in "\\PC{0,200}") {
        drop(Document::check("d", &format!("#cloud-config\n{text}\n")));
    }

    /// Random YAML with the structure of a cloud-config causes no panic.
    #[test]
    fn any_structure_does_not_panic(
        key in prop::sample::select(vec![
            "users", "groups", "write_files", "mounts", "swap", "ntp", "runcmd", "bootcmd", "packages",
            "power_state", "growpart", "disk_setup", "fs_setup", "resize_rootfs", "hostname", "locale", "timezone", "ssh_authorized_keys", "user", "chpasswd", "password", "ssh_pwauth",
            "apt", "yum_repos", "ca_certs", "ssh_keys", "final_message",
            "apt_sources", "apt_mirror", "system_info", "ssh_import_id", "merge_how",
        ]),
        value in "[\\[\\]{}:,a-z0-9 '/-]{0,60}",
    ) {
        drop(Document::check("d", &format!("#cloud-config\n{key}: {value}\n")));
    }

    #[test]
    fn any_message_does_not_panic(body in "(--b|--|\r|\n|\n\n| |é|=|#!|Content-Transfer-Encoding: quoted-printable){0,30}") {
        drop(Document::check("d", &format!("Content-Type: multipart/mixed; boundary=b\nMIME-Version: 1.0\n{body}")));
    }

    /// Each file gets its content from the document, and a second run changes nothing.
    #[test]
    fn files_match_document(contents in prop::collection::vec("[ -~\\n]{0,40}", 1..6)) {
        let item = |(n, content): (usize, &String)| {
            format!("  - {{path: /f{n}, content: {}}}\n", serde_json::to_string(content).unwrap())
        };
        let items: String = contents.iter().enumerate().map(item).collect();
        let text = format!("#cloud-config\nwrite_files:\n{items}");
        let host = FakeHost::new();
        let (_, outcome) = host.apply(&text);
        prop_assert_eq!(outcome, Outcome::Done { changed: contents.len() });
        for (n, content) in contents.iter().enumerate() {
            prop_assert_eq!(&host.read(&format!("/f{n}")), content);
        }
        prop_assert_eq!(host.apply(&text).1, Outcome::Done { changed: 0 });
    }
}
