//! What the operator can do about refused requests. Patterns in parentheses are error codes of the
//! API. The other patterns name the field of mesoform's request that the API rejects.

use crate::http::Remedies;

const BUSY: &str = "wait until other changes of the server have ended, then run the command again";
const SERVER_TYPE: &str = "set mesoform_hetzner_type to a server type that the location offers";

pub(crate) const REMEDIES: Remedies = &[
    (
        "(resource_limit_exceeded)",
        "delete servers that you do not need, or ask Hetzner for a higher limit",
    ),
    (
        "(placement_error)",
        "set another mesoform_hetzner_location or mesoform_hetzner_type, or run the command again later",
    ),
    (
        "(resource_unavailable)",
        "set another mesoform_hetzner_location or mesoform_hetzner_type, or run the command again later",
    ),
    (
        "(uniqueness_error)",
        "rename or delete the other server or SSH key of this name, or set another mesoform_cluster_name",
    ),
    ("(protected)", "remove the protection of the server in the web console of Hetzner"),
    (
        "(resource_in_use)",
        "remove the cluster's firewall from other servers in the web console of Hetzner",
    ),
    ("(maintenance)", "run the command again after the maintenance"),
    ("(resource_locked)", "contact the support of Hetzner"),
    (
        "(deprecated_api_endpoint)",
        "upgrade mesoform, since Hetzner has removed this part of its API",
    ),
    ("(locked)", BUSY),
    ("(conflict)", BUSY),
    ("location", "set mesoform_hetzner_location to a location that has this server type"),
    ("server_type", SERVER_TYPE),
    ("server type", SERVER_TYPE),
    ("image", "set mesoform_hetzner_image to an image for this server type"),
    ("label", "correct mesoform_hetzner_labels: each is name=value, of letters, digits and -_."),
];
