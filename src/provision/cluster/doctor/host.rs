//! The checks that concern one host: firewall, clock, disks, memory, SELinux and the container engine.

use super::Severity::{Problem, Warning};
use super::system::{Disk, Engine};
use super::{Check, Diagnosis, ExaminedHost};
use crate::preflight::VAR_FREE_MIN_MIB;
use crate::{ClusterSpec, PreflightProblem, Service, clock};
use mesoform_hostfiles::{KERNEL_SETTINGS, KernelSetting};
use mesoform_transport::shell_word;
use std::collections::BTreeMap;

/// Room for the upload of a binary.
const OPT_FREE_MIN_MIB: u64 = 128;
const MIN_FREE_INODES: u64 = 1000;
/// A disk is almost full if less than a tenth is free, and less than this.
const AMPLE_FREE_MIB: u64 = 5 * 1024;
const QUORUM_FOLDER: &str = "/var/lib/mesoform/quorum";

pub(super) fn check(diagnosis: &mut Diagnosis, spec: &ClusterSpec, host: &ExaminedHost) {
    check_firewall(diagnosis, host);
    check_clock(diagnosis, host);
    check_disks(diagnosis, host);
    check_selinux(diagnosis, host);
    if host.spec.runs(Service::Agent) {
        check_memory(diagnosis, spec, host);
        check_engine(diagnosis, host);
        if host.spec.engine.is_some() || host.system.engine != Engine::Missing {
            check_kernel(diagnosis, host);
        }
    }
}

fn check_kernel(diagnosis: &mut Diagnosis, host: &ExaminedHost) {
    for setting @ KernelSetting { name, value, effect, .. } in KERNEL_SETTINGS {
        let Some(found) = host.system.kernel.get(&setting.path()) else { continue };
        if found == value {
            diagnosis.observe(Check::Kernel, format!("{name}={value}"), 1);
        } else if host.system.containers.is_empty() {
            diagnosis.observe(Check::Kernel, format!("the agent will set {name}={value}"), 1);
        } else {
            diagnosis.add(host.finding(
                Check::Kernel,
                Problem,
                format!("{name} is not {value}, so {effect}"),
                format!("sysctl {name}={value}"),
            ));
        }
        if let Some(file) = setting.undone_by(&host.system.sysctl_files) {
            let message = format!("{file} undoes {name}={value}, without which {effect}");
            diagnosis.add(host.finding(
                Check::Kernel,
                Warning,
                message,
                format!("${{EDITOR:-vi}} {}", shell_word(file)),
            ));
        }
    }
}

fn check_memory(diagnosis: &mut Diagnosis, spec: &ClusterSpec, host: &ExaminedHost) {
    const ARGUMENT: &str = "cgroup_enable=memory";
    if host.system.lacks_memory_controller {
        let message = format!(
            "the kernel has no memory controller, so `mem` limits no task; boot it with {ARGUMENT}"
        );
        let command = match &host.system.kernel_arguments {
            Some(file) => format!("sed -i '1s/$/ {ARGUMENT}/' {} && reboot", shell_word(file)),
            None => "${EDITOR:-vi} /etc/default/grub".to_owned(),
        };
        diagnosis.add(host.finding(Check::Memory, Warning, message, command));
    } else if host.system.has_swap && spec.options.task_swap.is_none() {
        let message = "tasks can use swap beyond their `mem`; set mesoform_task_swap to yes, or to no, which \
            ends new tasks at their limit";
        let command = diagnosis.edit_command();
        diagnosis.add(host.finding(Check::Memory, Warning, message, command).cured_here());
    }
}

/// With firewalld, container engines put their bridges into an open zone themselves.
fn check_firewall(diagnosis: &mut Diagnosis, host: &ExaminedHost) {
    diagnosis.observe(
        Check::Firewall,
        host.system.incoming.first().map_or("none found", |it| it.name()),
        1,
    );
    let has_containers = host.spec.runs(Service::Agent)
        && (host.spec.engine.is_some() || host.system.engine != Engine::Missing);
    if host.system.is_dns_closed && has_containers && host.spec.runs(Service::Dns) {
        let message = "ufw has no rule that lets containers ask the DNS service of their host";
        diagnosis.add(host.finding(
            Check::Firewall,
            Warning,
            message,
            "ufw allow to 169.254.53.53 port 53",
        ));
    }
}

fn check_clock(diagnosis: &mut Diagnosis, host: &ExaminedHost) {
    // Debian's package starts its service itself, and `enable` refuses the alias `chronyd` there.
    let start = match host.system.package_manager.as_deref() {
        None => "timedatectl set-ntp true".to_owned(),
        Some("apt-get") => format!("timedatectl set-ntp true || {{ {}; }}", host.install("chrony")),
        Some(_) => format!("{} && systemctl enable --now chronyd", host.install("chrony")),
    };
    let refused = host.problems.iter().find_map(|problem| match problem {
        PreflightProblem::ClockSkew(seconds) => Some(*seconds),
        _ => None,
    });
    if let Some(offset) = host.system.clock_offset.or(refused) {
        let (severity, effect) = match refused {
            Some(_) => (Problem, "`up` refuses it"),
            None => (Warning, "logs and jobs get wrong times"),
        };
        let message = format!(
            "{}, so {effect}; if all hosts differ, correct this machine instead",
            clock::describe(offset)
        );
        let step = "chronyc makestep || systemctl restart systemd-timesyncd";
        diagnosis.add(host.finding(
            Check::Clocks,
            severity,
            message,
            if host.system.has_time_source { step } else { &start },
        ));
    } else if !host.system.has_time_source {
        diagnosis.add(host.finding(
            Check::Clocks,
            Warning,
            "no NTP client runs, so the clock will drift",
            start,
        ));
    }
}

fn check_disks(diagnosis: &mut Diagnosis, host: &ExaminedHost) {
    // Each folder, whether the host uses it, its need for space, and what a mount with `noexec` prevents.
    let folders = [
        ("/etc/mesoform", true, 1, None),
        ("/opt/mesoform", true, OPT_FREE_MIN_MIB, Some((Problem, "the services cannot start"))),
        (
            QUORUM_FOLDER,
            host.spec.runs(Service::Quorum) || host.facts.cluster.is_none(),
            VAR_FREE_MIN_MIB,
            None,
        ),
        (
            "/var/lib/mesoform/agent",
            host.spec.runs(Service::Agent),
            VAR_FREE_MIN_MIB,
            Some((Warning, "tasks cannot run programs that they download")),
        ),
    ];
    let mut used = BTreeMap::<&str, (&Disk, u64)>::new();
    for (folder, is_used, needed_mib, without_exec) in folders {
        let Some(disk) = host.system.disks.get(folder).filter(|_| is_used) else { continue };
        let (_, most) = used.entry(&disk.mount_point).or_insert((disk, 0));
        *most = needed_mib.max(*most);
        if let Some((severity, effect)) = without_exec.filter(|_| disk.has_option("noexec")) {
            let message = format!(
                "{} is mounted with noexec, so {effect}; also correct /etc/fstab",
                disk.mount_point
            );
            diagnosis.add(host.finding(
                Check::Disks,
                severity,
                message,
                format!("mount -o remount,exec {}", shell_word(&disk.mount_point)),
            ));
        }
    }
    used.into_values()
        .for_each(|(disk, needed_mib)| check_space(diagnosis, host, disk, needed_mib));
    let of_voter = host.system.disks.get(QUORUM_FOLDER).filter(|_| host.spec.runs(Service::Quorum));
    if let Some(disk) =
        of_voter.filter(|disk| matches!(&*disk.kind, "tmpfs" | "ramfs" | "nfs" | "nfs4" | "cifs"))
    {
        let message = format!(
            "{QUORUM_FOLDER} is on {}, but a voter needs a local disk that keeps its data",
            disk.kind
        );
        diagnosis.add(host.finding(Check::Disks, Warning, message, "${EDITOR:-vi} /etc/fstab"));
    }
}

fn check_space(diagnosis: &mut Diagnosis, host: &ExaminedHost, disk: &Disk, needed_mib: u64) {
    let (Disk { mount_point, total_mib, free_mib, .. }, path) =
        (disk, shell_word(&disk.mount_point));
    let largest = |unit| format!("du -x {unit} -d 3 {path} | sort -h | tail");
    let (severity, message, command) = if disk.has_option("ro") {
        (Problem, "is mounted read-only".to_owned(), format!("mount -o remount,rw {path}"))
    } else if *free_mib < needed_mib && *total_mib > 0 {
        (
            Problem,
            format!(
                "has {free_mib} MiB free, but {needed_mib} MiB are required; enlarge it, or clear one of its largest folders"
            ),
            largest("-h"),
        )
    } else if let Some(inodes) = disk.free_inodes.filter(|free| *free < MIN_FREE_INODES) {
        (
            Problem,
            format!(
                "has room for only {inodes} more files; clear one of the folders with the most files"
            ),
            largest("--inodes"),
        )
    } else if *free_mib < AMPLE_FREE_MIB.min(total_mib / 10) {
        (
            Warning,
            format!(
                "has only {free_mib} of {total_mib} MiB free; enlarge it, or clear one of its largest folders"
            ),
            largest("-h"),
        )
    } else {
        return;
    };
    diagnosis.add(host.finding(
        Check::Disks,
        severity,
        format!("{mount_point} {message}"),
        command,
    ));
}

fn check_selinux(diagnosis: &mut Diagnosis, host: &ExaminedHost) {
    const LABEL_BINARIES: &str = "chcon -t bin_t /opt/mesoform/versions/*/mesoform";
    diagnosis.observe(Check::Selinux, &host.system.selinux, 1);
    if let Some(kind) =
        host.system.binary_type.as_deref().filter(|kind| !matches!(*kind, "bin_t" | "usr_t"))
    {
        let message = format!(
            "SELinux is enforcing, and the binary has the type {kind}, which systemd may not execute"
        );
        diagnosis.add(host.finding(Check::Selinux, Problem, message, LABEL_BINARIES));
    } else if let Some(denial) = &host.system.denial {
        let message = format!(
            "SELinux has {denial}; if correct labels do not help, `audit2why --boot` names the reason"
        );
        let command = format!(
            "restorecon -R /etc/mesoform /etc/systemd/system /var/lib/mesoform && {LABEL_BINARIES}"
        );
        diagnosis.add(host.finding(Check::Selinux, Warning, message, command));
    }
}

fn check_engine(diagnosis: &mut Diagnosis, host: &ExaminedHost) {
    let is_wanted = host.spec.engine.is_some();
    let is_set_up = host.observed.units.get(&Service::Agent.unit()).is_some_and(|unit| unit.loaded);
    let severity = if is_wanted { Problem } else { Warning };
    let finding = match &host.system.engine {
        Engine::Running(_) if host.system.has_lost_engine_rules => {
            let message = "Docker's firewall rules are gone, which cuts off its \
                own networks; without `live-restore`, a restart of Docker also restarts the containers";
            host.finding(Check::Engine, Problem, message, "systemctl restart docker")
        }
        Engine::Running(name) => return diagnosis.observe(Check::Engine, name, 1),
        Engine::Missing | Engine::Stopped(_) if is_wanted && !is_set_up => {
            return diagnosis.observe(Check::Engine, "`up` sets one up", 1);
        }
        Engine::Missing => {
            let message = "neither Docker nor Podman is installed, so only apps without an image can run there";
            host.finding(
                Check::Engine,
                severity,
                message,
                diagnosis.mesoform("up -e mesoform_docker=yes"),
            )
            .cured_here()
        }
        Engine::Stopped(unit) => {
            let message = format!("{unit} is not running, so no container can start there");
            host.finding(
                Check::Engine,
                severity,
                message,
                format!("systemctl enable --now {}", shell_word(unit)),
            )
        }
        Engine::Silent => host.finding(
            Check::Engine,
            Problem,
            "Docker runs, but does not answer",
            "systemctl restart docker",
        ),
    };
    diagnosis.add(finding);
}
