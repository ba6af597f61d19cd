//! The hosts that `up` creates at a cloud provider install what they need from their user-data, and download the binary
//! themselves. `up` adds certificates, passwords and addresses, and starts the cluster.

use mesoform_tests::Rig;
use mesoform_tests::clouds::Metal;

const PORT: u16 = 4010;

#[test]
fn hosts_set_themselves_up_long() {
    let Some(rig) = Rig::new("hosts_set_themselves_up") else { return };
    let hosts = ["m1", "m2", "m3"].map(|name| rig.cloud_host(name));
    let metal = Metal::of_rig(&rig, PORT, &hosts);
    let (url, project, address) =
        (metal.url(), Metal::PROJECT, format!("{}:8000", rig.operator_address()));
    // The last host has no metadata service, so it gets a one-time host key.
    let cluster = rig.cluster_at_provider(
        Metal::TOKEN,
        &format!(
            "[masters]\nm[1:3]\nm3 mesoform_metal_metadata_url=none\n\n[agents]\nm[1:3]\n\n[all:vars]\n\
             mesoform_bootstrap=user-data\nmesoform_artifact_url=http://{address}/\nmesoform_provider=metal\n\
             mesoform_metal_url={url}\nmesoform_metal_metadata_url={url}\nmesoform_metal_project={project}\n\
             mesoform_metal_plan=c3.small.x86\nmesoform_metal_os=debian_12\nmesoform_metal_token_file=token\n"
        ),
    );
    let inventory = cluster.inventory().display().to_string();
    let server = rig.start_mesoform(&["serve", "-i", &inventory, "--listen", &address]);
    let changes = cluster.run(&["up", "--output", "json"]).expect_success().changes();
    drop(server);
    rig.log("the cluster is up");
    for host in &hosts {
        // `sha256sum -c` writes this about the downloaded file.
        host.run("journalctl -u mesoform-artifact -o cat").expect_output("/mesoform.part: OK");
        let uploaded = changes[host.name()].iter().find(|change| change.contains(" binary "));
        assert_eq!(uploaded, None, "{}", host.name());
    }

    cluster.create_web("/web", 3).expect_responding(3);
    cluster.up().expect_success().expect_output("0 changes");
    cluster.expect_healthy();
}
