//! Unlisted hosts: hosts that join without being in the inventory. Several such hosts share one
//! token, and each has its own name and address. New masters wait until all masters with the same
//! token have joined, since each master needs the addresses of all others before it starts.

use super::{JoinRefusal, TokenUse, UsedTokens, VerifiedJoin};
use crate::Role;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;

/// The part of a [`TokenUse`] that only unlisted hosts have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UnlistedHost {
    /// When the token was created, as a Unix timestamp. `made` is the stored name.
    #[serde(rename = "made", default)]
    pub issued_at: i64,
    pub address: IpAddr,
    /// For a master, the number of masters in its group. `masters` is the stored name.
    #[serde(rename = "masters", default, skip_serializing_if = "Option::is_none")]
    pub group_size: Option<u32>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_agent: bool,
    /// Whether the host was added to the inventory after it had joined.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub listed: bool,
}

/// A host that has joined and is to be added to the inventory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinedHost {
    pub host: String,
    pub address: IpAddr,
    pub is_master: bool,
    pub is_agent: bool,
}

/// The new masters that join with the same token and wait for each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MasterGroup {
    /// The masters that have joined, in join order.
    pub hosts: Vec<String>,
    /// The size of the complete group.
    pub size: u32,
}

impl fmt::Display for MasterGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (joined, size, names) = (self.hosts.len(), self.size, self.hosts.join(", "));
        write!(f, "{joined} of {size} masters have joined ({names})")
    }
}

impl MasterGroup {
    pub fn is_complete(&self) -> bool {
        u32::try_from(self.hosts.len()).is_ok_and(|hosts| hosts >= self.size)
    }
}

impl UnlistedHost {
    pub(super) fn new(join: &VerifiedJoin, address: IpAddr) -> Self {
        let claims = &join.claims;
        Self {
            issued_at: claims.issued_at,
            address,
            group_size: claims.unlisted_hosts.filter(|_| join.is_master()),
            is_agent: claims.roles.contains(&Role::Agent),
            listed: false,
        }
    }
}

impl UsedTokens {
    /// Whether a host has already joined with the public keys of `join`.
    pub fn contains_keys(&self, join: &VerifiedJoin) -> bool {
        self.uses.values().any(|entry| entry.keys == join.keys)
    }

    /// The masters that wait for each other, if the joining host is one of them.
    pub fn master_group(&self, join: &VerifiedJoin) -> Option<MasterGroup> {
        let size = join.claims.unlisted_hosts.filter(|_| join.is_master())?;
        Some(self.group_of_token(&join.claims.id, size))
    }

    fn group_of_token(&self, token: &str, size: u32) -> MasterGroup {
        let joined = self.unlisted_hosts().filter(|(entry, _)| entry.token == token);
        MasterGroup { hosts: joined.map(|(entry, _)| entry.host.clone()).collect(), size }
    }

    /// The hosts that are to be added to the inventory, in the order in which they joined. Masters are returned when
    /// their group is complete.
    pub fn joined_hosts(&self) -> Vec<JoinedHost> {
        let has_joined = |entry: &TokenUse, host: &UnlistedHost| match host.group_size {
            Some(size) => self.group_of_token(&entry.token, size).is_complete(),
            None => true,
        };
        let new =
            self.unlisted_hosts().filter(|(entry, host)| !host.listed && has_joined(entry, host));
        new.map(|(entry, host)| JoinedHost {
            host: entry.host.clone(),
            address: host.address,
            is_master: host.group_size.is_some(),
            is_agent: host.is_agent,
        })
        .collect()
    }

    /// Records that these hosts were added to the inventory. [`Self::joined_hosts`] does not return them again, even
    /// if the operator removes them from the inventory.
    pub fn mark_listed(&mut self, joined_hosts: &[JoinedHost]) {
        for entry in self.uses.values_mut() {
            let is_joined = joined_hosts.iter().any(|joined| joined.host == entry.host);
            if let Some(host) = entry.unlisted_host.as_mut().filter(|_| is_joined) {
                host.listed = true;
            }
        }
    }

    /// Removes an unlisted host, so that another host can join with its name. Returns false if no
    /// unlisted host has this name.
    pub fn forget(&mut self, host: &str) -> bool {
        let before = self.uses.len();
        let is_host = |entry: &TokenUse| {
            entry.unlisted_host.is_some() && entry.host.eq_ignore_ascii_case(host)
        };
        self.uses.retain(|_, entry| !is_host(entry));
        self.uses.len() < before
    }

    /// If `new_use` is that of an unlisted master, removes the masters of incomplete groups with
    /// older tokens, since a cluster can have only one group.
    ///
    /// # Errors
    /// There is an incomplete group with a newer token than that of `new_use`.
    pub(super) fn remove_older_master_groups(
        &mut self,
        new_use: &TokenUse,
    ) -> Result<(), JoinRefusal> {
        let new_master = new_use.unlisted_host.as_ref().filter(|host| host.group_size.is_some());
        let Some(issued_at) = new_master.map(|host| host.issued_at) else { return Ok(()) };
        let joined_hosts = self.joined_hosts();
        let is_waiting = |entry: &TokenUse, host: &UnlistedHost| {
            let has_joined =
                host.listed || joined_hosts.iter().any(|joined| joined.host == entry.host);
            host.group_size.is_some() && entry.token != new_use.token && !has_joined
        };
        let is_newer = |entry: &TokenUse, host: &UnlistedHost| {
            (host.issued_at, entry.token.as_str()) > (issued_at, new_use.token.as_str())
        };
        if self
            .unlisted_hosts()
            .any(|(entry, host)| is_waiting(entry, host) && is_newer(entry, host))
        {
            return Err(JoinRefusal::Superseded);
        }
        self.uses.retain(|_, entry| {
            entry.unlisted_host.as_ref().is_none_or(|host| !is_waiting(entry, host))
        });
        Ok(())
    }

    /// All unlisted hosts, in the order in which they joined.
    pub(super) fn unlisted_hosts(&self) -> impl Iterator<Item = (&TokenUse, &UnlistedHost)> {
        let mut all: Vec<_> = self
            .uses
            .values()
            .filter_map(|entry| Some((entry, entry.unlisted_host.as_ref()?)))
            .collect();
        all.sort_by_key(|(entry, _)| (entry.at, &entry.host));
        all.into_iter()
    }
}

#[cfg(test)]
mod tests;
