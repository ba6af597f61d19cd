//! A host with a kernel of its own, for the controllers of cgroup v2, or for WireGuard.

use std::fs::File;
use std::process::Stdio;

use super::{Host, Processes};
use crate::wait::eventually;
use crate::{base, cgroup};

impl Host {
    /// For a host with the image `tests/rig/uml`.
    pub(crate) fn boot_with_own_kernel(self) -> Self {
        let host = self.with_docker_settings();
        let settings = host.root().join("etc/docker/daemon.json");
        let without_nat = r#"{"iptables": false, "ip6tables": false, "bridge": "none", "#;
        let text = std::fs::read_to_string(&settings).unwrap().replacen('{', without_nat, 1);
        std::fs::write(settings, text).unwrap();

        let host = host.boot_by("tests/rig/uml");
        host.ssh("root", "systemctl start docker").expect_success();
        host
    }

    /// Boots with the command `boot` of the script that has made the host's image.
    pub(crate) fn boot_by(self, image_script: &str) -> Self {
        let host = self;
        let script =
            cgroup::join_commands(&cgroup::create(&host.inner.machine)) + "exec setsid \"$@\"";
        let console = File::create(host.dir().join("console")).unwrap();
        let mut command = host.inner.network.command("sh");
        command.args(["-c", &script, "sh"]).arg(base::repository().join(image_script));
        command.arg("boot").arg(host.root()).arg(host.address().to_string());
        command.stdin(Stdio::null()).stderr(console.try_clone().unwrap()).stdout(console);
        *host.running() = Some(Processes { nspawn: command.spawn().unwrap(), init: None });
        eventually("the host answers", super::boot::BOOT_TIMEOUT * 2, || {
            assert!(host.has_power(), "{} ended at boot:\n{}", host.name(), host.console());
            host.inner.network.has_sshd(host.address())
        });
        host
    }
}
