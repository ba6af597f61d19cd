//! End-to-end tests (stories), named after what a user does or experiences. `tests/run --all` runs them.
//! A module without tests is a part of another story, and shares the cluster of that story.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "tests print, and fail by panicking"
)]

mod agents_join_through_masters;
mod agents_with_obstacles;
mod ansible_suite;
mod app_brings_everything;
mod apps_are_checked;
mod apps_outlast_outages;
mod apps_scale;
mod apps_through_a_bastion;
mod as_cloud_init_does;
mod backup_is_verified;
mod bad_input;
mod balancer_serves_tls_and_tcp;
mod binary_is_copied_between_hosts;
mod boot_document_has_same_result_as_up;
mod boots_from_user_data;
mod canary_is_released;
mod certificates_renew_themselves;
mod check_predicts_up;
mod cloud_config_is_applied_over_ssh;
mod cluster_playbooks_run;
mod compose_file_runs;
mod compose_is_matched;
mod compose_project_is_operated;
mod connection_floods;
mod connections;
mod container_features;
mod containers_fail;
mod containers_reach_each_other;
mod database_keeps_its_data;
mod database_outlives_its_host;
mod deployments_undo_themselves;
mod disks_as_cloud_init_does;
mod docker_is_installed;
mod doctor_finds_faults;
mod document_adds_a_repository;
mod down_leaves_nothing;
mod downgrade_is_refused;
mod external_etcd;
mod failures_call_the_operator;
mod faults;
mod first_app;
mod first_cluster;
mod five_masters;
mod frameworks_run;
mod guides_run;
mod host_address_and_name_change;
mod host_dies;
mod hosts_are_created;
mod hosts_boot_from_unit_files;
mod hosts_boot_minutes_apart;
mod hosts_set_themselves_up;
mod jobs_run;
mod leaders_die;
mod limits_with_cgroup_v2;
mod local_cluster;
mod local_machines;
mod logs_are_merged;
mod look_into_instances;
mod lost_ca_is_replaced;
mod lost_connection;
mod majority_is_kept;
mod many_readers;
mod mesos_playbook;
mod mixed_architectures;
mod names_resolve;
mod new_quorum;
mod no_request_is_lost;
mod old_clients;
mod one_port_serves_the_cluster;
mod packages_as_cloud_init_does;
mod plays_connect;
mod plays_on_hardened_hosts;
mod plays_run;
mod podman_runs;
mod pods_run;
mod private_apps;
mod prune_is_killed;
mod python_modules_run;
mod quorum_grows_and_shrinks;
mod quorum_lost_and_recovered;
mod quorum_rebuilt;
mod release_is_installed;
mod release_is_upgraded;
mod removed_master_still_runs;
mod restore_finishes;
mod second_run_changes_nothing;
mod services_restart;
mod shared_address;
mod status_names_faults;
mod suggested_commands;
mod task_limits;
mod tasks_are_confined;
mod team_shares_a_cluster;
mod test_machines_boot;
mod tokens;
mod traffic_is_encrypted;
mod two_operators_at_once;
mod unknown_agents_join;
mod unknown_masters_join;
mod up_in_a_terminal;
mod upgrade_is_staged;
mod volumes_and_their_hosts;
mod voters;
mod voters_follow_inventory_groups;
mod web_ui;
