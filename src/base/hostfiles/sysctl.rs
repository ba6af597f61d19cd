//! The kernel settings that mesoform needs, and the files of sysctl.d(5) that undo them.

use std::collections::BTreeMap;

/// For agents with a container engine. Other hosts need none.
pub const KERNEL_SETTINGS: [KernelSetting; 1] = [KernelSetting {
    name: "net.ipv4.ip_forward",
    alias: "net.ipv4.conf.all.forwarding",
    value: "1",
    effect: "other hosts cannot reach its containers",
}];

/// A file hides those of the same name in later folders.
pub const SYSCTL_FOLDERS: [&str; 5] = [
    "/etc/sysctl.d",
    "/run/sysctl.d",
    "/usr/local/lib/sysctl.d",
    "/usr/lib/sysctl.d",
    "/lib/sysctl.d",
];
/// They are loaded after the folders.
pub const SYSCTL_FILES: [&str; 2] = ["/etc/sysctl.conf", "/etc/ufw/sysctl.conf"];

#[derive(Debug, Clone, Copy)]
pub struct KernelSetting {
    pub name: &'static str,
    alias: &'static str,
    pub value: &'static str,
    /// Of another value.
    pub effect: &'static str,
}

impl KernelSetting {
    pub fn path(&self) -> String {
        format!("/proc/sys/{}", self.name.replace('.', "/"))
    }

    /// The file that has the last word on this setting, if it sets another value. `files` has paths and texts, in the
    /// order of [`SYSCTL_FOLDERS`] and [`SYSCTL_FILES`].
    pub fn undone_by<'a>(&self, files: &'a [(String, String)]) -> Option<&'a str> {
        let mut loaded = BTreeMap::new();
        for file @ (path, _) in files {
            let order = (SYSCTL_FILES.iter().position(|it| it == path), path.rsplit('/').next());
            loaded.entry(order).or_insert(file);
        }
        let (path, value) = loaded
            .into_values()
            .rev()
            .find_map(|(path, text)| Some((path, self.value_in(text)?)))?;
        (value != self.value).then_some(path)
    }

    fn value_in<'a>(&self, text: &'a str) -> Option<&'a str> {
        text.lines().rev().find_map(|line| {
            let (name, value) = line.split_once('=')?;
            let name = name.trim().trim_start_matches('-').replace('/', ".");
            value.split_whitespace().next().filter(|_| name == self.name || name == self.alias)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_loaded_file_decides() {
        let (on, off) = (
            "net.ipv4.ip_forward=1",
            "-net/ipv4/conf/all/forwarding = 0\r\n#net.ipv4.ip_forward=1",
        );
        for (files, expected) in [
            (
                [("/etc/sysctl.d/9.conf", off), ("/lib/sysctl.d/1.conf", on)],
                Some("/etc/sysctl.d/9.conf"),
            ),
            ([("/etc/sysctl.d/1.conf", off), ("/lib/sysctl.d/9.conf", on)], None),
            ([("/etc/sysctl.d/1.conf", ""), ("/lib/sysctl.d/1.conf", off)], None),
            ([("/etc/sysctl.d/z.conf", on), ("/etc/sysctl.conf", off)], Some("/etc/sysctl.conf")),
        ] {
            let files = files.map(|(path, text)| (path.to_owned(), text.to_owned()));
            assert_eq!(KERNEL_SETTINGS[0].undone_by(&files), expected);
        }
    }
}
