//! The default limit of open files in containers. Without one, containerd 2 gives them 1,024.

use crate::engine::EngineError;
use bollard::models::{ContainerCreateBody, HostConfig, ResourcesUlimits};
use nix::sys::resource::{Resource, getrlimit};

const NAME: &str = "nofile";
/// The limit that Docker had before containerd 2.
const DEFAULT_LIMIT: u64 = 1_048_576;
/// The kernel's default for the hard limit. Engines usually have a higher one of their own.
const KERNEL_LIMIT: u64 = 4096;

/// Adds the default limit, unless the app's `parameters` have one.
pub fn add_default(host: &mut HostConfig) {
    let limit = highest_limit().filter(|limit| *limit > KERNEL_LIMIT && !has_limit(host));
    let Some(limit) = limit.and_then(|limit| i64::try_from(limit.min(DEFAULT_LIMIT)).ok()) else {
        return;
    };
    let limit = ResourcesUlimits { name: Some(NAME.into()), soft: Some(limit), hard: Some(limit) };
    host.ulimits.get_or_insert_default().push(limit);
}

/// If `error` shows that the engine may not set the default limit, removes it from `request`, and
/// returns its description for the log. `of_app`: the request without defaults.
pub fn drop_default(
    error: &EngineError,
    request: &mut ContainerCreateBody,
    of_app: &ContainerCreateBody,
) -> Option<&'static str> {
    let host = request.host_config.as_mut()?;
    let limits_of_app = of_app.host_config.as_ref().and_then(|host| host.ulimits.clone());
    let is_refused = error.to_string().contains("rlimit") && host.ulimits != limits_of_app;
    is_refused.then(|| {
        host.ulimits = limits_of_app;
        "a higher limit of open files"
    })
}

fn has_limit(host: &HostConfig) -> bool {
    host.ulimits.iter().flatten().any(|limit| limit.name.as_deref() == Some(NAME))
}

/// The hard limit that an engine can probably set: that of process 1 for root, and otherwise that
/// of the user.
fn highest_limit() -> Option<u64> {
    if !nix::unistd::geteuid().is_root() {
        return getrlimit(Resource::RLIMIT_NOFILE).ok().map(|(_, hard)| hard);
    }
    let limits = std::fs::read_to_string("/proc/1/limits").ok()?;
    let values = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    values.split_whitespace().nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(files: Option<i64>) -> ContainerCreateBody {
        let limit =
            |n| vec![ResourcesUlimits { name: Some(NAME.into()), soft: Some(n), hard: Some(n) }];
        let host = HostConfig { ulimits: files.map(limit), ..Default::default() };
        ContainerCreateBody { host_config: Some(host), ..Default::default() }
    }

    #[test]
    fn the_limit_of_an_app_is_neither_replaced_nor_dropped() {
        let refused = EngineError::Refused { message: "error setting rlimit type 7".into() };
        let mut own = request(Some(100));
        add_default(own.host_config.as_mut().unwrap());
        assert_eq!(drop_default(&refused, &mut own, &request(Some(100))), None);
        assert_eq!(own, request(Some(100)));

        let mut default = request(Some(1_048_576));
        assert!(drop_default(&refused, &mut default, &request(None)).is_some());
        assert_eq!(default, request(None));
    }
}
