//! A host keeps its last [`Segment`], and receives only what differs in the next one. After a barrier, this is usually the
//! position, and the result that the last task has registered.

use super::{Answers, HostState, Permit, PlayContext, Segment};
use crate::Program;
use crate::model::Vars;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::sync::Arc;

/// The difference between two segments.
#[derive(Serialize, Deserialize)]
pub struct SegmentUpdate {
    host: String,
    program: Option<ProgramUpdate>,
    common: Option<Arc<PlayContext>>,
    /// Without the variables that `vars` has.
    state: HostState,
    /// In the order of [`large_vars`].
    vars: [VarsUpdate; 5],
    answers: Arc<Answers>,
    permit: Permit,
}

/// Includes append tasks, blocks and roles to a program.
#[derive(Serialize, Deserialize)]
struct ProgramUpdate {
    /// How many tasks, blocks and roles stay.
    kept: [usize; 3],
    /// The program without them.
    rest: Program,
}

#[derive(Default, Serialize, Deserialize)]
struct VarsUpdate {
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    changed: Map<String, Value>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    removed: Vec<String>,
}

impl SegmentUpdate {
    /// `old` is the last segment that the host has received.
    pub fn between(old: Option<&Segment>, mut new: Segment) -> Self {
        let program = match old {
            Some(old) if Arc::ptr_eq(&old.program, &new.program) => None,
            Some(old) => Some(ProgramUpdate::between(&old.program, &new.program)),
            None => Some(ProgramUpdate::between(&Program::default(), &new.program)),
        };
        let has_common = old.is_some_and(|old| Arc::ptr_eq(&old.common, &new.common));
        let mut old_vars =
            old.cloned().as_mut().map(large_vars).map(|vars| vars.map(std::mem::take));
        let mut old_vars = old_vars.take().into_iter().flatten();
        let vars = large_vars(&mut new).map(|vars| {
            VarsUpdate::between(&old_vars.next().unwrap_or_default(), &std::mem::take(vars))
        });
        let Segment { host, state, common, answers, permit, .. } = new;
        Self {
            host,
            program,
            common: (!has_common).then_some(common),
            state,
            vars,
            answers,
            permit,
        }
    }

    /// Returns `None` if the update needs an old segment, and there is none.
    pub fn apply(self, mut old: Option<Segment>) -> Option<Segment> {
        let Self { host, program, common, state, vars, answers, permit } = self;
        let old_program = old.as_ref().map(|old| Arc::clone(&old.program));
        let program = match program {
            Some(update) => Arc::new(update.apply(&old_program.unwrap_or_default())),
            None => old_program?,
        };
        let common = common.or_else(|| Some(Arc::clone(&old.as_ref()?.common)))?;
        let mut new =
            Segment { host, program, state, common, inventory: Vars::default(), answers, permit };
        let mut old_vars = old.as_mut().map(large_vars).into_iter().flatten().map(std::mem::take);
        for (vars, update) in large_vars(&mut new).into_iter().zip(vars) {
            *vars = update.apply(old_vars.next().unwrap_or_default());
        }
        Some(new)
    }
}

fn large_vars(segment: &mut Segment) -> [&mut Vars; 5] {
    let HostState { facts, included, set, file_vars, .. } = &mut segment.state;
    [&mut segment.inventory, facts, included, set, file_vars]
}

impl ProgramUpdate {
    fn between(old: &Program, new: &Program) -> Self {
        fn remove_kept<T>(old: &[Arc<T>], new: &mut Vec<Arc<T>>) -> usize {
            let kept = old.iter().zip(&*new).take_while(|(old, new)| Arc::ptr_eq(old, new)).count();
            new.drain(..kept);
            kept
        }
        let mut rest = new.clone();
        let kept = [
            remove_kept(&old.tasks, &mut rest.tasks),
            remove_kept(&old.blocks, &mut rest.blocks),
            remove_kept(&old.roles, &mut rest.roles),
        ];
        Self { kept, rest }
    }

    fn apply(self, old: &Program) -> Program {
        let Self { kept: [tasks, blocks, roles], rest: mut new } = self;
        new.tasks.splice(..0, old.tasks.iter().take(tasks).cloned());
        new.blocks.splice(..0, old.blocks.iter().take(blocks).cloned());
        new.roles.splice(..0, old.roles.iter().take(roles).cloned());
        new
    }
}

impl VarsUpdate {
    fn between(old: &Vars, new: &Vars) -> Self {
        if Arc::ptr_eq(old, new) {
            return Self::default();
        }
        let changed = new
            .iter()
            .filter(|(name, value)| !old.get(*name).is_some_and(|old| is_same(old, value)));
        Self {
            changed: changed.map(|(name, value)| (name.clone(), value.clone())).collect(),
            removed: old.keys().filter(|name| !new.contains_key(*name)).cloned().collect(),
        }
    }

    fn apply(self, mut vars: Vars) -> Vars {
        if !self.changed.is_empty() || !self.removed.is_empty() {
            let vars = Arc::make_mut(&mut vars);
            self.removed.iter().for_each(|name| drop(vars.shift_remove(name)));
            vars.extend(self.changed);
        }
        vars
    }
}

/// Unlike `==`, also compares the order of keys, which templates show.
fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Object(one), Value::Object(other)) => {
            one.len() == other.len()
                && one
                    .iter()
                    .zip(other)
                    .all(|(one, other)| one.0 == other.0 && is_same(one.1, other.1))
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len()
                && one.iter().zip(other).all(|(one, other)| is_same(one, other))
        }
        _ => one == other,
    }
}
