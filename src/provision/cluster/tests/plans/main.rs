//! Tests of plans for inventories, in one binary to save link time.

mod balancer_tls;
mod discovery;
mod engine;
mod etcd;
mod extras;
mod hostplan;
mod moves;
mod spec;

/// Values of `keep_data` for [`mesoform_cluster::removal_plan`].
const KEEP_DATA: bool = true;
const DELETE_DATA: bool = false;
