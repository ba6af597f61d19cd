//! The leader's side of the feed: the table and its latest changes. Does no IO.

use crate::changes::Changes;
use crate::protocol::Update;
use crate::{Position, Table};
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

/// Followers that are further behind get a snapshot.
const MAX_STEPS: usize = 256;
/// Limits the apps, instances and hosts in all steps together.
const MAX_CHANGES: usize = 10_000;

/// A table, and the steps that led to it. Cheap to clone.
#[derive(Debug, Clone)]
pub struct History {
    table: Arc<Table>,
    /// The last step leads to `table`.
    steps: VecDeque<Arc<Changes>>,
    is_learning: bool,
    /// After an election, all followers ask for the same snapshot.
    snapshot: Arc<OnceLock<Bytes>>,
}

impl History {
    /// Starts a new epoch with `table`. Until [`Self::finish_learning`], followers keep the hosts
    /// and results of health checks that the table lacks.
    pub fn new(table: Table) -> Self {
        let position = Position { epoch: rand::random::<u64>().max(1), number: 1 };
        let table = Arc::new(Table { position, ..table });
        Self { table, steps: VecDeque::new(), is_learning: true, snapshot: Arc::default() }
    }

    pub fn table(&self) -> &Arc<Table> {
        &self.table
    }

    /// Makes `table` the next version. Returns false if it does not differ from the current one.
    pub fn publish(&mut self, table: Table) -> bool {
        let changes = Changes::between(&self.table, &table);
        if changes.count() == 0 {
            return false;
        }
        self.steps.push_back(Arc::new(changes));
        let mut total: usize = self.steps.iter().map(|step| step.count()).sum();
        while self.steps.len() > MAX_STEPS || total > MAX_CHANGES {
            total -= self.steps.pop_front().map_or(0, |step| step.count());
        }
        self.advance_to(table);
        true
    }

    /// Sends a snapshot to all followers, which replaces what they kept from earlier leaders.
    pub fn finish_learning(&mut self) {
        self.is_learning = false;
        self.steps.clear();
        self.advance_to(Table::clone(&self.table));
    }

    fn advance_to(&mut self, table: Table) {
        let position = Position { number: self.table.position.number + 1, ..self.table.position };
        self.table = Arc::new(Table { position, ..table });
        self.snapshot = Arc::default();
    }

    /// The JSON that brings a follower from `position` to the current table.
    pub fn update_from(&self, position: Position) -> Bytes {
        match self.steps_after(position) {
            Some(steps) => self.encode(Some(position), steps),
            None => {
                let encode = || self.encode(None, vec![Arc::new(Changes::snapshot(&self.table))]);
                self.snapshot.get_or_init(encode).clone()
            }
        }
    }

    fn steps_after(&self, position: Position) -> Option<Vec<Arc<Changes>>> {
        let current = self.table.position;
        let missing = usize::try_from(current.number.checked_sub(position.number)?).ok()?;
        let first = self.steps.len().checked_sub(missing)?;
        (position.epoch == current.epoch).then(|| self.steps.range(first..).cloned().collect())
    }

    fn encode(&self, from: Option<Position>, steps: Vec<Arc<Changes>>) -> Bytes {
        let update = Update { from, to: self.table.position, steps, is_learning: self.is_learning };
        // All keys are strings, so this cannot fail.
        serde_json::to_vec(&update).unwrap_or_default().into()
    }
}
