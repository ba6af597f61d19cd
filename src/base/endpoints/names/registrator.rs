//! The Consul services of an app, as Registrator's `SERVICE_*` settings name them.

use super::label::{app_label, domain_name, label};
use super::{NamedApp, NamedPort};

/// The label or variable `SERVICE_NAME`, `SERVICE_80_NAME` and so on. Others, such as `SERVICE_TOKEN`, may be secret.
pub(super) fn is_setting(key: &str) -> bool {
    let Some(rest) = key.strip_prefix("SERVICE_") else { return false };
    let attribute = match rest.split_once('_') {
        Some((port, attribute)) if port.parse::<u16>().is_ok() => attribute,
        _ => rest,
    };
    matches!(attribute, "NAME" | "TAGS" | "IGNORE")
}

/// The name `NAME.service.consul`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    pub name: String,
    pub tags: Vec<String>,
    /// The index of the port. `None`: the app has no ports.
    pub port: Option<usize>,
}

impl NamedApp<'_> {
    /// The services that are named after the app or by its settings. The first one is the main one.
    pub fn services(&self) -> Vec<Service> {
        self.services_named(&self.service_name(None).unwrap_or_else(|| app_label(self.id)))
    }

    /// The services with Registrator's default name, that of the image. Unrelated apps can share these names.
    pub fn image_services(&self) -> Vec<Service> {
        let name = self.naming.image.as_deref().filter(|_| self.service_name(None).is_none());
        let mut services = name.map(|name| self.services_named(name)).unwrap_or_default();
        let own = self.services();
        services.retain(|service| !own.contains(service));
        services
    }

    /// The first port has the name `base`. Each port also has it with its number and its name as a suffix.
    fn services_named(&self, base: &str) -> Vec<Service> {
        if self.setting(None, "IGNORE").is_some() {
            return Vec::new();
        }
        if self.ports.is_empty() {
            return vec![Service { name: base.to_owned(), tags: self.tags(None), port: None }];
        }
        let mut plain_name = Some(base.to_owned());
        let mut services = Vec::new();
        for (index, NamedPort { name, container_port, .. }) in self.ports.iter().enumerate() {
            let number = container_port.filter(|number| *number != 0);
            if self.setting(number, "IGNORE").is_some() {
                continue;
            }
            let names: Vec<String> = match number.and_then(|n| self.service_name(Some(n))) {
                Some(name) => vec![name],
                None => {
                    let suffixes = [number.map(|number| number.to_string()), name.map(label)];
                    let suffixed = suffixes.into_iter().flatten().map(|s| format!("{base}-{s}"));
                    plain_name.take().into_iter().chain(suffixed).collect()
                }
            };
            let service = |name| Service { name, tags: self.tags(number), port: Some(index) };
            services.extend(names.into_iter().map(service));
        }
        services
    }

    fn service_name(&self, port: Option<u16>) -> Option<String> {
        let text = self.setting(port, "NAME")?;
        let name = domain_name(text).filter(|name| !name.contains('.'));
        Some(name.unwrap_or_else(|| label(text))).filter(|name| !name.is_empty())
    }

    fn tags(&self, port: Option<u16>) -> Vec<String> {
        let list = self.setting(port, "TAGS").or_else(|| self.setting(None, "TAGS"));
        list.unwrap_or_default().split(',').filter_map(domain_name).collect()
    }

    /// The setting for one container port, or with `None` the one for the whole app.
    fn setting(&self, port: Option<u16>, attribute: &str) -> Option<&str> {
        let key = match port {
            Some(port) => format!("SERVICE_{port}_{attribute}"),
            None => format!("SERVICE_{attribute}"),
        };
        let value = self.labels.get(&key).or_else(|| self.naming.registrator.get(&key))?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }
}
