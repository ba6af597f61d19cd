//! What the operator can do about refused requests. The API has neither error codes nor documented
//! messages. So the patterns come from error messages that users of Equinix Metal have published,
//! except for "quota", the usual word for an account's limit. Other messages get no advice.

use crate::http::Remedies;

const CAPACITY: &str =
    "set another mesoform_metal_plan or mesoform_metal_metro, or run the command again later";

pub(crate) const REMEDIES: Remedies = &[
    ("no provisionable", CAPACITY),
    ("aren't available servers", CAPACITY),
    (
        "no available hardware reservations",
        "reserve more hardware, or remove mesoform_metal_reservation",
    ),
    (
        "is not a valid plan",
        "set mesoform_metal_plan to a plan of the project, such as c3.small.x86",
    ),
    ("is not a valid metro", "set mesoform_metal_metro to a metro's code, such as sv, or to any"),
    (
        "is not a valid operating system",
        "set mesoform_metal_os to a system that the plan supports, such as debian_12",
    ),
    (
        "while it is provisioning",
        "delete the machine after its installation; `mesoform hosts list` shows the progress",
    ),
    ("quota", "delete machines that you do not need, or ask the provider for a higher limit"),
    ("a locked item", "unlock the machine in the web console of the provider"),
];
