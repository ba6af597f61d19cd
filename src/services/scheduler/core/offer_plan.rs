use super::Launch;
use super::offer::{Offer, milli};
use super::random::Random;
use crate::model::{AppDefinition, AppPort, HostPort, SecretSource, Volume};
use std::collections::BTreeSet;

/// No more tasks are added to an offer once they total this many bytes. The master sends them to the agent in one
/// message, which is limited to [`mesoform_mesos::recordio::MAX_RECORD`] bytes.
const MAX_TASKS_SIZE: usize = 8 << 20;

/// An offer, and the instances that are planned on it.
#[derive(Debug)]
pub struct OfferPlan {
    pub offer: Offer,
    pub launches: Vec<Launch>,
    /// The total size of the tasks in `launches`, as estimated by [`max_task_size`].
    tasks_size: usize,
}

impl OfferPlan {
    pub fn new(offer: Offer) -> Self {
        Self { offer, launches: Vec::new(), tasks_size: 0 }
    }

    pub fn add(&mut self, launch: Launch, task_size: usize) {
        self.launches.push(launch);
        self.tasks_size = self.tasks_size.saturating_add(task_size);
    }

    /// Whether further instances must wait for the next offer, even if the resources suffice.
    pub fn is_full(&self) -> bool {
        self.tasks_size >= MAX_TASKS_SIZE
    }

    /// Whether another instance of `app` fits.
    pub fn fits(&self, app: &AppDefinition) -> bool {
        self.shortage(app).is_none()
    }

    /// Reserves the resources of an instance of `app`, and returns its host ports in order. Returns
    /// `None` if the instance does not fit.
    pub fn reserve(&mut self, app: &AppDefinition, random: &mut Random) -> Option<Vec<u16>> {
        if !self.fits(app) {
            return None;
        }
        self.offer.cpus -= milli(app.cpus);
        self.offer.mem -= milli(app.mem);
        self.offer.disk -= milli(app.disk);
        for port in fixed_ports(app) {
            self.remove_port(port);
        }
        let host_ports = app.ports().filter_map(|port| match port.host {
            HostPort::None => None,
            HostPort::Any => Some(self.take_random_port(random)),
            HostPort::Fixed(port) => Some(Some(port)),
        });
        host_ports.collect()
    }

    pub(super) fn free_ports(&self) -> usize {
        self.offer.ports.iter().map(|(first, last)| usize::from(last - first) + 1).sum()
    }

    pub(super) fn has_port(&self, port: u16) -> bool {
        self.offer.ports.iter().any(|(first, last)| (*first..=*last).contains(&port))
    }

    /// Takes a free port at random, so that a new task rarely reuses the port of an old task and
    /// gets requests from that task's clients.
    fn take_random_port(&mut self, random: &mut Random) -> Option<u16> {
        let mut index = random.below(self.free_ports());
        for (first, last) in &self.offer.ports {
            let size = usize::from(last - first) + 1;
            if index < size {
                let port = first + index as u16;
                self.remove_port(port);
                return Some(port);
            }
            index -= size;
        }
        None
    }

    fn remove_port(&mut self, port: u16) {
        let ranges = std::mem::take(&mut self.offer.ports);
        for (first, last) in ranges {
            if !(first..=last).contains(&port) {
                self.offer.ports.push((first, last));
                continue;
            }
            if first < port {
                self.offer.ports.push((first, port - 1));
            }
            if port < last {
                self.offer.ports.push((port + 1, last));
            }
        }
    }
}

/// An upper bound for the encoded size of a task of `app`, in bytes.
pub(super) fn max_task_size(app: &AppDefinition) -> usize {
    let secret_variables = app.env.values().filter(|value| value.text().is_none()).count();
    let is_secret = |volume: &&Volume| matches!(volume, Volume::Secret { .. });
    let volumes = app.container.iter().flat_map(|container| &container.volumes);
    // The credentials for the image may be a secret, too.
    let secrets = secret_variables + volumes.filter(is_secret).count() + 1;
    // A short environment variable needs three times as many bytes in a task as in the definition,
    // and secrets grow when they are encoded.
    let secrets_size =
        if app.secrets.is_empty() { 0 } else { 2 * secrets * SecretSource::MAX_BYTES };
    app.size().saturating_mul(3).saturating_add(secrets_size + 4096)
}

/// The host ports that `app` requires.
pub(super) fn fixed_ports(app: &AppDefinition) -> BTreeSet<u16> {
    let fixed = |port: AppPort<'_>| match port.host {
        HostPort::Fixed(port) => Some(port),
        HostPort::None | HostPort::Any => None,
    };
    app.ports().filter_map(fixed).collect()
}
