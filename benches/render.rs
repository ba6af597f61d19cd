//! Measures how long it takes to render the boot configurations (user data) of 1,000 hosts. The
//! time includes parsing the inventory. The output stays in memory.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{Sample, Table, peak_memory, runs};
use mesoform_cluster::{BinaryRef, HostSpec, PlanBuilder, resolve};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_render::{
    BootConfig, Compressor, Dialect, RenderContext, document, render_in_parallel, tree,
};
use std::convert::Infallible;
use std::path::Path;
use std::time::Instant;

/// The allocator of the published binary.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const HOSTS: usize = 1_000;
/// The smallest user-data limit among cloud providers, in bytes.
const MAX_USER_DATA: usize = 16 * 1024;

/// The output formats of `mesoform render`.
#[derive(Clone, Copy)]
enum OutputFormat {
    Document(Dialect),
    Units,
    Plan,
}

fn main() {
    let formats = [
        ("--cloud-config", OutputFormat::Document(Dialect::CloudConfig)),
        ("--coreos", OutputFormat::Document(Dialect::Coreos)),
        ("--ignition", OutputFormat::Document(Dialect::Ignition)),
        ("--units", OutputFormat::Units),
        ("--plan", OutputFormat::Plan),
    ];
    let inventories = [
        ("5 masters, 995 agents", inventory_text(HOSTS, 5), 1),
        // These hosts have the largest documents. Uncompressed, each exceeds `MAX_USER_DATA`.
        ("200 times 5 hosts with all roles", inventory_text(5, 0), HOSTS / 5),
    ];
    let mut table = Table::default();
    for (what, inventory, times) in &inventories {
        for (name, format) in formats {
            let mut sample = Sample::default();
            let mut bytes = 0;
            for _ in 0..runs(3) {
                let begin = Instant::now();
                bytes = (0..*times).map(|_| render(inventory, format)).sum();
                sample.add(begin.elapsed());
            }
            table.row(
                format!("{what}: {name}"),
                &sample,
                format!("{bytes} bytes; goal: at most 1 s"),
            );
        }
    }
    table.print();
    println!("peak memory: {} MB; goal: under 200 MB", peak_memory("self") / 1024);
}

/// An inventory with `hosts` hosts. The first five are masters, and hosts from index `first_agent` are agents.
fn inventory_text(hosts: usize, first_agent: usize) -> String {
    let lines: String =
        (0..hosts).map(|n| format!("h{n} ansible_host=10.{}.{}.1\n", n / 256, n % 256)).collect();
    format!("{lines}[masters]\nh[0:4]\n[agents]\nh[{first_agent}:{}]\n{VARS}", hosts - 1)
}

const VARS: &str = "[all:vars]\nmesoform_artifact_url=http://10.255.0.1/{arch}\n";

/// Renders all hosts. Returns the size of the output in bytes.
fn render(inventory: &str, format: OutputFormat) -> usize {
    let inventory =
        Inventory::parse(inventory, Path::new("bench.ini"), &ExtraVars::default()).unwrap();
    let spec = resolve(&inventory).unwrap();
    let templates = spec.templates().unwrap();
    let builder = PlanBuilder {
        spec: &spec,
        templates: &templates,
        ca_pem: &"A CA of usual length, in lines of sixty-four letters and digits.\n".repeat(10),
        ca_fingerprint: &"f1".repeat(32),
        credentials: Some("admin:00:11\n"),
        etcd: None,
        secrets_key: None,
    };
    let binary = BinaryRef { sha256: "86".repeat(32), size: 1 };
    let url = spec.options.artifact_url.as_ref().unwrap();
    let output_size = |host: &HostSpec, compressor: &Compressor| {
        let plan = builder.host(host, &binary).unwrap();
        let url = url.at(&host.arch, &binary.sha256);
        let context = RenderContext {
            templates: &templates,
            compressor,
            artifact_url: Some(&url),
            join: None,
            address: host.address.parse().ok(),
            package_manager: host.package_manager,
            extra_cloud_config: None,
        };
        let boot = BootConfig::of(&plan, &context).unwrap();
        match format {
            OutputFormat::Document(dialect) => {
                // A document above the limit counts as 0 bytes.
                document(dialect, &boot, &context, Some(MAX_USER_DATA)).unwrap_or_default().len()
            }
            OutputFormat::Units => tree(&boot).0.len(),
            OutputFormat::Plan => plan.to_json().unwrap().len(),
        }
    };
    let mut bytes = 0;
    render_in_parallel(&spec.hosts, output_size, |size| {
        bytes += size;
        Ok::<_, Infallible>(())
    })
    .unwrap();
    bytes
}
