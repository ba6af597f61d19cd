//! Tests of the command line as a user sees it: help, exit codes and errors.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod ageing;
mod apps;
mod backups;
mod binary;
mod bundle;
#[cfg(target_os = "linux")]
mod child_processes;
mod cloud_hosts;
mod compose;
mod delivery;
mod fetching;
mod file_modules;
mod finding_the_cluster;
mod forwarding;
mod hosts;
mod images;
mod init;
mod input;
mod joining;
mod kit;
mod local_cluster;
mod manual;
mod messages;
mod moving;
mod passing_on;
mod play_variables;
mod playing;
mod recovery;
mod references;
mod releases;
mod render;
mod running;
mod second_day;
mod serve;
mod texts;
mod vagrant;
mod vault;
