//! Refuses steps that would be unsafe on any host.

use crate::{Ownership, PlanError, Registries, Step};
use std::path::{Component, Path};

/// Refuses unsafe steps.
pub fn steps(steps: &[Step]) -> Result<(), PlanError> {
    for (number, step) in steps.iter().enumerate() {
        StepValidator { number, steps }.check(step)?;
    }
    Ok(())
}

struct StepValidator<'a> {
    number: usize,
    steps: &'a [Step],
}

impl StepValidator<'_> {
    fn check(&self, step: &Step) -> Result<(), PlanError> {
        match step {
            Step::User { name, home } => self.check_user(name).and_then(|()| self.check_home(home)),
            Step::UserAbsent { name } => self.check_user(name),
            Step::Directory { path, ownership } | Step::File { path, ownership, .. } => {
                self.check_path(path).and_then(|()| self.check_ownership(ownership))
            }
            Step::Link { path, target } => {
                self.check_path(path).and_then(|()| self.check_path_characters(target))
            }
            Step::Binary { path, sha256, .. } => {
                self.check_path(path).and_then(|()| self.check_digest(sha256))
            }
            Step::Certificate { dir, role, owner, .. } => self.check_certificate(dir, role, owner),
            Step::Credential { path, ownership, sha256, .. } => {
                self.check_path(path)?;
                self.check_ownership(ownership)?;
                self.check_digest(sha256)
            }
            Step::Unit { name, inputs, .. } => {
                self.check_unit(name)?;
                inputs.iter().try_for_each(|path| self.check_path(path))
            }
            Step::UnitAbsent { name } => self.check_unit(name),
            Step::Absent { path, .. } => {
                self.check_path(path).and_then(|()| self.check_below_top_level(path))
            }
            Step::Versions { dir, links, .. } => {
                self.check_path(dir)?;
                self.check_below_top_level(dir)?;
                self.check_path(links)
            }
            Step::Packages { names, unless } => {
                names.all().try_for_each(|name| self.check_package(name))?;
                unless.iter().try_for_each(|path| self.check_path(path))
            }
            Step::EngineSettings { registries } => self.check_registries(registries),
            Step::Engine { .. } => Ok(()),
        }
    }

    /// The first character must be a letter or digit: package managers treat a name with a leading
    /// dash as an option.
    fn check_package(&self, name: &str) -> Result<(), PlanError> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "+-._:".contains(c);
        let has_valid_start = name.starts_with(|c: char| c.is_ascii_alphanumeric());
        if !has_valid_start || name.len() > 128 || !name.chars().all(is_allowed) {
            return Err(self.invalid_name("package", name, "letters, digits and '+-._:'"));
        }
        Ok(())
    }

    /// Restricts the characters, since registry names are written between quotes, without escaping,
    /// into Podman's settings file.
    fn check_registries(&self, registries: &Registries) -> Result<(), PlanError> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._:/[]".contains(c);
        let mut all = registries.insecure.iter().chain(&registries.mirrors);
        match all.find(|name| name.is_empty() || !name.chars().all(is_allowed)) {
            Some(name) => Err(self.invalid_name("registry", name, "letters, digits and '-._:/[]'")),
            None => Ok(()),
        }
    }

    fn check_certificate(&self, dir: &Path, role: &str, owner: &str) -> Result<(), PlanError> {
        self.check_path(dir)?;
        // An empty name stands for the user who applies the plan.
        if !owner.is_empty() {
            self.check_user(owner)?;
        }
        let is_allowed = |c: char| c.is_ascii_lowercase() || c == '-';
        if role.is_empty() || !role.chars().all(is_allowed) {
            return Err(self.invalid_name("role", role, "lower-case letters and '-'"));
        }
        let ca = dir.join("ca.crt");
        let is_ca = |step: &Step| matches!(step, Step::File { path, .. } if *path == ca);
        if !self.steps.iter().any(is_ca) {
            return Err(PlanError::MissingCa { step: self.number, dir: dir.to_owned() });
        }
        Ok(())
    }

    fn check_path(&self, path: &Path) -> Result<(), PlanError> {
        let invalid = |cause| Err(PlanError::Path { step: self.number, path: path.into(), cause });
        if !path.is_absolute() {
            return invalid("is not absolute");
        }
        if path.components().any(|part| part == Component::ParentDir) {
            return invalid("contains '..'");
        }
        if path.parent().is_none() {
            return invalid("is the root folder");
        }
        self.check_path_characters(path)
    }

    fn check_home(&self, home: &Path) -> Result<(), PlanError> {
        if home == Path::new("/") { Ok(()) } else { self.check_path(home) }
    }

    fn check_path_characters(&self, path: &Path) -> Result<(), PlanError> {
        let invalid = |cause| Err(PlanError::Path { step: self.number, path: path.into(), cause });
        match path.to_str() {
            None => invalid("is not UTF-8"),
            Some("") => invalid("is empty"),
            Some(text) if text.chars().any(char::is_control) => {
                invalid("contains a control character")
            }
            Some(_) => Ok(()),
        }
    }

    /// Refuses paths such as `/etc` and `/opt`.
    fn check_below_top_level(&self, path: &Path) -> Result<(), PlanError> {
        if path.components().count() < 3 {
            let cause = "is a top-level folder, which plans never remove";
            return Err(PlanError::Path { step: self.number, path: path.into(), cause });
        }
        Ok(())
    }

    fn check_ownership(&self, ownership: &Ownership) -> Result<(), PlanError> {
        // An empty name stands for the user who applies the plan.
        for name in [&ownership.user, &ownership.group] {
            if !name.is_empty() {
                self.check_user(name)?;
            }
        }
        if ownership.mode > 0o7777 {
            return Err(PlanError::Mode { step: self.number, mode: ownership.mode });
        }
        Ok(())
    }

    fn check_digest(&self, value: &str) -> Result<(), PlanError> {
        let hex = |c: char| c.is_ascii_digit() || ('a'..='f').contains(&c);
        if value.len() != 64 || !value.chars().all(hex) {
            return Err(PlanError::Digest { step: self.number, value: value.to_owned() });
        }
        Ok(())
    }

    fn check_user(&self, name: &str) -> Result<(), PlanError> {
        let has_valid_start = name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "_.-@".contains(c);
        if !has_valid_start || name.len() > 64 || !name.chars().all(is_allowed) {
            return Err(self.invalid_name("user", name, "letters, digits and '_.-@'"));
        }
        Ok(())
    }

    fn check_unit(&self, name: &str) -> Result<(), PlanError> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || ":_.@-".contains(c);
        let suffixes = [".service", ".socket", ".timer", ".target", ".path", ".mount", ".slice"];
        let stem = suffixes.iter().find_map(|suffix| name.strip_suffix(suffix));
        if stem.is_none_or(|stem| stem.is_empty() || stem.starts_with(['-', '.']))
            || !name.chars().all(is_allowed)
        {
            return Err(self.invalid_name(
                "unit",
                name,
                "letters, digits and ':_.@-', and the suffix of a unit type",
            ));
        }
        Ok(())
    }

    fn invalid_name(&self, what: &'static str, name: &str, allowed: &'static str) -> PlanError {
        PlanError::Name { step: self.number, what, name: name.to_owned(), allowed }
    }
}
