use super::Launch;
use super::offer::Offer;
use super::random::Random;
use crate::model::{AppDefinition, AppPort, HostPort, SecretSource, Volume, port_resources};
use mesoform_mesos::Operation;
use std::collections::BTreeSet;

/// No more tasks are added to an offer once they total this many bytes. The master sends them to the agent in one
/// message, which is limited to [`mesoform_mesos::recordio::MAX_RECORD`] bytes.
const MAX_TASKS_SIZE: usize = 8 << 20;

/// An offer, and the instances that are planned on it.
#[derive(Debug)]
pub struct OfferPlan {
    pub offer: Offer,
    pub operations: Vec<Operation>,
    pub launches: Vec<Launch>,
    /// The total size of the tasks in `launches`, as estimated by [`max_task_size`].
    tasks_size: usize,
}

impl OfferPlan {
    pub fn new(offer: Offer) -> Self {
        Self { offer, operations: Vec::new(), launches: Vec::new(), tasks_size: 0 }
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
        self.reserve_preferring(app, &[], random)
    }

    /// Like [`Self::reserve`], but takes the host ports in `preferred` if they are free.
    pub fn reserve_preferring(
        &mut self,
        app: &AppDefinition,
        preferred: &[u16],
        random: &mut Random,
    ) -> Option<Vec<u16>> {
        if !self.fits(app) {
            return None;
        }
        self.offer.resources.subtract(&app.total_resources(&Vec::from_iter(fixed_ports(app))));
        let host_ports = app.ports().filter(|port| port.host != HostPort::None).enumerate();
        let take = |(index, port): (usize, AppPort<'_>)| match port.host {
            HostPort::Fixed(port) => Some(port),
            _ => self.take_port(preferred.get(index).copied(), random),
        };
        host_ports.map(take).collect()
    }

    /// Takes the `preferred` port, or else a free one at random, so that a new task rarely reuses
    /// the port of another task and gets requests from that task's clients.
    fn take_port(&mut self, preferred: Option<u16>, random: &mut Random) -> Option<u16> {
        let free = self.offer.ports();
        let port = match preferred.filter(|port| free.contains_value((*port).into())) {
            Some(port) => port,
            None => free.values().nth(random.below(free.len() as usize))?.try_into().ok()?,
        };
        self.offer.resources.subtract(&port_resources([port]));
        Some(port)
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
