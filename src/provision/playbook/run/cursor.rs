//! Finds the next task of a host: blocks with `rescue` and `always`, included files, and handlers.

use crate::model::Vars;
use crate::{Dialect, Program, Role, Step};
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;

/// The position of a task in its play. Positions are ordered as the tasks run.
pub type Position = Vec<u32>;

/// A task and its position.
#[derive(Debug, Clone, PartialEq)]
pub struct TaskPosition {
    pub task: usize,
    pub position: Position,
    /// Variables of the enclosing includes, the innermost last.
    pub params: Vec<Vars>,
    pub is_handler: bool,
}

/// The current task of a host in a play.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Cursor {
    frames: Vec<Frame>,
    /// For each inclusion that has added handlers: their indices, and the variables of the enclosing includes.
    included_handlers: Vec<(Range<usize>, Vec<Vars>)>,
    /// A task has failed, and no block's `rescue` has handled the failure.
    pub is_failed: bool,
    /// The host has failed and runs its notified handlers: `force_handlers`.
    pub is_forcing_handlers: bool,
}

/// An element of the stack of blocks, handlers and included files around the current task.
#[derive(Debug, Clone, PartialEq)]
enum Frame {
    Block {
        block: usize,
        part: Part,
        index: usize,
        /// A task has failed, and the block fails when its `always` part has run.
        is_failing: bool,
        params: Option<Vars>,
    },
    /// Handlers run in the order of their definition. If one notifies an earlier handler, that runs at the next flush, or,
    /// in the legacy dialect, in another round.
    Handlers { round: u32, index: usize },
    /// Files that one task has included, one for each item of its loop.
    Included { items: Vec<IncludedFile>, index: usize },
}

/// A file or role that a task has included.
#[derive(Debug, Clone, PartialEq)]
pub struct IncludedFile {
    pub block: usize,
    /// The handlers that this inclusion has added, as indices into `Program::handlers`.
    pub handlers: Range<usize>,
    /// The variables for its tasks.
    pub vars: Vars,
    /// The item of the task's loop, or null.
    pub item: Value,
    /// Its place among the files that all hosts have included in this task, once that is known.
    pub rank: Option<usize>,
}

impl Frame {
    /// The numbers that the frame adds to the positions of its tasks.
    fn position(&self) -> Position {
        let narrow = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        match self {
            Self::Block { part, index, .. } => vec![*part as u32, narrow(*index)],
            Self::Handlers { round, index } => vec![*round, narrow(*index)],
            Self::Included { items, index } => {
                vec![narrow(items.get(*index).and_then(|file| file.rank).unwrap_or(*index))]
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Body,
    Rescue,
    Always,
}

/// How a host continues after a failed task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AfterFailure {
    /// A block around the task has a `rescue`.
    Rescued,
    /// The host fails after it has run the `always` parts of the enclosing blocks.
    Failed,
}

impl Cursor {
    pub fn new(program: &Program) -> Self {
        Self { frames: vec![block_frame(program.root, None)], ..Self::default() }
    }

    /// The current task. `None` at the end of the play. Further calls return the same task.
    pub fn current_task(
        &mut self,
        program: &Program,
        notified: &BTreeSet<usize>,
    ) -> Option<TaskPosition> {
        loop {
            // As in Ansible, tags do not apply to the files that handlers include.
            let ignores_tags = self.is_in_handlers();
            match self.frames.last_mut()? {
                Frame::Block { block: id, part, index, is_failing, .. } => {
                    let steps = program.blocks.get(*id).map(|block| match part {
                        Part::Body => &block.body,
                        Part::Rescue => &block.rescue,
                        Part::Always => &block.always,
                    });
                    match steps.and_then(|steps| steps.get(*index)) {
                        Some(Step::Task(task)) => {
                            if program
                                .tasks
                                .get(*task)
                                .is_some_and(|task| task.is_selected || ignores_tags)
                            {
                                return Some(self.position_of(*task));
                            }
                            *index += 1;
                        }
                        Some(Step::Block(inner)) => {
                            let frame = block_frame(*inner, None);
                            self.frames.push(frame);
                        }
                        None if *part != Part::Always => (*part, *index) = (Part::Always, 0),
                        None => {
                            let is_failing = *is_failing;
                            self.leave_frame();
                            if is_failing {
                                self.fail(program);
                            }
                        }
                    }
                }
                Frame::Handlers { round, index } => {
                    let next = (*index..program.handlers.len()).find(|at| notified.contains(at));
                    match next {
                        Some(at) => {
                            *index = at;
                            let task = program.handlers.get(at).copied();
                            return task.map(|task| self.position_of(task));
                        }
                        None if program.dialect == Dialect::Modern => self.leave_frame(),
                        // Limiting the rounds breaks cycles of handlers that notify each other.
                        None if notified.is_empty() || *round as usize > program.handlers.len() => {
                            self.leave_frame();
                        }
                        None => (*round, *index) = (*round + 1, 0),
                    }
                }
                Frame::Included { items, index } => match items.get(*index).cloned() {
                    Some(file) => self.frames.push(block_frame(file.block, Some(file.vars))),
                    None => self.leave_frame(),
                },
            }
        }
    }

    fn position_of(&self, task: usize) -> TaskPosition {
        let position = self.frames.iter().flat_map(Frame::position).collect();
        TaskPosition { task, position, params: self.params(), is_handler: self.handler().is_some() }
    }

    /// The variables of the includes around the current task, the innermost last.
    fn params(&self) -> Vec<Vars> {
        let mut all = Vec::new();
        for frame in &self.frames {
            match frame {
                Frame::Block { params, .. } => all.extend(params.clone()),
                // A handler sees the includes around its definition, not those around the flush.
                Frame::Handlers { index, .. } => {
                    all = self.params_of_handler(*index).unwrap_or_default().to_vec();
                }
                Frame::Included { .. } => {}
            }
        }
        all
    }

    /// The variables of the includes that have added a handler. `None` if this host has not included it.
    pub fn params_of_handler(&self, handler: usize) -> Option<&[Vars]> {
        let found = self.included_handlers.iter().find(|(added, _)| added.contains(&handler));
        found.map(|(_, params)| &params[..])
    }

    /// The number of this host's inclusions that have added handlers.
    pub fn inclusions_with_handlers(&self) -> usize {
        self.included_handlers.len()
    }

    /// The position of the block with the tasks of a role. `None` if the current task is outside this block.
    pub fn position_of_role(&self, role: &Role) -> Option<Position> {
        let at = self.frame_of_role(role)?;
        Some(self.frames[..at].iter().flat_map(Frame::position).collect())
    }

    fn frame_of_role(&self, role: &Role) -> Option<usize> {
        self.frames.iter().rposition(|frame| match frame {
            Frame::Block { block, .. } => role.block == Some(*block),
            _ => false,
        })
    }

    /// Moves to the task after the current one.
    pub fn advance(&mut self) {
        match self.frames.last_mut() {
            Some(
                Frame::Block { index, .. }
                | Frame::Handlers { index, .. }
                | Frame::Included { index, .. },
            ) => {
                *index += 1;
            }
            None => {}
        }
    }

    /// Leaves the innermost block, file or list of handlers, and moves to the step after it.
    fn leave_frame(&mut self) {
        self.frames.pop();
        self.advance();
    }

    /// The current handler. `None` if the current task is not a handler.
    pub fn handler(&self) -> Option<usize> {
        match self.frames.last() {
            Some(Frame::Handlers { index, .. }) => Some(*index),
            _ => None,
        }
    }

    /// Whether the current task is a handler, or included by one.
    pub fn is_in_handlers(&self) -> bool {
        self.frames.iter().any(|frame| matches!(frame, Frame::Handlers { .. }))
    }

    /// Schedules the notified handlers before the next task.
    pub fn flush_handlers(&mut self) {
        self.frames.push(Frame::Handlers { round: 0, index: 0 });
    }

    /// Schedules the notified handlers of a host that has failed. Returns false if an earlier call
    /// has already scheduled them.
    pub fn force_handlers(&mut self) -> bool {
        let is_first = !std::mem::replace(&mut self.is_forcing_handlers, true);
        if is_first {
            self.flush_handlers();
        }
        is_first
    }

    /// Schedules the included blocks, each with its variables, before the next task.
    pub fn include(&mut self, items: Vec<IncludedFile>) {
        for file in items.iter().filter(|file| !file.handlers.is_empty()) {
            let mut params = self.params();
            params.push(file.vars.clone());
            self.included_handlers.push((file.handlers.clone(), params));
        }
        self.frames.push(Frame::Included { items, index: 0 });
    }

    /// The number of includes around the current task.
    pub fn include_depth(&self) -> usize {
        self.frames.iter().filter(|frame| matches!(frame, Frame::Included { .. })).count()
    }

    /// If the last task has included files that have no rank yet: a position between that task and theirs.
    pub fn before_unranked_files(&self) -> Option<Position> {
        let Some(Frame::Included { items, .. }) = self.frames.last() else { return None };
        let is_unranked = items.first()?.rank.is_none();
        is_unranked.then(|| self.frames.iter().flat_map(Frame::position).collect())
    }

    /// Ranks the files that the last task has included, and runs them in this order.
    pub fn rank_included(&mut self, mut rank: impl FnMut(&IncludedFile) -> usize) {
        if let Some(Frame::Included { items, index: 0 }) = self.frames.last_mut() {
            for file in items.iter_mut().filter(|file| file.rank.is_none()) {
                file.rank = Some(rank(file));
            }
            items.sort_by_key(|file| file.rank);
        }
    }

    /// Lets a host that runs the `always` of a failed block continue after this block.
    pub fn clear_failure(&mut self) {
        for frame in &mut self.frames {
            if let Frame::Block { is_failing, .. } = frame {
                *is_failing = false;
            }
        }
    }

    /// Ends the play for this host without a failure.
    pub fn end(&mut self) {
        self.frames.clear();
    }

    /// Leaves the block with the tasks of a role. If the current task is outside this block, for
    /// example a handler, only moves to the next task.
    pub fn end_role(&mut self, role: &Role) {
        match self.frame_of_role(role) {
            Some(at) => {
                self.frames.truncate(at + 1);
                self.leave_frame();
            }
            None => self.advance(),
        }
    }

    /// Leaves the blocks that do not contain the task at `position`.
    pub fn leave_other_blocks(&mut self, position: &[u32]) {
        let (mut rest, mut kept) = (position, 0);
        for frame in &self.frames {
            let own = frame.position();
            if matches!(frame, Frame::Block { .. }) && rest.first() != own.first() {
                break;
            }
            kept += 1;
            match rest.strip_prefix(own.as_slice()) {
                Some(inner) => rest = inner,
                None => break,
            }
        }
        self.frames.truncate(kept);
    }

    /// Moves to the next task after a failure of the current one.
    pub fn fail(&mut self, program: &Program) -> AfterFailure {
        let will_be_rescued = self.rescuing_block(program).is_some();
        while let Some(frame) = self.frames.last_mut() {
            if let Frame::Block { block, part, index, is_failing, .. } = frame {
                let current = program.blocks.get(*block);
                let has = |steps: fn(&crate::Block) -> &Vec<Step>| {
                    current.is_some_and(|block| !steps(block).is_empty())
                };
                if *part == Part::Body && has(|block| &block.rescue) {
                    (*part, *index) = (Part::Rescue, 0);
                    return AfterFailure::Rescued;
                }
                if *part != Part::Always && has(|block| &block.always) {
                    (*part, *index, *is_failing) = (Part::Always, 0, true);
                    return if will_be_rescued {
                        AfterFailure::Rescued
                    } else {
                        AfterFailure::Failed
                    };
                }
            }
            self.frames.pop();
        }
        self.is_failed = true;
        AfterFailure::Failed
    }

    /// The block whose `rescue` follows if the current task fails.
    pub fn rescuing_block(&self, program: &Program) -> Option<usize> {
        let has_rescue = |block: &usize| {
            program.blocks.get(*block).is_some_and(|block| !block.rescue.is_empty())
        };
        self.open_blocks().rev().find(has_rescue)
    }

    /// Whether the current task is in the block, and neither in its `rescue` nor in its `always`.
    pub fn is_within(&self, block: usize) -> bool {
        self.open_blocks().any(|open| open == block)
    }

    /// The enclosing blocks, outermost first, except those that are running their `rescue` or `always`.
    fn open_blocks(&self) -> impl DoubleEndedIterator<Item = usize> {
        self.frames.iter().filter_map(|frame| match frame {
            Frame::Block { block, part: Part::Body, .. } => Some(*block),
            _ => None,
        })
    }
}

fn block_frame(block: usize, params: Option<Vars>) -> Frame {
    Frame::Block { block, part: Part::Body, index: 0, is_failing: false, params }
}
