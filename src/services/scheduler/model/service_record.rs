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
