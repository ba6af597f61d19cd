//! Tests that run whole playbooks. All hosts are simulated on this machine.

mod ansible;
mod constructed;
mod dialects;
mod failures;
mod files;
mod flow;
mod generated;
mod groups;
mod harness;
mod hosts;
mod loading;
mod old_ansible;
mod old_playbooks;
mod oracle;
mod order;
mod plays;
mod plugins;
mod python;
mod python_modules;
mod remote;
mod results;
mod roles;
mod scopes;
mod tasks;
mod variables;
mod warnings;
