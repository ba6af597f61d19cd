//! Compares new servers with the server types and images that the API offers. Hetzner withdraws
//! both regularly, so errors name the current choices. No IO.

use crate::{NewDevice, NotOffered};
use jiff::Timestamp;
use serde_json::Value;
use std::collections::BTreeSet;

pub(super) struct Catalog {
    pub server_types: Vec<Value>,
    /// Hetzner's own images, without the snapshots and backups of the project.
    pub images: Vec<Value>,
    pub now: Timestamp,
}

impl Catalog {
    /// Leaves the decision to the API if the catalog lacks the necessary data.
    pub fn check(&self, device: &NewDevice) -> Result<(), NotOffered> {
        let NewDevice { plan, location, image, .. } = device;
        let not_offered = |subject, variable, choices: Vec<&Value>| {
            let names = choices.into_iter().filter_map(|choice| choice["name"].as_str());
            let choices: BTreeSet<String> = names.map(str::to_owned).collect();
            match choices.is_empty() {
                true => Ok(()),
                false => {
                    Err(NotOffered { host: device.labels.host.clone(), subject, variable, choices })
                }
            }
        };

        let is_in_location = |one: &&Value| self.locations(one).any(|at| is_called(at, location));
        let server_types: Vec<&Value> = self.server_types.iter().filter(is_in_location).collect();
        if server_types.is_empty() {
            let locations = self.server_types.iter().flat_map(|one| self.locations(one)).collect();
            return not_offered(
                format!("servers in {location}"),
                "mesoform_hetzner_location",
                locations,
            );
        }
        let Some(server_type) = server_types.iter().copied().find(|one| is_called(one, plan))
        else {
            let listed = self.server_types.iter().filter(|one| is_called(one, plan));
            let mut places = listed.flat_map(|one| one["locations"].as_array()).flatten();
            let is_sold_out =
                places.any(|at| is_called(at, location) && at["deprecation"].is_null());
            let time = if is_sold_out { " at the moment" } else { "" };
            let subject = format!("the server type {plan} in {location}{time}");
            return not_offered(subject, "mesoform_hetzner_type", server_types);
        };

        let fits = |one: &&Value| one["architecture"] == server_type["architecture"];
        let mut images: Vec<&Value> = self.images.iter().filter(fits).collect();
        // An id may be that of a snapshot.
        if image.parse::<u64>().is_ok() || images.iter().any(|one| is_called(one, image)) {
            return Ok(());
        }
        images.retain(|one| one["type"] == "system");
        not_offered(format!("the image {image} for {plan}"), "mesoform_hetzner_image", images)
    }

    /// The locations in which a server type is neither withdrawn nor sold out.
    fn locations<'a>(&self, server_type: &'a Value) -> impl Iterator<Item = &'a Value> + use<'a> {
        let now = self.now;
        server_type["locations"].as_array().into_iter().flatten().filter(move |location| {
            let end = location["deprecation"]["unavailable_after"].as_str();
            let end = end.and_then(|end| end.parse::<Timestamp>().ok());
            location["available"] != false && end.is_none_or(|end| now <= end)
        })
    }
}

pub(super) fn is_called(resource: &Value, id_or_name: &str) -> bool {
    resource["name"].as_str().is_some_and(|name| name.eq_ignore_ascii_case(id_or_name))
        || id_or_name.parse::<u64>().is_ok_and(|id| resource["id"] == id)
}
