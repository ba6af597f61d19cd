//! Writes `#cloud-config` documents for cloud-init.

use super::header_comments;
use crate::commands::commands;
use crate::fit::CompressedFiles;
use crate::{BootConfig, File, RenderContext, RenderError, User};
use mesoform_cloudconfig::{
    CloudConfig, Encoding, HEADER, UserEntry, WriteFile, merge, remove_duplicate_default, to_yaml,
};
use mesoform_plan::Ownership;
use serde::Serialize;
use serde_json::Value;
use std::rc::Rc;

/// Template for the parts that do not depend on the plan.
const SKELETON: &str = "boot/cloud-config.yml";
/// Service users cannot log in.
const SHELL: &str = "/usr/sbin/nologin";

pub(super) fn write(
    boot: &BootConfig,
    context: &RenderContext,
    compressed: &CompressedFiles,
) -> Result<String, RenderError> {
    let mut document = skeleton(boot, context)?;
    // The host decides whether it needs an engine, so neither `packages` nor `write_files` has a part of that.
    let settings = boot.docker_settings();
    let is_settings = |file: &File| settings.is_some_and(|(for_new, _)| for_new.path == file.path);
    let files = boot.files.iter().enumerate().filter(|(_, file)| !is_settings(file));
    let mut write_files =
        Vec::from_iter(files.map(|(number, file)| write_file(file, compressed.get(&number))));
    let mut runcmd = Vec::new();
    if let Some(engine) = &boot.engine {
        write_files.push(write_file(&engine.install, None));
        runcmd.extend(settings.map(|(new, existing)| engine.settings_command(new, existing)));
        // It has its own commands, so that the other units are enabled even if its installation fails.
        runcmd.extend(engine.commands());
    }
    runcmd.extend(commands(boot));
    let config = CloudConfig { users: users(&boot.users), write_files, runcmd };
    merge(&mut document, serde_json::to_value(config)?);
    if let Some(extra) = context.extra_cloud_config {
        merge(&mut document, extra.clone());
    }
    remove_duplicate_default(&mut document);
    Ok(format!("{HEADER}{}{}", header_comments(boot), to_yaml(&document)))
}

/// Size of a content as a YAML block, whose lines are indented by 6 spaces.
pub(super) fn embedded_size(content: &str) -> usize {
    content.len() + content.lines().filter(|line| !line.is_empty()).count() * 6
}

/// Variables for the template [`SKELETON`].
#[derive(Serialize)]
struct Context<'a> {
    cluster: &'a str,
    host: &'a str,
    hostname: Option<&'a str>,
}

fn skeleton(boot: &BootConfig, context: &RenderContext) -> Result<Value, RenderError> {
    let (cluster, host) = (boot.cluster.as_str(), boot.host.as_str());
    let variables = Context { cluster, host, hostname: boot.hostname.as_deref() };
    let text = context.templates.render(SKELETON, variables)?;
    let skeleton_error =
        |cause: String| RenderError::DocumentTemplate { name: SKELETON.to_owned(), cause };
    match serde_saphyr::from_str(&text).map_err(|e| skeleton_error(e.to_string()))? {
        Value::Null => Ok(Value::Object(serde_json::Map::new())),
        document @ Value::Object(_) => Ok(document),
        _ => Err(skeleton_error("it does not render a mapping".to_owned())),
    }
}

fn users(users: &[User]) -> Vec<UserEntry> {
    let named = |user: &User| {
        UserEntry::Named(mesoform_cloudconfig::User {
            name: user.name.clone(),
            system: true,
            homedir: user.home.display().to_string(),
            no_create_home: true,
            shell: SHELL.to_owned(),
        })
    };
    match users {
        [] => Vec::new(),
        users => [UserEntry::DEFAULT].into_iter().chain(users.iter().map(named)).collect(),
    }
}

pub(super) fn write_file(file: &File, gzipped: Option<&Rc<str>>) -> WriteFile {
    let Ownership { user, group, mode } = &file.ownership;
    let is_root = |name: &str| matches!(name, "" | "root");
    let has_other_owner = !is_root(user) || !is_root(group);
    let name = |name: &str| if name.is_empty() { "root".to_owned() } else { name.to_owned() };
    WriteFile {
        path: file.path.display().to_string(),
        owner: has_other_owner.then(|| format!("{}:{}", name(user), name(group))),
        permissions: (*mode != 0o644).then(|| format!("{mode:04o}")),
        encoding: gzipped.map(|_| Encoding::GzipBase64),
        // cloud-init writes files without `defer` before it creates the users.
        defer: has_other_owner,
        content: gzipped
            .map_or_else(|| file.content.clone(), |gzipped| gzipped.as_ref().to_owned()),
    }
}
