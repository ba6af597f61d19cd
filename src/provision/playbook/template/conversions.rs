//! Keeps large variables in the form that templates use, for all items of a loop. Converting `users` anew for each item
//! that reads `users[item]` would take quadratic time.

use super::scope::has_template;
use super::values::from_json;
use minijinja::Value;
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// A list or mapping in a form that does not depend on a scope.
#[derive(Debug, Clone)]
pub enum Converted {
    Constant(Value),
    WithTemplates(Arc<Container>),
}

/// A list or mapping with templates in it.
#[derive(Debug)]
pub struct Container {
    pub json: Json,
    pub items: Conversions,
}

impl Converted {
    /// `is_template`: whether the strings in `json` are rendered.
    pub fn new(json: &Json, is_template: bool) -> Self {
        match is_template && has_template(json) {
            true => Self::WithTemplates(Arc::new(Container {
                json: json.clone(),
                items: Conversions::default(),
            })),
            false => Self::Constant(from_json(json)),
        }
    }
}

/// Converted values by the address of their JSON. The owner of this cache must keep that JSON alive.
#[derive(Debug, Default)]
pub struct Conversions(Mutex<HashMap<(usize, bool), Converted>>);

impl Conversions {
    pub fn get(&self, json: &Json, is_template: bool) -> Converted {
        let mut values = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (std::ptr::from_ref(json).addr(), is_template);
        values.entry(key).or_insert_with(|| Converted::new(json, is_template)).clone()
    }
}
