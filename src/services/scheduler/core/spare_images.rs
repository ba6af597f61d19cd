//! Which agents should hold which images of registries in advance, so that a failover needs no registry. A registry may
//! delete the manifest of a tag that has moved, and a login expires.

use super::constraints::PlacementRules;
use super::{Offer, State};
use crate::model::AppDefinition;
use mesoform_oci::image_digest;
use std::collections::BTreeSet;

impl State {
    /// The images of the apps that could move to `agent`. Without safeguards, only those that a digest names.
    pub fn spare_images_for(&self, agent: &Offer) -> BTreeSet<&String> {
        // A release has the registry to itself, and its image may be rejected.
        let could_move = |app: &&AppDefinition| {
            self.wanted_instances(app) > 0
                && !app.is_resident()
                && app.volumes_of().is_empty()
                && self.locks(&app.id).next().is_none()
                && self.has_worked(app)
                && PlacementRules::of(app).allow(agent, &Default::default())
        };
        let is_usable = agent.runs_images() && !self.drained.contains_key(agent.host.as_str());
        let apps = self.apps.values().map(|app| &**app).filter(|app| is_usable && could_move(app));
        let images = apps.flat_map(AppDefinition::images).filter(|it| image_digest(it).is_none());
        images.filter(|image| self.safeguards || image.contains('@')).collect()
    }
}
