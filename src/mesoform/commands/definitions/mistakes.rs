//! Shows the scheduler's mistakes and warnings with their files and lines.

use super::read::{Definition, Mistake, locate};
use crate::cli::{OutputFormat, OutputOptions};
use crate::commands::api::ErrorResponse;
use crate::commands::session::{Session, print_event};
use crate::render::{count, one_line};
use anyhow::anyhow;
use serde::Deserialize;

/// The body of status 422.
#[derive(Deserialize)]
struct Invalid {
    details: Vec<InvalidField>,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct InvalidField {
    path: String,
    errors: Vec<String>,
}

/// Prints the scheduler's warnings with their files and lines.
pub fn warn(session: &Session, definitions: &[Definition], warnings: &[String]) {
    for warning in warnings {
        match warning.split_once(": ").filter(|_| warning.starts_with('(')) {
            // The plan says what becomes of each path.
            Some((path, _))
                if path.ends_with("/hostPath") && definitions.iter().any(|it| it.is_translated) => {
            }
            Some((path, text)) => {
                session.warn_once(&locate(definitions, path, text).to_string());
            }
            None => session.warn_once(warning),
        }
    }
}

/// The mistakes for which the scheduler has refused `definitions`, or else `error` itself.
pub fn mistakes_in(
    error: anyhow::Error,
    session: &Session,
    definitions: &[Definition],
) -> anyhow::Result<Vec<Mistake>> {
    let response = error.downcast_ref::<ErrorResponse>();
    let Some(invalid) = response.and_then(|response| Invalid::deserialize(&response.body).ok())
    else {
        return Err(error);
    };
    warn(session, definitions, &invalid.warnings);
    let mistakes = invalid.details.iter().flat_map(|InvalidField { path, errors }| {
        errors.iter().map(|error| locate(definitions, path, error))
    });
    Ok(mistakes.collect())
}

pub fn report(output: OutputOptions, mut mistakes: Vec<Mistake>) -> anyhow::Error {
    mistakes.sort();
    if output.output == OutputFormat::Json {
        mistakes.iter().for_each(|mistake| print_event("mistake", mistake));
    }
    let lines = mistakes.iter().map(|mistake| format!("\n  {}", one_line(&mistake.to_string())));
    let lines: String = lines.collect();
    anyhow!("{} in the definitions; nothing was changed:{lines}", count(mistakes.len(), "mistake"))
}

/// The scheduler's paths of the mistakes in `error`.
pub fn invalid_paths(error: &anyhow::Error) -> Vec<String> {
    let invalid =
        error.downcast_ref::<ErrorResponse>().and_then(|it| Invalid::deserialize(&it.body).ok());
    invalid.into_iter().flat_map(|it| it.details).map(|it| it.path).collect()
}
