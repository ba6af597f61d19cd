//! Caches the rendered values of variables.
//!
//! A cached list that contains templates refers to its scope's variables, which in turn refer to the cache.
//! `Arc` never frees such a cycle, so a scope empties all its caches when it ends.

use minijinja::Value;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// Cached values by name. A value that refers to a scope is valid only at the nesting depth stored
/// with it. Values with the depth `None` are valid at any depth.
type Values = HashMap<String, Vec<(Option<usize>, Value)>>;

/// Values of the variables of one host.
#[derive(Default)]
pub struct Cache(Mutex<Values>);

impl Cache {
    fn values(&self) -> MutexGuard<'_, Values> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn get(&self, name: &str, nesting: usize) -> Option<Value> {
        let values = self.values();
        let is_valid =
            |valid_at: Option<usize>| valid_at.is_none_or(|valid_at| valid_at == nesting);
        let found = values.get(name)?.iter().find(|(valid_at, _)| is_valid(*valid_at));
        found.map(|(_, value)| value.clone())
    }

    pub fn add(&self, name: &str, nesting: Option<usize>, value: Value) {
        self.values().entry(name.to_owned()).or_default().push((nesting, value));
    }
}

/// The caches of one scope: its own, and one for each use of `hostvars`.
#[derive(Default)]
pub struct Caches(Mutex<Vec<Weak<Cache>>>);

impl Caches {
    fn list(&self) -> MutexGuard<'_, Vec<Weak<Cache>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn create(&self) -> Arc<Cache> {
        let cache = Arc::new(Cache::default());
        let mut list = self.list();
        // Templates can use `hostvars` many times, and most of these caches are freed soon.
        if list.len() == list.capacity() {
            list.retain(|cache| cache.strong_count() > 0);
        }
        list.push(Arc::downgrade(&cache));
        cache
    }

    pub fn clear(&self) {
        let list = std::mem::take(&mut *self.list());
        for cache in list.iter().filter_map(Weak::upgrade) {
            // Drop the values after releasing the lock, since they can hold the last references to
            // other variables.
            let values = std::mem::take(&mut *cache.values());
            drop(values);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::request::{Answer, Answers, ControllerRequest};
    use crate::template::{Layer, Scope, TaskContext};
    use serde_json::{Map, json};
    use std::sync::Arc;

    /// Each loop item has its own scope, so a leak would grow with the loop.
    #[test]
    fn scopes_free_their_variables() {
        let vars = json!({
            "n": 1, "list": ["{{ n }}"], "same": "{{ list }}", "pair": "{{ [list, n] }}",
            "all": "{{ vars }}", "other": "{{ hostvars.b.same }}",
        });
        let vars = Arc::new(vars.as_object().cloned().unwrap());
        let answers = Answers::default();
        let request = ControllerRequest::HostVars { host: "b".to_owned() };
        answers.add(request, Answer::HostVars(Some(vec![(Arc::clone(&vars), true)])));
        let context = TaskContext { answers: Arc::new(answers), ..TaskContext::default() };
        let scope = Scope::new(vec![Layer::template(&vars)], context);
        let count = Arc::strong_count(&vars);
        for (code, expected) in [
            ("list", json!([1])),
            ("same", json!([1])),
            ("pair", json!([[1], 1])),
            ("all.list", json!([1])),
            ("hostvars.b.list", json!([1])),
            ("hostvars.b.pair[0]", json!([1])),
            ("other", json!([1])),
        ] {
            let item = scope.with(Map::new());
            assert_eq!(item.expression(code).unwrap(), expected, "{code}");
            drop(item);
            assert_eq!(Arc::strong_count(&vars), count, "{code} keeps its variables in memory");
        }
    }
}
