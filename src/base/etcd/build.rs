//! Generates the gRPC client and server stubs for the message types in `pb/`, without `protoc`.

use tonic_build::manual::{Builder, Method, Service};

/// Whether the request and the response of a method are streams.
#[derive(Clone, Copy)]
enum Streaming {
    Unary,
    ServerStream,
    Bidirectional,
}

use Streaming::{Bidirectional, ServerStream, Unary};

/// The package of etcd's main services.
const ETCD: &str = "etcdserverpb";

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    Builder::new().compile(&[
        kv(),
        watch(),
        lease(),
        cluster(),
        maintenance(),
        election(),
        lock(),
        health(),
    ]);
}

fn kv() -> Service {
    service(
        ETCD,
        "KV",
        &[
            ("range", "Range", "Range", Unary),
            ("put", "Put", "Put", Unary),
            ("delete_range", "DeleteRange", "DeleteRange", Unary),
            ("txn", "Txn", "Txn", Unary),
            ("compact", "Compact", "Compaction", Unary),
        ],
    )
}

fn watch() -> Service {
    service(ETCD, "Watch", &[("watch", "Watch", "Watch", Bidirectional)])
}

fn lease() -> Service {
    service(
        ETCD,
        "Lease",
        &[
            ("lease_grant", "LeaseGrant", "LeaseGrant", Unary),
            ("lease_revoke", "LeaseRevoke", "LeaseRevoke", Unary),
            ("lease_keep_alive", "LeaseKeepAlive", "LeaseKeepAlive", Bidirectional),
            ("lease_time_to_live", "LeaseTimeToLive", "LeaseTimeToLive", Unary),
            ("lease_leases", "LeaseLeases", "LeaseLeases", Unary),
        ],
    )
}

fn cluster() -> Service {
    service(
        ETCD,
        "Cluster",
        &[
            ("member_add", "MemberAdd", "MemberAdd", Unary),
            ("member_remove", "MemberRemove", "MemberRemove", Unary),
            ("member_update", "MemberUpdate", "MemberUpdate", Unary),
            ("member_list", "MemberList", "MemberList", Unary),
            ("member_promote", "MemberPromote", "MemberPromote", Unary),
        ],
    )
}

fn maintenance() -> Service {
    service(
        ETCD,
        "Maintenance",
        &[
            ("alarm", "Alarm", "Alarm", Unary),
            ("status", "Status", "Status", Unary),
            ("defragment", "Defragment", "Defragment", Unary),
            ("hash", "Hash", "Hash", Unary),
            ("hash_kv", "HashKV", "HashKv", Unary),
            ("snapshot", "Snapshot", "Snapshot", ServerStream),
            ("move_leader", "MoveLeader", "MoveLeader", Unary),
            ("downgrade", "Downgrade", "Downgrade", Unary),
        ],
    )
}

fn election() -> Service {
    service(
        "v3electionpb",
        "Election",
        &[
            ("campaign", "Campaign", "Campaign", Unary),
            ("proclaim", "Proclaim", "Proclaim", Unary),
            ("leader", "Leader", "Leader", Unary),
            ("observe", "Observe", "Leader", ServerStream),
            ("resign", "Resign", "Resign", Unary),
        ],
    )
}

fn lock() -> Service {
    service(
        "v3lockpb",
        "Lock",
        &[("lock", "Lock", "Lock", Unary), ("unlock", "Unlock", "Unlock", Unary)],
    )
}

fn health() -> Service {
    service(
        "grpc.health.v1",
        "Health",
        &[
            ("check", "Check", "HealthCheck", Unary),
            ("watch", "Watch", "HealthCheck", ServerStream),
        ],
    )
}

/// Describes a service. Each method is given by its Rust name, its gRPC name, the name of its messages without
/// `Request` or `Response`, and which of them are streams.
fn service(package: &str, name: &str, methods: &[(&str, &str, &str, Streaming)]) -> Service {
    let mut service = Service::builder().name(name).package(package);
    for (function, route, messages, streaming) in methods {
        let mut method = Method::builder()
            .name(function)
            .route_name(route)
            .input_type(format!("crate::pb::{messages}Request"))
            .output_type(format!("crate::pb::{messages}Response"))
            .codec_path("tonic_prost::ProstCodec");
        method = match streaming {
            Unary => method,
            ServerStream => method.server_streaming(),
            Bidirectional => method.client_streaming().server_streaming(),
        };
        service = service.method(method.build());
    }
    service.build()
}
