//! Opens the `ports` of a service as they are written, on its host. Only on request.

use super::draft::{DataMount, Draft, FirstContent};
use super::network::Port;
use crate::node::Fields;
use mesoform_api::volumes::{ANCHOR, ANCHOR_MIB};
use serde_json::json;

/// Marks a service that was opened by a command, and so stays open in later deployments.
pub const LABEL: &str = "compose.open";
/// An engine starts a process for each.
const MAX_PORTS: usize = 1024;

/// Returns whether the ports are open.
pub fn open<'a>(draft: &mut Draft<'a>, ours: &mut Fields<'a>, ports: &[Port]) -> bool {
    let (remarks, in_file) = (draft.context.remarks, ours.flag("open"));
    let public = ports.iter().filter(|it| !it.is_loopback).flat_map(|port| {
        let on_host = port.on_host.into_iter().flat_map(|first| first..=u16::MAX);
        on_host
            .zip(port.targets.clone())
            .map(|(outer, inner)| (outer, inner, if port.is_tcp { "tcp" } else { "udp" }))
    });
    let public = Vec::from_iter(public.take(MAX_PORTS + 1));
    let was_open = !public.is_empty()
        && (draft.deployed()["labels"][LABEL] == "true"
            || draft.record_if_removed().is_some_and(|it| it.opened.contains(draft.name)));
    if !draft.context.surroundings.opened.contains(draft.name) && !in_file.unwrap_or(was_open) {
        return false;
    }
    let defect = match () {
        () if in_file == Some(false) => Err("its `x-mesoform` has `open: false`"),
        () if draft.names.is_none() || draft.runs_once => {
            Err("it runs once or has a `network_mode`")
        }
        () if public.is_empty() => {
            Err("`ports` has no entry of the form HOST_PORT:PORT beyond loopback")
        }
        () if public.len() > MAX_PORTS => {
            Err("there are more than 1,024; use `network_mode: host`")
        }
        () => Ok(()),
    };
    remarks.check(
        &draft.node.at,
        defect.map_err(|cause| format!("cannot open its ports, since {cause}")),
    );
    if !draft.had_parameter("publish")
        && public.iter().any(|(port, ..)| [22, 80, 443, 8080].contains(port))
    {
        remarks
            .warn(&draft.node.at, "SSH has the port 22, load balancers 80 and 443, and masters 8080; choose other ports, or another host with `node.hostname == NAME` in `deploy.placement.constraints`");
    }
    for (outer, inner, protocol) in &public {
        draft.parameter("publish", format!("{outer}:{inner}/{protocol}"));
    }
    draft.label(mesoform_api::labels::OPEN_HOST_PORTS.name, "true");
    if in_file.is_none() {
        draft.label(LABEL, "true");
    }
    if draft.instances.is_some() {
        draft.add("constraints", json!(["hostname", "MAX_PER", "1"]));
        draft.data.push(DataMount {
            volume: ANCHOR.to_owned(),
            shown: "its open ports".to_owned(),
            at: draft.node.at.clone(),
            mount: None,
            is_read_only: false,
            is_shared: false,
            first_content: FirstContent::Nothing,
            mib: ANCHOR_MIB,
        });
    }
    true
}
