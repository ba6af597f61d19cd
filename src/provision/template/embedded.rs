//! The files in `templates/`, embedded at build time.

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        /// Names and contents.
        pub(crate) const FILES: &[(&str, &str)] =
            &[$(($name, include_str!(concat!("../../../templates/", $name)))),*];
    };
}

files![
    "boot/cloud-config.yml",
    "etc/agent.yml",
    "etc/balancer.yml",
    "etc/certificates.yml",
    "etc/dns.yml",
    "etc/master.yml",
    "etc/overlay.yml",
    "etc/quorum.yml",
    "etc/scheduler.yml",
    "units/mesoform-agent.service",
    "units/mesoform-artifact.service",
    "units/mesoform-balancer.service",
    "units/mesoform-certificates.service",
    "units/mesoform-certificates.timer",
    "units/mesoform-dns-address.service",
    "units/mesoform-dns.service",
    "units/mesoform-join.service",
    "units/mesoform-master.service",
    "units/mesoform-overlay.service",
    "units/mesoform-packages.service",
    "units/mesoform-quorum.service",
    "units/mesoform-scheduler.service",
];

/// The names of all templates, sorted.
pub fn names() -> impl Iterator<Item = &'static str> {
    FILES.iter().map(|(name, _)| *name)
}
