use super::Builder;
use super::keywords::{self, items_of, tags_of};
use crate::model::{Context, set_keyword};
use crate::yaml::{Entry, Node};
use crate::{Block, Step};
use std::sync::Arc;

impl Builder<'_, '_> {
    /// Reads a list of tasks and blocks.
    pub(super) fn read_steps(&mut self, node: Option<&Node>, context: &Context) -> Vec<Step> {
        let Some(node) = node.filter(|node| !node.is_null()) else { return Vec::new() };
        let Some(items) = node.items() else {
            self.loader.report_wrong_type(node, "a list of tasks", "a list");
            return Vec::new();
        };
        items.iter().flat_map(|item| self.read_step(item, context)).collect()
    }

    fn read_step(&mut self, node: &Node, context: &Context) -> Vec<Step> {
        let Some(entries) = node.entries() else {
            if !node.is_null() {
                self.loader.report_wrong_type(node, "a task", "a mapping");
            }
            return Vec::new();
        };
        match node.get("block") {
            Some(body) => vec![self.read_block(entries, node, body, context)],
            None => self.read_task(node, entries, context),
        }
    }

    fn read_block(
        &mut self,
        entries: &[Entry],
        node: &Node,
        body: &Node,
        context: &Context,
    ) -> Step {
        self.loader.check_keywords(entries, &[keywords::BLOCK], "block");
        let context = self.inner_context(entries, node, context);
        let is_rescued = context.is_rescued || node.get("rescue").is_some();
        let block = Block {
            body: self.read_steps(Some(body), &Context { is_rescued, ..context.clone() }),
            rescue: self.read_steps(node.get("rescue"), &context),
            always: self.read_steps(node.get("always"), &context),
        };
        Step::Block(self.add_block(block))
    }

    pub(super) fn add_block(&mut self, block: Block) -> usize {
        self.program.blocks.push(Arc::new(block));
        self.program.blocks.len() - 1
    }

    /// The context for the tasks of a block, role or included file: `context` plus the keywords,
    /// such as `when` and `tags`, of the YAML mapping `node` that declares or includes them.
    pub(super) fn inner_context(
        &mut self,
        entries: &[Entry],
        node: &Node,
        context: &Context,
    ) -> Context {
        let value = |key: &str| node.get(key).map(Node::value);
        let mut inner = context.clone();
        inner.when.extend(items_of(value("when")));
        inner.tags.extend(tags_of(value("tags")));
        inner.environment.extend(items_of(value("environment")));
        for (key, all) in
            [("vars", &mut inner.vars), ("module_defaults", &mut inner.module_defaults)]
        {
            let map = self.loader.mapping(node, key);
            all.extend((!map.is_empty()).then(|| Arc::new(map)));
        }
        self.render_tags_of(&mut inner);
        for (key, value) in self.loader.settings(entries) {
            set_keyword(&mut inner.settings, key, value);
        }
        let notify = items_of(value("notify"));
        if !notify.is_empty() {
            inner.notify = notify;
        }
        inner
    }
}
