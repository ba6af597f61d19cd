//! Objects of the API, with all fields that its published definition requires.

use serde_json::{Value, json};
use std::net::Ipv4Addr;

const CREATED: &str = "2026-01-01T00:00:00Z";
const LOCATION: &str = "fsn1";

/// `order` is the body of the request that created the server.
pub(super) fn server(
    id: u64,
    order: &Value,
    server_type: &Value,
    image: &Value,
    status: &str,
    address: Ipv4Addr,
) -> Value {
    let location = location(&order["location"]);
    // Test hosts have only one interface.
    let private = if address.is_documentation() {
        [10, 0, 0, address.octets()[3] + 1].into()
    } else {
        address
    };
    let attach = |network| json!({ "network": network, "ip": private, "alias_ips": [], "mac_address": "86:00:ff:2a:7d:e1" });
    let private_net: Value =
        order["networks"].as_array().into_iter().flatten().map(attach).collect();
    json!({
        "id": id, "name": order["name"], "status": status, "labels": order["labels"], "created": CREATED,
        "image": image, "server_type": server_type,
        // The API has dropped this field, but the definition requires it.
        "datacenter": {
            "id": 4, "name": "fsn1-dc14", "description": "Falkenstein 1 virtual DC 14", "location": location,
            "server_types": { "supported": [1], "available": [1], "available_for_migration": [1] },
        },
        "location": location, "private_net": private_net,
        "public_net": {
            "ipv4": { "id": 1, "ip": address, "blocked": false, "dns_ptr": "server.example.org" },
            "ipv6": null, "floating_ips": [], "firewalls": [],
        },
        "protection": { "delete": false, "rebuild": false }, "locked": false, "rescue_enabled": false,
        "primary_disk_size": 40, "backup_window": null, "iso": null, "included_traffic": null,
        "ingoing_traffic": null, "outgoing_traffic": null,
    })
}

/// An asynchronous operation on a server. `status` is `running`, `success` or `error`.
pub(super) fn action(id: u64, command: &str, server: u64, status: &str) -> Value {
    let (progress, finished) = match status {
        "running" => (0, None),
        _ => (100, Some("2026-01-01T00:00:02Z")),
    };
    let error = json!({ "code": "action_failed", "message": "Action failed" });
    json!({
        "id": id, "command": command, "status": status, "progress": progress, "started": "2026-01-01T00:00:01Z",
        "finished": finished, "resources": [{ "id": server, "type": "server" }],
        "error": (status == "error").then_some(error),
    })
}

pub(super) fn ssh_key(id: u64, name: &str, public_key: &str) -> Value {
    json!({
        "id": id, "name": name, "public_key": public_key, "labels": {}, "created": CREATED,
        "fingerprint": "b7:2f:30:a0:2f:6c:58:6c:21:04:58:61:ba:06:3b:2f",
    })
}

/// The prices of the account, with a VAT of 20 %.
pub(super) fn pricing() -> Value {
    let per_month = json!({ "price_monthly": price("1.0000000000", "1.2000000000") });
    let per_gb = json!({ "price_per_gb_month": price("0.0100000000", "0.0120000000") });
    json!({
        "currency": "USD", "vat_rate": "20.000000", "image": per_gb, "volume": per_gb, "floating_ip": per_month,
        "floating_ips": [], "primary_ips": [], "load_balancer_types": [], "server_backup": { "percentage": "20.000000" },
        "server_types": [{ "id": 114, "name": "cx23", "prices": [server_price()] }],
    })
}

pub(super) fn location(name: &Value) -> Value {
    json!({
        "id": 1, "name": name, "description": "Falkenstein DC Park 1", "city": "Falkenstein", "country": "DE",
        "latitude": 50.47612, "longitude": 12.370071, "network_zone": if name == "ash" { "us-east" } else { "eu-central" },
    })
}

/// An image without a name is a snapshot.
pub(super) fn image(id: u64, name: Option<&str>, architecture: &str) -> Value {
    let kind = if name.is_some() { "system" } else { "snapshot" };
    json!({
        "id": id, "name": name, "description": kind, "type": kind, "status": "available", "architecture": architecture,
        "os_flavor": "debian", "os_version": "12", "disk_size": 5, "image_size": null, "created": CREATED,
        "created_from": null, "bound_to": null, "deleted": null, "deprecated": null, "labels": {},
        "protection": { "delete": false },
    })
}

pub(super) fn server_type(id: u64, name: &str, architecture: &str, locations: &Value) -> Value {
    json!({
        "id": id, "name": name, "description": name, "cores": 2, "memory": 4, "disk": 40, "architecture": architecture,
        "cpu_type": "shared", "storage_type": "local", "deprecated": false, "prices": [server_price()],
        "locations": locations,
    })
}

fn server_price() -> Value {
    json!({
        "location": LOCATION, "included_traffic": 0, "price_hourly": price("0.0050000000", "0.0060000000"),
        "price_monthly": price("3.0000000000", "3.6000000000"),
        "price_per_tb_traffic": price("1.0000000000", "1.2000000000"),
    })
}

fn price(net: &str, gross: &str) -> Value {
    json!({ "net": net, "gross": gross })
}
