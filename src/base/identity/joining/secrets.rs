use crate::Role;

// The names of the hosts' secret files. A host's deployment plan contains these names, but not the
// contents of the files.

/// The accepted user names and passwords of the HTTP API.
pub const CREDENTIALS: &str = "credentials";
/// The key that encrypts the secrets of apps in the quorum.
pub const SECRETS_KEY: &str = "secrets-key";
/// The client key for an external etcd.
pub const ETCD_KEY: &str = "etcd-key";
/// The credentials of private image registries.
pub const REGISTRY_CONFIG: &str = "registry-config";
/// Prefix for the names of apps' secrets. Only `mesoform up` sends these secrets; join servers do not.
pub const APP_SECRET: &str = "secrets/";

/// Whether a join server may send the secret file `name` to a host with these roles.
pub fn is_secret_allowed(name: &str, roles: &[Role]) -> bool {
    let holders: &[Role] = match name {
        CREDENTIALS => &[Role::Master, Role::Scheduler, Role::Agent, Role::Balancer],
        SECRETS_KEY => &[Role::Scheduler],
        ETCD_KEY => &[Role::Master, Role::Scheduler],
        // Masters need this file to send it to agents that join.
        REGISTRY_CONFIG => &[Role::Agent, Role::Master],
        _ => &[],
    };
    roles.iter().any(|role| holders.contains(role))
}
