use http::Method;
use mesoform_api::routes::{self, Permission};
use percent_encoding::percent_decode_str;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Visibility {
    /// The responses contain no definitions of apps or tasks.
    Whole,
    Filtered,
}

/// How a read-only token sees a path of a master, scheduler or agent. `None`: not at all.
pub(super) fn visibility(path: &str) -> Option<Visibility> {
    let path = percent_decode_str(path).decode_utf8().ok()?;
    // The scheduler decodes a path first, and ignores empty segments.
    let mut segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    // The client of a relay would resolve these, and request another path.
    if path.contains(['\\', '%', '?', '#']) || segments.iter().any(|s| matches!(*s, "." | "..")) {
        return None;
    }
    if let ["master" | "slave(1)", _, ..] = segments[..] {
        segments.remove(0);
    }
    if let Some(last) = segments.last_mut() {
        *last = last.strip_suffix(".json").unwrap_or(last);
    }
    Some(match segments[..] {
        ["mesoform", ..] => match routes::find(&Method::GET, &segments)?.0.permission {
            Permission::Read => Visibility::Whole,
            Permission::ReadFiltered => Visibility::Filtered,
            Permission::Demand | Permission::Full | Permission::Operator => return None,
        },
        []
        | ["ui", ..]
        | ["favicon.ico" | "ping" | "health" | "version" | "redirect" | "stats" | "flags"]
        | ["metrics" | "weights" | "quota" | "containers" | "help"]
        | ["maintenance", "schedule" | "status"]
        | ["system", "stats"]
        | ["metrics", "snapshot" | "prometheus"]
        | ["monitor", "statistics"]
        | ["v2", "info" | "leader" | "plugins"] => Visibility::Whole,
        ["state" | "state-summary" | "slaves" | "frameworks" | "tasks" | "roles"]
        | ["v2", "apps" | "pods" | "groups" | "tasks" | "deployments" | "queue" | "events", ..] => {
            Visibility::Filtered
        }
        ["scheduler", ref rest @ ..] | ["v1", "scheduler", ref rest @ ..] => match rest {
            // A search would reveal the commands.
            ["jobs"] | ["jobs", "summary"] | ["leader"] | ["job" | "graph" | "stats", ..] => {
                Visibility::Filtered
            }
            _ => return None,
        },
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dashboards_and_monitoring_can_read() {
        for path in ["/", "/ui/main.js", "/metrics/snapshot", "/slave(1)/monitor/statistics.json"] {
            assert_eq!(visibility(path), Some(Visibility::Whole), "{path}");
        }
        for path in ["/v2/apps//a%2Fb/versions/", "/master/state.json", "/mesoform/agents/S1"] {
            assert_eq!(visibility(path), Some(Visibility::Filtered), "{path}");
        }
    }

    #[test]
    fn no_spelling_of_a_path_leads_to_sandboxes_or_logs() {
        for path in [
            "/files/read",
            "/files/download.json",
            "/mesoform/logs",
            "/mesoform/tokens",
            "/v1/scheduler/jobs/search",
            "/mesoform/agents/S1/files/browse",
            "/mesoform/agents/S1%2Ffiles%2Fbrowse",
            "/v2/apps/../../mesoform/logs",
            "/v2/apps/%2e%2E/%2e./mesoform/logs",
            "/v2/apps/%252e%252e/%252e%252e/mesoform/logs",
            "/v2/apps/..\\..\\mesoform\\logs",
            "/ui/../v2/apps",
            "/v2/unknown",
        ] {
            assert_eq!(visibility(path), None, "{path}");
        }
    }
}
