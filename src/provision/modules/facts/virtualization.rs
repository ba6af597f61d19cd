//! Whether the host is a container, a virtual machine or a hypervisor.

use super::{Facts, file_text};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;

/// Files in `/sys/devices/virtual/dmi/id`, the starts of their texts, and the hypervisor that these indicate.
const DMI: &[(&str, &[&str], &str)] = &[
    ("product_name", &["KVM", "Bochs", "AHV", "CloudStack KVM"], "kvm"),
    ("sys_vendor", &["oVirt"], "oVirt"),
    ("product_family", &["RHV"], "RHV"),
    ("product_name", &["RHEV Hypervisor"], "RHEV"),
    ("product_name", &["VMware"], "VMware"),
    ("product_name", &["OpenStack Compute", "OpenStack Nova"], "openstack"),
    ("bios_vendor", &["Xen"], "xen"),
    ("bios_vendor", &["innotek GmbH"], "virtualbox"),
    ("bios_vendor", &["Amazon EC2", "DigitalOcean", "Hetzner", "Linode"], "kvm"),
    ("sys_vendor", &["QEMU", "Amazon EC2", "DigitalOcean", "Google", "Scaleway", "Nutanix"], "kvm"),
    ("sys_vendor", &["KubeVirt"], "KubeVirt"),
    ("sys_vendor", &["Microsoft Corporation"], "VirtualPC"),
    ("sys_vendor", &["Parallels Software"], "parallels"),
    ("sys_vendor", &["OpenStack Foundation"], "openstack"),
    ("product_name", &["BHYVE"], "bhyve"),
];

/// The first technology that is found gives `virtualization_type` and `virtualization_role`.
pub fn facts() -> Facts {
    let exists = |path: &str| Path::new(path).exists();
    let modules = file_text("/proc/modules");
    let has_module = |name: &str| modules.lines().any(|line| line.split(' ').next() == Some(name));
    let is_xen_host = file_text("/proc/xen/capabilities").contains("control_d");
    let in_dmi = DMI.iter().filter(|(file, starts, _)| {
        let text = file_text(Path::new("/sys/devices/virtual/dmi/id").join(file));
        starts.iter().any(|start| text.starts_with(start))
    });
    let others = [
        (file_text("/proc/cpuinfo").contains("QEMU Virtual CPU"), "kvm", "guest"),
        (has_module("kvm"), "kvm", "host"),
        (has_module("vboxdrv"), "virtualbox", "host"),
        (has_module("virtio"), "kvm", "guest"),
        (exists("/dev/kvm"), "kvm", "host"),
    ];
    let containers = containers();
    let mut found: Vec<(&str, &str)> = containers.iter().map(|kind| (&**kind, "guest")).collect();
    found
        .extend(exists("/proc/xen").then_some(("xen", if is_xen_host { "host" } else { "guest" })));
    found.extend(in_dmi.map(|(.., kind)| (*kind, "guest")));
    found.extend(
        others.into_iter().filter(|(is_found, ..)| *is_found).map(|(_, kind, role)| (kind, role)),
    );
    let with_role = |wanted: &str| -> BTreeSet<&str> {
        found.iter().filter(|(_, role)| *role == wanted).map(|(kind, _)| *kind).collect()
    };
    let (kind, role) = found.first().copied().unwrap_or(("NA", "NA"));
    super::object(json!({
        "virtualization_type": kind,
        "virtualization_role": role,
        "virtualization_tech_guest": with_role("guest"),
        "virtualization_tech_host": with_role("host"),
    }))
}

/// The kinds of container that the host is. A container of any kind also has the kind `container`.
fn containers() -> Vec<String> {
    let (groups, environment) = (file_text("/proc/1/cgroup"), file_text("/proc/1/environ"));
    let manager = environment.split('\0').find_map(|entry| entry.strip_prefix("container="));
    let of_systemd = file_text("/run/systemd/container");
    let exists = |path: &str| Path::new(path).exists();
    let kinds = [
        (groups.contains("/docker/") || groups.contains("/docker-"), "docker"),
        (groups.contains("/lxc/") || groups.contains("/machine-lxc"), "lxc"),
        (groups.contains("/system.slice/containerd.service"), "containerd"),
        (manager.is_some_and(|name| name.starts_with("lxc")), "lxc"),
        (manager == Some("podman"), "podman"),
        (manager.is_some(), "container"),
        (exists("/proc/vz") && !exists("/proc/bc") && !exists("/proc/lve"), "openvz"),
        (!of_systemd.is_empty(), of_systemd.as_str()),
        (exists("/.dockerenv"), "docker"),
    ];
    let found = kinds.into_iter().filter(|(is_found, _)| *is_found);
    let mut kinds: Vec<String> = found.map(|(_, kind)| kind.to_owned()).collect();
    kinds.extend((!kinds.is_empty()).then(|| "container".to_owned()));
    kinds
}
