//! A history is a project and what a team does with it. Its text is one line, such as
//! `db job: release +domain crash=web; scale web 3; rollback`.

use crate::words::{Change, Defect, Feature, HostEvent, Incident, Service};
use std::collections::BTreeSet;
use std::fmt;

pub const HOST_COUNT: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    pub features: BTreeSet<Feature>,
    /// They follow the first deployment, which is good.
    pub steps: Vec<Step>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Release(Release),
    Rollback,
    Scale(Service, usize),
    Restart,
    /// Removes the project, and deploys its files again.
    Remove,
    /// Kills one container.
    Kill(Service),
    /// The hosts are numbered from 1.
    Host(HostEvent, usize),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Release {
    pub changes: BTreeSet<Change>,
    pub defect: Option<(Defect, Service)>,
    pub incident: Option<Incident>,
}

impl History {
    pub fn parse(text: &str) -> Result<Self, String> {
        let (features, steps) = text.split_once(':').ok_or("a colon must follow the features")?;
        let feature = |word| Feature::from_word(word).ok_or(format!("{word:?} is not a feature"));
        let step = |text: &str| Step::parse(text).ok_or(format!("{:?} is not a step", text.trim()));
        let history = Self {
            features: features.split_whitespace().map(feature).collect::<Result<_, _>>()?,
            steps: steps.split(';').map(step).collect::<Result<_, _>>()?,
        };
        if !history.is_valid() {
            return Err("a step names a service that the features lack".into());
        }
        Ok(history)
    }

    /// Whether the project has each service that a step names.
    pub fn is_valid(&self) -> bool {
        let present = services(&self.features);
        self.steps.iter().flat_map(Step::services).all(|service| present.contains(&service))
    }
}

/// The services of a project with these features.
pub fn services(features: &BTreeSet<Feature>) -> Vec<Service> {
    let mut services = vec![Service::Web];
    services.extend(features.contains(&Feature::Worker).then_some(Service::Worker));
    services.extend(features.contains(&Feature::Db).then_some(Service::Db));
    services
}

impl Step {
    fn parse(text: &str) -> Option<Self> {
        let words: Vec<&str> = text.split_whitespace().collect();
        Some(match words[..] {
            ["release", ..] => Self::Release(Release::parse(&words[1..])?),
            ["rollback"] => Self::Rollback,
            ["scale", service, count] => {
                Self::Scale(Service::from_word(service)?, count.parse().ok()?)
            }
            ["restart"] => Self::Restart,
            ["remove"] => Self::Remove,
            ["kill", service] => Self::Kill(Service::from_word(service)?),
            [event, host] => {
                let host = host.parse().ok().filter(|host| (1..=HOST_COUNT).contains(host))?;
                Self::Host(HostEvent::from_word(event)?, host)
            }
            _ => return None,
        })
    }

    fn services(&self) -> Vec<Service> {
        match self {
            Self::Release(release) => {
                let changed = release.changes.contains(&Change::Db).then_some(Service::Db);
                release.defect.map(|(_, service)| service).into_iter().chain(changed).collect()
            }
            Self::Scale(service, _) | Self::Kill(service) => vec![*service],
            Self::Rollback | Self::Restart | Self::Remove | Self::Host(..) => Vec::new(),
        }
    }

    /// One of [`all_kinds`]. An incident is a further kind, since it may not happen.
    pub fn kind(&self) -> String {
        match self {
            Self::Release(Release { defect: Some((defect, _)), .. }) => defect.to_string(),
            _ => self.to_string().split(' ').next().unwrap_or_default().to_owned(),
        }
    }
}

pub fn all_kinds() -> Vec<String> {
    let plain = ["release", "rollback", "scale", "restart", "remove", "kill"];
    let mut kinds = Vec::from(plain.map(str::to_owned));
    kinds.extend(Defect::ALL.iter().map(Defect::to_string));
    kinds.extend(Incident::ALL.iter().map(Incident::to_string));
    kinds.extend(HostEvent::ALL.iter().map(HostEvent::to_string));
    kinds
}

impl Release {
    fn parse(words: &[&str]) -> Option<Self> {
        let mut release = Self::default();
        for word in words {
            if let Some(change) = word.strip_prefix('+') {
                release.changes.insert(Change::from_word(change)?);
            } else if let Some((defect, service)) = word.split_once('=') {
                release.defect = Some((Defect::from_word(defect)?, Service::from_word(service)?));
            } else {
                release.incident = Some(Incident::from_word(word)?);
            }
        }
        Some(release)
    }
}

impl fmt::Display for History {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let features: Vec<String> = self.features.iter().map(Feature::to_string).collect();
        let steps: Vec<String> = self.steps.iter().map(Step::to_string).collect();
        write!(formatter, "{}: {}", features.join(" "), steps.join("; "))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Release(release) => {
                let mut words = vec!["release".to_owned()];
                words.extend(release.changes.iter().map(|change| format!("+{change}")));
                words.extend(release.defect.map(|(defect, service)| format!("{defect}={service}")));
                words.extend(release.incident.map(|incident| incident.to_string()));
                formatter.write_str(&words.join(" "))
            }
            Self::Rollback => formatter.write_str("rollback"),
            Self::Scale(service, count) => write!(formatter, "scale {service} {count}"),
            Self::Restart => formatter.write_str("restart"),
            Self::Remove => formatter.write_str("remove"),
            Self::Kill(service) => write!(formatter, "kill {service}"),
            Self::Host(event, host) => write!(formatter, "{event} {host}"),
        }
    }
}
