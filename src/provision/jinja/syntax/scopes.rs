//! Finds the variables that a scope hides before it assigns them.
//!
//! In Jinja2, `{% for a in b %}{{ port }}{% endfor %}{% set port = 1 %}` does not see the play's `port`: a name whose first
//! use in a scope is an unconditional assignment is local to that whole scope, unless an outer scope uses it.

use std::collections::BTreeSet;

#[derive(Default)]
pub struct Scopes {
    all: Vec<Scope>,
    /// An index of `all`.
    pub current: Option<usize>,
}

#[derive(Default)]
struct Scope {
    parent: Option<usize>,
    names: BTreeSet<String>,
    /// The names that the scopes within this one have used so far.
    inner_names: BTreeSet<String>,
    hidden: Vec<String>,
}

impl Scopes {
    pub fn enter(&mut self) {
        let parent = self.current.replace(self.all.len());
        self.all.push(Scope { parent, ..Scope::default() });
    }

    /// Returns the index of the scope if it may hide variables.
    pub fn leave(&mut self) -> Option<usize> {
        let index = self.current?;
        let Scope { parent, names, inner_names, hidden } = &self.all[index];
        let (used, hides) = (names | inner_names, !hidden.is_empty());
        self.current = *parent;
        if let Some(parent) = self.current {
            self.all[parent].inner_names.extend(used);
        }
        hides.then_some(index)
    }

    pub fn add(&mut self, name: &str, is_always_assigned: bool) {
        let Some(scope) = self.current.and_then(|index| self.all.get_mut(index)) else { return };
        if scope.names.insert(name.to_owned())
            && is_always_assigned
            && scope.inner_names.contains(name)
        {
            scope.hidden.push(name.to_owned());
        }
    }

    /// The hidden variables of each scope.
    pub fn hidden(&self) -> Vec<Vec<String>> {
        let of_scope = |scope: &Scope| {
            let outer = || std::iter::successors(scope.parent, |index| self.all[*index].parent);
            let is_own =
                |name: &&String| outer().all(|index| !self.all[index].names.contains(*name));
            scope.hidden.iter().filter(is_own).cloned().collect()
        };
        self.all.iter().map(of_scope).collect()
    }
}
