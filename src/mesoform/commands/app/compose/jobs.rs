//! The files of jobs that are deployed together with a project.

use crate::cli::DeployArgs;
use crate::commands::definitions::{Definition, Files, report, variables};
use crate::commands::session::print_warning;
use mesoform_compose::Surroundings;
use mesoform_oci::Tag;
use std::path::Path;

/// `None` unless the file defines only jobs.
pub fn read(path: &Path) -> Option<Files> {
    // A pipe can be read only once.
    let file = path.is_file().then(|| Files::read(&[path.to_owned()], None));
    file.filter(|it| !it.jobs.is_empty() && it.definitions.is_empty())
}

/// Removes the files that define only jobs from `args`, and returns these jobs.
pub fn take(args: &mut DeployArgs) -> anyhow::Result<Vec<Definition>> {
    let (mut jobs, mut mistakes, mut warnings) = (Vec::new(), Vec::new(), Vec::new());
    args.files.retain(|path| {
        let Some(file) = read(path) else { return true };
        jobs.extend(file.jobs);
        mistakes.extend(file.mistakes);
        warnings.extend(file.warnings);
        false
    });
    variables::apply(args.substitute, &mut jobs, &mut warnings, &mut mistakes);
    warnings.iter().for_each(|warning| print_warning(args.api.output, &warning.to_string()));
    if mistakes.is_empty() { Ok(jobs) } else { Err(report(args.api.output, mistakes)) }
}

/// Gives each job that names an image of the project the same build as its service.
pub fn pin_images(jobs: &mut [Definition], surroundings: &Surroundings) {
    for image in jobs.iter_mut().filter_map(|job| job.value.pointer_mut("/container/image")) {
        let Some(tag) = image.as_str().and_then(Tag::parse) else { continue };
        let own =
            surroundings.images.iter().find(|(name, _)| Tag::parse(name).as_ref() == Some(&tag));
        if let Some(pinned) = own.and_then(|(_, facts)| facts.pinned.clone()) {
            *image = pinned.into();
        }
    }
}
