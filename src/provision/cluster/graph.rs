//! Dependencies between units, which determine the order of starts on one host and across hosts.

use std::collections::BTreeMap;
use thiserror::Error;

use crate::Service;

/// A unit and its dependencies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitDependencies {
    pub name: String,
    /// Units that must be ready before this one starts.
    pub needs: Vec<String>,
}

/// Services that must be ready before `service` starts.
pub(crate) fn needs(service: Service) -> Vec<Service> {
    match service {
        Service::Quorum => vec![],
        Service::Master => vec![Service::Quorum],
        Service::Scheduler => vec![Service::Quorum, Service::Master],
        Service::Agent | Service::Overlay => vec![Service::Master],
        Service::Dns | Service::Balancer => vec![Service::Scheduler],
    }
}

/// Whether `service` depends on `other`, directly or indirectly.
pub(crate) fn depends_on(service: Service, other: Service) -> bool {
    needs(service).into_iter().any(|need| need == other || depends_on(need, other))
}

/// Dependencies of mesoform's services.
pub fn service_dependencies() -> Vec<UnitDependencies> {
    let name_of = |service: Service| service.name().to_owned();
    let dependencies = |service| UnitDependencies {
        name: name_of(service),
        needs: needs(service).into_iter().map(name_of).collect(),
    };
    Service::ALL.map(dependencies).to_vec()
}

/// The dependencies are not valid.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum GraphError {
    #[error("the units form a dependency cycle: {}; remove one of these dependencies", .0.join(" -> "))]
    Cycle(Vec<String>),
    #[error(
        "the unit {unit:?} needs {need:?}, which is not a unit; declare it or remove the \
        dependency"
    )]
    Unknown { unit: String, need: String },
}

/// Sorts units topologically into waves: groups of units that can start at the same time. Each wave
/// depends only on earlier waves, and keeps the order of `units`.
///
/// # Errors
/// A dependency that does not exist, or a cycle.
pub fn start_order(units: &[UnitDependencies]) -> Result<Vec<Vec<String>>, GraphError> {
    let by_name: BTreeMap<_, _> = units.iter().map(|u| (u.name.as_str(), u)).collect();
    for unit in units {
        if let Some(need) = unit.needs.iter().find(|n| !by_name.contains_key(n.as_str())) {
            return Err(GraphError::Unknown { unit: unit.name.clone(), need: need.clone() });
        }
    }
    let mut waves: Vec<Vec<String>> = Vec::new();
    let mut waiting: Vec<&UnitDependencies> = units.iter().collect();
    while !waiting.is_empty() {
        let started = |name: &String| waves.iter().flatten().any(|s| s == name);
        let (ready, rest): (Vec<_>, Vec<_>) =
            waiting.into_iter().partition(|u| u.needs.iter().all(started));
        if ready.is_empty() {
            return Err(GraphError::Cycle(find_cycle(&rest)));
        }
        waves.push(ready.into_iter().map(|u| u.name.clone()).collect());
        waiting = rest;
    }
    Ok(waves)
}

/// Finds a cycle among units that cannot start because of their dependencies.
fn find_cycle(remaining: &[&UnitDependencies]) -> Vec<String> {
    let mut path: Vec<String> = Vec::new();
    let mut current = remaining.first().copied();
    while let Some(unit) = current {
        if let Some(start) = path.iter().position(|name| *name == unit.name) {
            path.push(unit.name.clone());
            return path.split_off(start);
        }
        path.push(unit.name.clone());
        current = remaining.iter().find(|other| unit.needs.contains(&other.name)).copied();
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unit(name: &str, needs: &[&str]) -> UnitDependencies {
        UnitDependencies {
            name: name.into(),
            needs: needs.iter().map(|n| (*n).to_owned()).collect(),
        }
    }

    #[test]
    fn services_start_after_dependencies() {
        let waves = start_order(&service_dependencies()).unwrap();
        let waves: Vec<String> = waves.iter().map(|wave| wave.join(" ")).collect();
        assert_eq!(waves, ["quorum", "master", "scheduler agent overlay", "dns balancer"]);
    }

    #[test]
    fn dependency_cycle_is_reported() {
        let units = [unit("a", &["b"]), unit("b", &["c"]), unit("c", &["b"]), unit("d", &[])];
        let error = start_order(&units).unwrap_err();
        assert_eq!(error, GraphError::Cycle(vec!["b".into(), "c".into(), "b".into()]));
    }

    #[test]
    fn unknown_dependency_is_reported() {
        let error = start_order(&[unit("a", &["z"])]).unwrap_err();
        assert_eq!(error, GraphError::Unknown { unit: "a".into(), need: "z".into() });
    }
}
