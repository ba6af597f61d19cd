//! `image` and `build`.

use super::draft::Draft;
use super::{Image, ImageFacts, PullPolicy};
use crate::context::{Build, Dockerfile};
use crate::node::{Fields, Node};
use crate::remarks::Remarks;
use mesoform_oci::{Tag, image_digest};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;

pub fn read<'a>(
    draft: &mut Draft<'a>,
    fields: &mut Fields<'a>,
    images: &mut BTreeMap<String, Image>,
) {
    let (project, remarks) = (draft.context.project, draft.context.remarks);
    let (named, platform) = (fields.text("image"), fields.take("platform"));
    let build =
        fields.take("build").map(|node| build(draft, node, platform.and_then(Node::as_text)));
    let name = named
        .map(str::to_owned)
        .or(build.as_ref().map(|_| format!("{}-{}", project.name, draft.name).to_lowercase()));
    let name =
        remarks.check(&draft.node.at, name.ok_or("needs `image` or `build`")).unwrap_or_default();
    let facts = draft.context.surroundings.images.get(&name);
    let running = running_digest(draft, &name);
    let deployed = draft.deployed()["container"]["docker"]["image"].as_str();
    let stored =
        deployed.filter(|it| Tag::of_pinned(it) == Tag::meant_by(&name)).and_then(image_digest);
    draft.set("container/type", json!("DOCKER"));
    draft.set(
        "container/docker/image",
        json!(pinned_name(draft, &name, running, facts.unwrap_or(&ImageFacts::default()))),
    );
    draft.image_config = facts.map_or(draft.image_config, |facts| &facts.config);

    let pull = fields.take("pull_policy").and_then(|node| pull_policy(node, remarks));
    // Without a digest, only each start can look for a newer image.
    if pull == Some(PullPolicy::AfterSeconds(0))
        && facts.is_none_or(|it| it.pinned.is_none() && it.digest.is_none())
    {
        draft.set("container/docker/forcePullImage", json!(true));
    }
    if let Some(architecture) = platform.and_then(|node| node.text(remarks)?.split('/').nth(1)) {
        let known = [("amd64", "x86_64"), ("arm64", "aarch64")]
            .into_iter()
            .find(|(name, _)| *name == architecture);
        draft.add(
            "constraints",
            json!(["arch", "IS", known.map_or(architecture, |(_, machine)| machine)]),
        );
    }
    let image = images.entry(name.clone()).or_default();
    if image.build.is_some() && build.is_some() && image.build != build {
        remarks.error(
            &draft.node.at,
            format!(
                "builds {name} in another way than an earlier service; give each image its own name"
            ),
        );
    }
    image.build = image.build.take().or(build);
    image.pull = pull.unwrap_or(image.pull);
    image.stored = image.stored.or(stored);
    image.running = image.running.take().or(running.map(str::to_owned));
    image.apps.push(draft.id.clone());
    draft.image = Some(name);
}

fn running_digest<'a>(draft: &Draft<'a>, name: &str) -> Option<&'a str> {
    let of_tag =
        draft.context.surroundings.status.as_ref().and_then(|it| it.running_images.get(&draft.id));
    let image =
        of_tag.map(String::as_str).or(draft.deployed()["container"]["docker"]["image"].as_str())?;
    image.strip_prefix(name)?.strip_prefix('@')
}

fn pinned_name(draft: &Draft, name: &str, running: Option<&str>, facts: &ImageFacts) -> String {
    let digest = running.filter(|_| !facts.is_latest).or(facts.digest.as_deref());
    // A service that version 0.4 has deployed has only the tag, and the scheduler keeps its digest.
    let is_unchanged = draft.deployed()["container"]["docker"]["image"] == name
        && (!facts.is_latest || digest == running);
    match (&facts.pinned, digest) {
        (Some(stored), _) => stored.clone(),
        (None, Some(digest)) if !is_unchanged && !name.contains('@') => format!("{name}@{digest}"),
        _ => name.to_owned(),
    }
}

fn pull_policy(node: &Node, remarks: &Remarks) -> Option<PullPolicy> {
    let period = match node.text(remarks)? {
        "never" => return Some(PullPolicy::Never),
        "missing" | "if_not_present" | "build" => return None,
        "always" => Some("0"),
        "daily" => Some("1d"),
        "weekly" => Some("1w"),
        other => other.strip_prefix("every_"),
    };
    if period.is_none() {
        remarks.warn(
            &node.at,
            "has no effect; write always, missing, never, daily, weekly or every_12h",
        );
    }
    node.with_text(period?).seconds(remarks).map(PullPolicy::AfterSeconds)
}

fn build(draft: &Draft, node: &Node, platform: Option<&str>) -> Build {
    let (project, remarks) = (draft.context.project, draft.context.remarks);
    let mut fields = Fields::of(Some(node), remarks);
    let context =
        fields.text("context").map_or_else(|| project.folder.display().to_string(), str::to_owned);
    let (inline, path) =
        (fields.text("dockerfile_inline"), fields.text("dockerfile").unwrap_or("Dockerfile"));
    if inline.is_none()
        && !crate::context::is_url(&context)
        && !Path::new(&context).join(path).is_file()
    {
        remarks.error(&node.at, format!("there is no file {path} in {context}"));
    }
    let mut options = Vec::from_iter(platform.map(|platform| format!("--platform={platform}")));
    for (key, option) in [("args", "build-arg"), ("labels", "label")] {
        for (name, value) in fields.entries(key) {
            let value = value.as_text().or(project.variables.get(name).map(String::as_str));
            options.extend(value.map(|value| format!("--{option}={name}={value}")));
        }
    }
    for (key, option) in [
        ("target", "target"),
        ("network", "network"),
        ("shm_size", "shm-size"),
        ("cache_from", "cache-from"),
        ("ssh", "ssh"),
    ] {
        options.extend(fields.texts(key).into_iter().map(|value| format!("--{option}={value}")));
    }
    for (key, option) in [("no_cache", "--no-cache"), ("pull", "--pull")] {
        options.extend(fields.flag(key).filter(|is_set| *is_set).map(|_| option.to_owned()));
    }
    for secret in fields.items("secrets") {
        let name = secret.as_text().or(secret.text_at("source")).unwrap_or_default();
        let Some(declared) = project.declared("secrets", name, &secret.at, remarks) else {
            continue;
        };
        let source = declared
            .text_at("file")
            .map(|file| format!("src={file}"))
            .or(declared.text_at("environment").map(|it| format!("env={it}")));
        options.extend(source.map(|source| {
            format!("--secret=id={},{source}", secret.text_at("target").unwrap_or(name))
        }));
    }
    fields.ignore("cache_to entitlements extra_hosts isolation no_cache_filter platforms privileged provenance sbom tags ulimits", "has no effect");
    if let Some(node) = fields.take("additional_contexts") {
        remarks.error(&node.at, "is not supported; build the image yourself, name it in `image` without `build`, and deploy with --push");
    }
    Build {
        context,
        dockerfile: inline
            .map_or(Dockerfile::Path(path.into()), |text| Dockerfile::Inline(text.to_owned())),
        options,
    }
}
