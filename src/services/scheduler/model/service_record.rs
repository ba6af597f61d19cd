use super::{AppId, Timestamp};
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// What outlasts the instances of an app with `MESOFORM_NAMES` or `MESOFORM_MAY_END`, and for a while the app itself.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceRecord {
    pub address: Option<Ipv4Addr>,
    /// The names that engines have given its first instances, before mesoform chose any.
    pub host_names: Vec<String>,
    /// `NAME@DIGEST`: what these instances ran. It stands for the image `NAME` in the app's definitions.
    pub image: Option<String>,
    pub ended: Option<Ended>,
    pub removed_at: Option<Timestamp>,
}

/// The instances of one configuration that have ended for good.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Ended {
    pub config: Timestamp,
    pub count: u32,
    /// One of them has failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_failed: bool,
    /// The configuration that had ended before this one, with its count. It stays ended if this one is undone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<(Timestamp, u32)>,
}

impl Ended {
    pub fn count_of(&self, config: Timestamp) -> u32 {
        let mut all = [(self.config, self.count)].into_iter().chain(self.earlier);
        all.find(|(ended, _)| *ended == config).map_or(0, |(_, count)| count)
    }
}

impl ServiceRecord {
    /// The host name of the instance with this number, from 1.
    pub fn host_name(&self, app: &AppId, number: usize) -> String {
        let inherited = self.host_names.get(number.wrapping_sub(1)).cloned();
        inherited.unwrap_or_else(|| mesoform_endpoints::names::instance_name(app.as_str(), number))
    }

    /// The name with a digest that stands for `name`.
    pub fn image_for(&self, name: &str) -> Option<&String> {
        self.image.as_ref().filter(|it| it.rsplit_once('@').is_some_and(|(tag, _)| tag == name))
    }
}
