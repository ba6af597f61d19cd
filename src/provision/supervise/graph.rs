use crate::{SuperviseError, Unit};
use std::collections::HashMap;

/// Dependencies by index, without cycles.
#[derive(Clone, Debug)]
pub(crate) struct Graph {
    pub needs: Vec<Vec<usize>>,
}

impl Graph {
    /// # Errors
    /// Invalid or duplicate names, unknown dependencies, or a cycle.
    pub fn of(units: &[Unit]) -> Result<Self, SuperviseError> {
        let mut positions = HashMap::new();
        for (position, unit) in units.iter().enumerate() {
            check_unit(unit)?;
            if positions.insert(unit.name.as_str(), position).is_some() {
                return Err(SuperviseError::DuplicateName { name: unit.name.clone() });
            }
        }
        let find = |unit: &Unit, need: &String| {
            positions.get(need.as_str()).copied().ok_or_else(|| SuperviseError::UnknownDependency {
                unit: unit.name.clone(),
                need: need.clone(),
            })
        };
        let needs = |unit: &Unit| unit.needs.iter().map(|need| find(unit, need)).collect();
        let needs = units.iter().map(needs).collect::<Result<Vec<Vec<usize>>, _>>()?;
        match find_cycle(&needs) {
            None => Ok(Self { needs }),
            Some(path) => {
                let path = path.into_iter().map(|index| units[index].name.clone()).collect();
                Err(SuperviseError::Cycle { path })
            }
        }
    }
}

fn check_unit(unit: &Unit) -> Result<(), SuperviseError> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let name = unit.name.as_str();
    if name.is_empty() || name.starts_with('.') || !name.chars().all(allowed) {
        return Err(SuperviseError::Name { name: name.to_owned() });
    }
    if unit.command.is_empty() {
        return Err(SuperviseError::NoCommand { name: name.to_owned() });
    }
    Ok(())
}

/// Finds a dependency cycle by depth-first search.
fn find_cycle(needs: &[Vec<usize>]) -> Option<Vec<usize>> {
    // Units from which no cycle can be reached.
    let mut is_acyclic = vec![false; needs.len()];
    for start in 0..needs.len() {
        // The units from `start` to the current one, each with the number of its visited dependencies.
        let mut path = vec![(start, 0)];
        while let Some((unit, visited)) = path.last_mut() {
            let need = if is_acyclic[*unit] { None } else { needs[*unit].get(*visited) };
            let Some(need) = need else {
                is_acyclic[*unit] = true;
                path.pop();
                continue;
            };
            *visited += 1;
            if let Some(begin) = path.iter().position(|(unit, _)| unit == need) {
                let cycle = path[begin..].iter().map(|(unit, _)| *unit);
                return Some(cycle.chain([*need]).collect());
            }
            path.push((*need, 0));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::Graph;
    use crate::Unit;

    fn error(units: &[(&str, &[&str])]) -> String {
        let unit = |(name, needs): &(&str, &[&str])| {
            let mut unit = Unit::new(*name, vec!["true".into()], "/dev/null");
            unit.needs = needs.iter().map(|need| (*need).to_owned()).collect();
            unit
        };
        let units: Vec<Unit> = units.iter().map(unit).collect();
        Graph::of(&units).map_or_else(|e| e.to_string(), |_| "fine".to_owned())
    }

    #[test]
    fn unit_cycle_is_reported() {
        let diamond: &[(&str, &[&str])] =
            &[("a", &["b", "c"]), ("b", &["d"]), ("c", &["d"]), ("d", &[])];
        assert_eq!(error(diamond), "fine");
        let cycle: &[(&str, &[&str])] =
            &[("x", &["a"]), ("a", &["b"]), ("b", &["c"]), ("c", &["a"])];
        assert!(error(cycle).starts_with("the units form a dependency cycle: a > b > c > a;"));
        assert!(error(&[("a", &["a"])]).contains("a > a"));
    }

    #[test]
    fn unknown_dependencies_and_duplicate_or_invalid_names_are_reported() {
        assert!(error(&[("a", &["missing"])]).contains("needs 'missing'"));
        assert!(error(&[("a", &[]), ("a", &[])]).contains("two units have the name 'a'"));
        assert!(error(&[("../a", &[])]).contains("is not a valid unit name"));
    }
}
