use super::records::Entry;
use super::{Index, app, cluster};
use mesoform_endpoints::Table;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, PoisonError, RwLock};

/// Keeps an [`Index`] up to date with the table.
pub struct Indexer {
    container_zone: String,
    own_address: IpAddr,
    table: Option<Arc<Table>>,
    /// The entries in the index, by app. Those of the cluster have the key `None`.
    entries: HashMap<Option<Arc<str>>, Vec<Entry>>,
}

impl Indexer {
    pub fn new(container_zone: &str, own_address: IpAddr) -> Self {
        let container_zone = container_zone.to_owned();
        Self { container_zone, own_address, table: None, entries: HashMap::new() }
    }

    /// Applies the differences from the previous table. Computes the records before it locks the index.
    pub fn update(&mut self, index: &RwLock<Index>, table: Arc<Table>) {
        let previous = self.table.replace(table.clone());
        let previous = previous.as_deref();
        let mut added = Vec::new();
        for (id, entry) in &table.apps {
            if previous.and_then(|previous| previous.apps.get(id)) != Some(entry) {
                added.push((Some(id.clone()), app::entries(entry, &self.container_zone)));
            }
        }
        if previous.is_none_or(|old| old.hosts != table.hosts || old.leaders != table.leaders) {
            added.push((None, cluster::entries(&table, self.own_address, &self.container_zone)));
        }
        let deleted = previous.into_iter().flat_map(|previous| previous.apps.keys());
        let deleted = deleted.filter(|id| !table.apps.contains_key(*id)).map(|id| Some(id.clone()));
        let outdated = deleted.chain(added.iter().map(|(key, _)| key.clone()));
        let removed: Vec<Vec<Entry>> =
            outdated.filter_map(|key| self.entries.remove(&key)).collect();
        let mut index = index.write().unwrap_or_else(PoisonError::into_inner);
        index.change(removed.iter().flatten(), added.iter().flat_map(|(_, entries)| entries));
        drop(index);
        self.entries.extend(added);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_endpoints::names::Naming;
    use mesoform_endpoints::{App, AppEntry, Health, Instance, InstancePort, Port};
    use proptest::prelude::*;

    /// Few ids and settings, so that apps share names, and one name is the parent of another.
    fn any_app() -> impl Strategy<Value = AppEntry> {
        let instances = prop::collection::vec((1..4_u8, any::<bool>()), 0..3);
        ("(/[ab]){1,2}", "[ab]?", "[ab]?", instances).prop_map(|(id, name, tag, instances)| {
            let env = [("SERVICE_NAME", name.as_str()), ("SERVICE_TAGS", tag.as_str())];
            let naming = Naming::new(Some("a"), [("hostname", tag.as_str())], env);
            let instance = |(host, is_draining)| Instance {
                task_id: format!("{id}.{host}").into(),
                agent_id: format!("S{host}"),
                host: format!("h{host}"),
                index: None,
                is_canary: false,
                names: Vec::new(),
                address: [10, 0, 0, host].into(),
                container_address: None,
                is_on_overlay: false,
                ports: vec![InstancePort { host: Some(31000), container: None }],
                health: Health::Healthy,
                is_draining,
            };
            let ports = vec![Port::default()];
            let app = App { id: id.as_str().into(), ports, naming, ..App::default() };
            AppEntry::new(app, instances.into_iter().map(instance))
        })
    }

    fn index_after(tables: &[Vec<AppEntry>]) -> Index {
        let (mut indexer, index) = (Indexer::new("z", [127, 0, 0, 1].into()), RwLock::default());
        for apps in tables {
            indexer.update(&index, Arc::new(apps.iter().cloned().collect()));
        }
        index.into_inner().unwrap()
    }

    proptest! {
        #[test]
        fn changes_leave_the_same_index_as_the_last_table_alone(
            tables in prop::collection::vec(prop::collection::vec(any_app(), 0..5), 2..5)
        ) {
            let (changed, new) = (index_after(&tables), index_after(&tables[tables.len() - 1..]));
            prop_assert_eq!(changed.names(), new.names());
            for name in new.names() {
                prop_assert_eq!(changed.lookup(name), new.lookup(name), "{}", name);
            }
        }
    }
}
