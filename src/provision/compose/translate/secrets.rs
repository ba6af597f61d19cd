//! `secrets` and `configs`. Both become secrets of the cluster, named after the project.

use super::draft::Draft;
use super::{PathUse, Secret, Translation};
use crate::node::{Fields, Node};
use crate::read::read_limited;
use mesoform_oci::Digest;
use serde_json::json;
use std::path::Path;

/// The cluster's limit.
const MAX_BYTES: usize = 256 << 10;

pub fn read<'a>(draft: &mut Draft<'a>, fields: &mut Fields<'a>, result: &mut Translation) {
    let (project, remarks) = (draft.context.project, draft.context.remarks);
    for (list, folder) in [("secrets", "/run/secrets"), ("configs", "/")] {
        for node in fields.items(list) {
            let mut entry = Fields::of(Some(node), remarks);
            entry.ignore(
                "uid gid mode",
                "has no effect: each user of the container can read the file",
            );
            let name = entry.text("source").unwrap_or_default();
            let target =
                Path::new(folder).join(entry.text("target").unwrap_or(name)).display().to_string();
            let Some(declared) = project.declared(list, name, &node.at, remarks) else { continue };
            let own = format!("{}/{list}/{name}", project.group().trim_start_matches('/'));
            let (source, outcome) = match value(draft, declared) {
                Some(Ok(external)) => {
                    (external.unwrap_or(name).to_owned(), "is the cluster's secret")
                }
                Some(Err(value)) => {
                    // A version that is rolled back to needs the settings of its time.
                    let own = if list == "configs" {
                        format!("{own}/{}", Digest::of(&value.0).short())
                    } else {
                        own
                    };
                    result.secrets.insert(own.clone(), value);
                    (own, "is sent as the secret")
                }
                None => continue,
            };
            let key = format!("{list}.{name}");
            draft.set(&format!("secrets/{}", key.replace('/', "-")), json!({ "source": source }));
            draft.add(
                "container/volumes",
                json!({ "containerPath": target, "secret": key.replace('/', "-") }),
            );
            result.paths.push(PathUse {
                service: draft.name.to_owned(),
                path: target.clone(),
                is_kept: false,
                outcome: format!("{outcome} {source}"),
            });
            draft.targets.insert(target);
        }
    }
}

/// `Ok`: it is external, perhaps with another name.
fn value<'a>(draft: &Draft<'a>, declared: &'a Node) -> Option<Result<Option<&'a str>, Secret>> {
    let (project, remarks) = (draft.context.project, draft.context.remarks);
    let mut fields = Fields::of(Some(declared), remarks);
    fields.ignore("driver driver_opts labels template_driver", "has no effect");
    let (name, external) =
        (fields.text("name"), fields.take("external").filter(|it| it.as_text() != Some("false")));
    let bytes = match (
        fields.text("file"),
        fields.text("environment"),
        fields.take("content").and_then(Node::as_text),
    ) {
        _ if external.is_some() => return Some(Ok(name.or(external?.text_at("name")))),
        (Some(file), ..)
            if Path::new(file).iter().any(|part| part.eq_ignore_ascii_case(".mesoform")) =>
        {
            Err(format!("{file} is one of the cluster's own files, which never travel"))
        }
        (Some(file), ..) => {
            read_limited(Path::new(file)).map_err(|cause| format!("{file} {cause}"))
        }
        (_, Some(variable), _) => project
            .variables
            .get(variable)
            .map(|it| it.clone().into_bytes())
            .ok_or(format!("the variable {variable} is not set")),
        (.., Some(content)) => Ok(content.into()),
        _ => Err("needs `file`, `environment`, `content` or `external`".to_owned()),
    };
    let check_size = |bytes: Vec<u8>| {
        if bytes.is_empty() {
            Err("is empty, which no secret can be; give it a value, or remove it".to_owned())
        } else if bytes.len() > MAX_BYTES {
            Err("is larger than 256 KiB; mount it in `volumes` with `:ro`".to_owned())
        } else {
            Ok(bytes)
        }
    };
    remarks.check(&declared.at, bytes.and_then(check_size)).map(|bytes| Err(Secret(bytes)))
}

/// `secrets` in a service's `x-mesoform` has the secret of the cluster for each variable. It replaces a value in `environment`.
pub fn read_variables<'a>(draft: &mut Draft<'a>, ours: &mut Fields<'a>) {
    for (variable, node) in ours.entries("secrets") {
        let Some(source) = node.text(draft.context.remarks) else { continue };
        if variable.contains('/') {
            draft.context.remarks.error(&node.at, "must have the form `VARIABLE: SECRET`");
            continue;
        }
        draft.set(&format!("secrets/variables.{variable}"), json!({ "source": source }));
        draft.set(&format!("env/{variable}"), json!({ "secret": format!("variables.{variable}") }));
    }
}
