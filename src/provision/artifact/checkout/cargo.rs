use super::Checkout;
use super::reporter::{BuildEvent, BuildReporter};
use super::tools::Linker;
use crate::{ArtifactError, Target};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

/// A build profile in Cargo.toml.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// For binaries that `mesoform up` sends to hosts.
    Release,
    /// With link-time optimisation, and slow to build; for published releases.
    Dist,
}

impl Profile {
    /// Also the name of the folder below `target/<triple>`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Release => "release",
            Self::Dist => "dist",
        }
    }
}

/// Separator in `CARGO_ENCODED_RUSTFLAGS`.
const SEPARATOR: &str = "\u{1f}";
/// The linker script for published binaries. The path is relative to the checkout, so that the flags
/// do not depend on its folder.
const LINKER_SCRIPT: &str = ".cargo/discard-unwind-tables.ld";

impl Checkout {
    /// Builds the binaries for `targets`. If something has to be compiled, `on_event` receives the
    /// progress and the `reason` for the build. With [`Profile::Dist`], the binaries contain no local paths.
    ///
    /// # Errors
    /// A build fails; the error contains the end of cargo's output.
    pub async fn build(
        &self,
        targets: &[Target],
        profile: Profile,
        linker: Linker,
        reason: &str,
        on_event: &(dyn Fn(BuildEvent) + Sync),
    ) -> Result<(), ArtifactError> {
        let subcommand = if linker == Linker::Zig { "zigbuild" } else { "build" };
        let is_up_to_date =
            targets.iter().all(|target| self.up_to_date_binary(*target, profile).is_some());
        let targets: Vec<String> = targets.iter().map(Target::to_string).collect();
        let mut args =
            vec![subcommand, "--locked", "--profile", profile.name(), "--package", "mesoform"];
        args.extend(targets.iter().flat_map(|target| ["--target", target]));
        let command = format!("cargo {}", args.join(" "));
        let failed = |cause: String| {
            let (targets, command, root) = (targets.clone(), command.clone(), self.root.clone());
            ArtifactError::Build { targets, command, root, cause }
        };
        let rustc_flags = match profile {
            Profile::Dist => [self.remap_path_flags(), self.linker_script_flags(linker)].concat(),
            // With other flags, cargo would rebuild everything that `cargo build --release` has built.
            Profile::Release => Vec::new(),
        };
        let mut cargo = self.cargo(profile, &args);
        if linker == Linker::Zig {
            // `cargo run` passes on the compilers of the checkout's configuration, and zigbuild would keep them.
            for target in &targets {
                cargo.env_remove(format!("CC_{}", target.replace('-', "_")));
            }
        }
        let mut child = cargo
            .args(targets.iter().flat_map(|target| flags(linker, target, &rustc_flags)))
            .envs(targets.iter().flat_map(|target| environment(linker, target, &rustc_flags)))
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|e| failed(e.to_string()))?;
        let target_names = targets.join(" and ");
        let mut build_reporter = BuildReporter::new(&target_names, &command, reason, on_event);
        if !is_up_to_date {
            build_reporter.announce();
        }
        let last_lines = match child.stderr.take() {
            Some(stderr) => build_reporter.report_output(stderr).await,
            None => Vec::new(),
        };
        let status = child.wait().await.map_err(|e| failed(e.to_string()))?;
        if !status.success() {
            return Err(failed(last_lines.join("\n")));
        }
        Ok(())
    }

    /// Path of the binary after a build.
    pub(crate) fn binary_path(&self, target: Target, profile: Profile) -> PathBuf {
        self.target_dir.join(target.to_string()).join(profile.name()).join("mesoform")
    }

    /// Returns a cargo command for this checkout.
    pub(crate) fn cargo(&self, profile: Profile, args: &[&str]) -> Command {
        let mut command = Command::new("cargo");
        command
            .args(args)
            .current_dir(&self.root)
            .env("CARGO_TARGET_DIR", &self.target_dir)
            // Make cargo print progress even without a terminal.
            .envs([("CARGO_TERM_PROGRESS_WHEN", "always"), ("CARGO_TERM_PROGRESS_WIDTH", "80")])
            .env("CARGO_TERM_COLOR", "never")
            // RUSTFLAGS would override the flags in the checkout's configuration.
            .env_remove("RUSTFLAGS")
            .env_remove("CARGO_ENCODED_RUSTFLAGS")
            .kill_on_drop(true)
            .stdin(Stdio::null());
        if profile == Profile::Dist {
            // C compilers use this time for `__DATE__` and `__TIME__`, so that builds are reproducible.
            command.env("SOURCE_DATE_EPOCH", "0");
        }
        command
    }

    /// Flags for [`LINKER_SCRIPT`]. Empty for Zig, and for a checkout of a version without the script.
    fn linker_script_flags(&self, linker: Linker) -> Vec<String> {
        let is_usable = linker == Linker::BuiltIn && self.root.join(LINKER_SCRIPT).exists();
        is_usable.then(|| format!("-Clink-arg=--script={LINKER_SCRIPT}")).into_iter().collect()
    }

    /// Flags that replace local paths in panic messages. rustc applies the last flag that matches a
    /// path.
    fn remap_path_flags(&self) -> Vec<String> {
        let remap_flag =
            |from: &Path, to: &str| format!("--remap-path-prefix={}={to}", from.display());
        let mut flags = vec![
            remap_flag(&self.root, "/mesoform"),
            remap_flag(&self.target_dir, "/mesoform/target"),
        ];
        let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
        let home = home.or_else(|| Some(std::env::home_dir()?.join(".cargo")));
        flags.extend(home.map(|home| remap_flag(&home, "/cargo")));
        flags.extend(self.library_sources().map(|(from, to)| remap_flag(&from, &to)));
        flags
    }

    /// The folder where rustup installs the sources of Rust's standard library, and the path that
    /// rustc writes into binaries if these sources are not installed.
    fn library_sources(&self) -> Option<(PathBuf, String)> {
        let rustc = |args: &[&str]| {
            let mut command = std::process::Command::new("rustc");
            let output = command.args(args).current_dir(&self.root).stdin(Stdio::null()).output();
            output.ok().map(|output| String::from_utf8_lossy(&output.stdout).into_owned())
        };
        let sysroot = rustc(&["--print", "sysroot"])?;
        let version = rustc(&["--version", "--verbose"])?;
        let commit = version.lines().find_map(|line| line.strip_prefix("commit-hash: "))?;
        let folder = Path::new(sysroot.trim()).join("lib/rustlib/src/rust");
        Some((folder, format!("/rustc/{commit}")))
    }
}

/// Cargo arguments that add `rustc_flags` to the rustflags in the checkout's configuration.
fn flags(linker: Linker, target: &str, rustc_flags: &[String]) -> Vec<String> {
    if linker == Linker::Zig || rustc_flags.is_empty() {
        return Vec::new();
    }
    let list = serde_json::Value::from(rustc_flags.to_vec());
    vec!["--config".to_owned(), format!("target.{target}.rustflags={list}")]
}

/// Environment variables for the build. Zig has its own linker and compiler, so for Zig,
/// `CARGO_ENCODED_RUSTFLAGS` replaces the flags in the checkout's configuration, which are meant
/// for the built-in linker.
fn environment(linker: Linker, target: &str, rustc_flags: &[String]) -> Vec<(String, String)> {
    match linker {
        Linker::Zig => vec![("CARGO_ENCODED_RUSTFLAGS".to_owned(), rustc_flags.join(SEPARATOR))],
        Linker::BuiltIn => super::tools::compiler_variables(target),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkout::Tools;
    use std::fs;
    use std::sync::Mutex;

    /// A checkout with a small program, and this machine's target for static binaries. `None` if
    /// the tools to build for this target are missing.
    fn checkout(folder: &Path, program: &str) -> Option<(Checkout, Target)> {
        mesoform_skip::needs("the target for musl");
        let checkout = Checkout { root: folder.to_owned(), target_dir: folder.join("target") };
        let mut targets = Target::STATIC.into_iter();
        let target = targets.find(|target| target.arch == std::env::consts::ARCH).unwrap();
        if let Some(missing) = Tools::find(&checkout, &[target]).missing(&[target]) {
            mesoform_skip::skip_outside_ci(format!("this machine does not have {}", missing.what));
            return None;
        }
        let package = "name = \"mesoform\"\nversion = \"1.0.0\"\n";
        // Optimisation could remove code with paths.
        let profile = "[profile.dist]\ninherits = \"release\"\nopt-level = 0\n";
        let manifest = format!("[package]\n{package}edition = \"2024\"\n\n{profile}");
        fs::create_dir(folder.join("src")).unwrap();
        fs::write(folder.join("src/main.rs"), program).unwrap();
        fs::write(folder.join("Cargo.toml"), manifest).unwrap();
        fs::write(folder.join("Cargo.lock"), format!("version = 4\n\n[[package]]\n{package}"))
            .unwrap();
        Some((checkout, target))
    }

    #[tokio::test]
    #[ignore = "needs the target for musl"]
    async fn releases_have_no_unwind_tables() {
        let folder = tempfile::tempdir().unwrap();
        let Some((checkout, target)) = checkout(folder.path(), "fn main() {}\n") else { return };
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        fs::create_dir_all(folder.path().join(".cargo")).unwrap();
        for file in [".cargo/config.toml", LINKER_SCRIPT] {
            fs::copy(repository.join(file), folder.path().join(file)).unwrap();
        }
        checkout.build(&[target], Profile::Dist, Linker::BuiltIn, "", &|_| {}).await.unwrap();
        let path = checkout.binary_path(target, Profile::Dist);
        assert!(std::process::Command::new(&path).status().unwrap().success());
        let binary = fs::read(path).unwrap();
        let sections = object::File::parse(&*binary).unwrap();
        assert!(object::Object::section_by_name(&sections, ".text").is_some());
        assert!(object::Object::section_by_name(&sections, ".eh_frame").is_none());
    }

    #[tokio::test]
    #[ignore = "needs the target for musl"]
    async fn a_build_by_hand_is_not_repeated() {
        let folder = tempfile::tempdir().unwrap();
        let Some((checkout, target)) = checkout(folder.path(), "fn main() {}\n") else { return };
        // Run the command that the README and the error about a missing binary suggest.
        let mut by_hand = std::process::Command::new("cargo");
        by_hand.args(["build", "--release", "--target", &target.to_string()]);
        by_hand.current_dir(folder.path()).env("CARGO_TARGET_DIR", &checkout.target_dir);
        assert!(by_hand.env_remove("RUSTFLAGS").status().unwrap().success());

        let events = Mutex::new(Vec::new());
        let on_event = |event: BuildEvent| events.lock().unwrap().push(event);
        let (targets, reason) = ([target], "the source has changed");
        let build =
            || checkout.build(&targets, Profile::Release, Linker::BuiltIn, reason, &on_event);
        let announcement = || {
            let events = std::mem::take(&mut *events.lock().unwrap());
            events.into_iter().find_map(|event| match event {
                BuildEvent::Notice(text) if text.starts_with("building") => Some(text),
                _ => None,
            })
        };
        build().await.unwrap();
        assert_eq!(announcement(), None);

        let changed = "fn main() {\n    std::process::exit(1);\n}\n";
        fs::write(folder.path().join("src/main.rs"), changed).unwrap();
        build().await.unwrap();
        let text = announcement().unwrap();
        assert!(text.contains("because the source has changed: `cargo build"), "{text}");
    }

    /// `BTreeMap` is generic, so its code is compiled with the program and contains the path of its source file.
    #[tokio::test]
    #[ignore = "needs the target for musl"]
    async fn releases_contain_no_local_paths() {
        let folder = tempfile::tempdir().unwrap();
        let program = "use std::collections::BTreeMap;\n\nfn main() {\n    \
            let all: BTreeMap<String, usize> = std::env::args().zip(0..).collect();\n    \
            for (name, number) in all {\n        println!(\"{name} {number}\");\n    }\n}\n";
        let Some((checkout, target)) = checkout(folder.path(), program) else { return };
        let built = checkout.build(&[target], Profile::Dist, Linker::BuiltIn, "", &|_| {}).await;
        built.unwrap();
        let binary = fs::read(checkout.binary_path(target, Profile::Dist)).unwrap();
        let contains = |text: &str| binary.windows(text.len()).any(|part| part == text.as_bytes());
        assert!(contains("/library/alloc/src/collections/btree/"));
        assert!(!contains("/toolchains/") && !contains(folder.path().to_str().unwrap()));
    }
}
