//! Converts minijinja's syntax tree. This is the only file that knows its nodes.

use super::scopes::Scopes;
use super::source::Source;
use super::tree::{Argument, Block, Expr, ForLoop, Import, Macro, Statement, Stmt, Template};
use super::{Form, TemplateOptions, literals, parse_string};
use crate::environment::Kind;
use crate::python::{Comparison, Operator};
use mesoform_value::{Error, Result, Value};
use minijinja::machinery::Span;
use minijinja::machinery::ast::{self, BinOpKind, CallArg, CompareOpKind, UnaryOpKind};
use std::mem;
use std::rc::Rc;

/// Limit for operators and filters within each other. Python's compiler has a lower one.
const MAX_DEPTH: usize = 500;

pub struct Lowering<'a> {
    source: &'a Source,
    form: Form<'a>,
    template: Template,
    depth: usize,
    keeps_backslashes: bool,
    is_lookup_term: bool,
    /// Each use of `caller`, `kwargs` and `varargs` so far.
    special: Vec<&'static str>,
    /// The body of a block that a chain of filters applies to.
    filtered: Option<Expr>,
    scopes: Scopes,
    /// Whether an `if` of the current scope contains the statement.
    is_conditional: bool,
}

impl<'a> Lowering<'a> {
    pub fn new(source: &'a Source, form: Form<'a>, options: &TemplateOptions) -> Self {
        let name = if let Form::File(name) = form { name.to_owned() } else { String::new() };
        let (body, blocks, used, hidden) = Default::default();
        let template = Template { name, options: options.clone(), body, blocks, used, hidden };
        let (depth, keeps_backslashes, is_lookup_term, special, filtered) = Default::default();
        Self {
            source,
            form,
            template,
            depth,
            keeps_backslashes,
            is_lookup_term,
            special,
            filtered,
            scopes: Scopes::default(),
            is_conditional: false,
        }
    }

    pub fn template(mut self, tree: &ast::Stmt<'_>) -> Result<Template> {
        if let ast::Stmt::Template(top) = tree {
            self.template.body = self.scope(|this| this.body(&top.children))?;
            self.template.hidden = self.scopes.hidden();
        }
        Ok(self.template)
    }

    pub fn expression(mut self, tree: &ast::Expr<'_>) -> Result<Template> {
        self.template.body = vec![Statement { line: 1, kind: Stmt::Print(self.expr(tree)?) }];
        Ok(self.template)
    }

    fn body(&mut self, body: &[ast::Stmt<'_>]) -> Result<Vec<Statement>> {
        let is_empty =
            |node: &ast::Stmt<'_>| matches!(node, ast::Stmt::EmitRaw(text) if text.raw.is_empty());
        body.iter().filter(|node| !is_empty(node)).map(|node| self.statement(node)).collect()
    }

    /// Statements with variables of their own.
    fn scope(
        &mut self,
        lower: impl FnOnce(&mut Self) -> Result<Vec<Statement>>,
    ) -> Result<Vec<Statement>> {
        self.scopes.enter();
        let outer = mem::take(&mut self.is_conditional);
        let body = lower(self)?;
        self.is_conditional = outer;
        let hide = self.scopes.leave().map(|index| Statement { line: 1, kind: Stmt::Hide(index) });
        Ok(hide.into_iter().chain(body).collect())
    }

    fn target(&mut self, node: &ast::Expr<'_>) -> Result<Expr> {
        if let ast::Expr::Var(variable) = node {
            self.scopes.add(variable.id, !self.is_conditional);
        }
        self.expr(node)
    }

    fn statement(&mut self, node: &ast::Stmt<'_>) -> Result<Statement> {
        use ast::Stmt as Node;
        let (span, kind) = match node {
            Node::Template(node) => {
                (node.span(), Stmt::Print(Expr::Capture(self.body(&node.children)?)))
            }
            Node::EmitRaw(node) => {
                let (before, _) = self.source.around(node.raw).unwrap_or_default();
                let kept = if self.template.options.ends_with_raw_line(before) { "\n" } else { "" };
                let text = self.with_newlines(&(kept.to_owned() + &self.source.original(node.raw)));
                (node.span(), Stmt::Text(text.into()))
            }
            Node::EmitExpr(node) => {
                self.keeps_backslashes = self.form == Form::String;
                let value = self.expr(&node.expr)?;
                self.keeps_backslashes = false;
                (node.span(), Stmt::Print(value))
            }
            Node::Do(node) => (node.span(), Stmt::Do(self.call(&node.call, None)?)),
            Node::Set(node) => {
                let (value, target) = (self.expr(&node.expr)?, self.target(&node.target)?);
                (node.span(), Stmt::Set { target, value })
            }
            Node::SetBlock(node) => {
                let value = self.capture(&node.body, node.filter.as_ref())?;
                (node.span(), Stmt::Set { target: self.target(&node.target)?, value })
            }
            Node::FilterBlock(node) => {
                (node.span(), Stmt::Print(self.capture(&node.body, Some(&node.filter))?))
            }
            Node::IfCond(node) => {
                let outer = mem::replace(&mut self.is_conditional, true);
                let branches = self.branches(node)?;
                self.is_conditional = outer;
                (node.span(), branches)
            }
            Node::ForLoop(node) => (node.span(), Stmt::For(Rc::new(self.for_loop(node)?))),
            Node::Break(node) => (node.span(), Stmt::Break),
            Node::Continue(node) => (node.span(), Stmt::Continue),
            Node::WithBlock(node) => {
                let values = node.assignments.iter().map(|(_, value)| self.expr(value));
                let (values, mut assignments) = (values.collect::<Result<Vec<_>>>()?, Vec::new());
                let body = self.scope(|this| {
                    for ((target, _), value) in node.assignments.iter().zip(values) {
                        assignments.push((this.expr(target)?, value));
                    }
                    this.body(&node.body)
                })?;
                (node.span(), Stmt::With { assignments, body })
            }
            Node::AutoEscape(node) => {
                let (is_on, body) = (self.expr(&node.enabled)?, self.body(&node.body)?);
                (node.span(), Stmt::Autoescape { is_on, body })
            }
            Node::Macro(node) => {
                let target = Expr::Variable(self.source.original(node.name));
                (node.span(), Stmt::Set { target, value: self.definition(node)? })
            }
            Node::CallBlock(node) => {
                let caller = self.definition(&node.macro_decl)?;
                (node.span(), Stmt::Print(self.call(&node.call, Some(caller))?))
            }
            Node::Block(node) => {
                let is_scoped = self
                    .source
                    .at(node.span())
                    .split_whitespace()
                    .nth(2)
                    .is_some_and(|word| word.starts_with("scoped"));
                let (name, outer) = (self.source.original(node.name), self.scopes.current.take());
                let body = self.scope(|this| this.body(&node.body))?;
                self.scopes.current = outer;
                let block = Rc::new(Block { name, is_scoped, is_required: node.required, body });
                self.template.blocks.push(Rc::clone(&block));
                (node.span(), Stmt::Block(block))
            }
            Node::Extends(node) => (node.span(), Stmt::Extends(self.expr(&node.name)?)),
            Node::Include(node) => {
                let file = self.import(&node.name, node.span())?;
                (node.span(), Stmt::Include { file, ignores_missing: node.ignore_missing })
            }
            Node::Import(node) => {
                let file = self.import(&node.expr, node.span())?;
                (node.span(), Stmt::Import { file, target: self.expr(&node.name)? })
            }
            Node::FromImport(node) => {
                let mut names = Vec::new();
                for (name, alias) in &node.names {
                    names.push((
                        self.source.at(name.span()).to_owned(),
                        self.expr(alias.as_ref().unwrap_or(name))?,
                    ));
                }
                (
                    node.span(),
                    Stmt::FromImport { file: self.import(&node.expr, node.span())?, names },
                )
            }
        };
        Ok(Statement { line: span.start_line, kind })
    }

    fn with_newlines(&self, text: &str) -> String {
        text.replace('\n', &self.template.options.newline)
    }

    fn capture(&mut self, body: &[ast::Stmt<'_>], filters: Option<&ast::Expr<'_>>) -> Result<Expr> {
        let text = Expr::Capture(self.scope(|this| this.body(body))?);
        let Some(filters) = filters else { return Ok(text) };
        self.filtered = Some(text);
        self.expr(filters)
    }

    fn branches(&mut self, mut node: &ast::IfCond<'_>) -> Result<Stmt> {
        let mut branches = Vec::new();
        loop {
            branches.push((self.expr(&node.expr)?, self.body(&node.true_body)?));
            match &node.false_body[..] {
                [ast::Stmt::IfCond(next)] => node = next,
                rest => return Ok(Stmt::If { branches, otherwise: self.body(rest)? }),
            }
        }
    }

    fn for_loop(&mut self, node: &ast::ForLoop<'_>) -> Result<ForLoop> {
        let (mut target, mut condition) = (Expr::Constant(Value::None), None);
        let body = self.scope(|this| {
            target = this.expr(&node.target)?;
            condition = node.filter_expr.as_ref().map(|node| this.expr(node)).transpose()?;
            this.body(&node.body)
        })?;
        Ok(ForLoop {
            target,
            items: self.expr(&node.iter)?,
            condition,
            is_recursive: node.recursive,
            body,
            otherwise: self.scope(|this| this.body(&node.else_body))?,
        })
    }

    /// The parser skips `with context` and `without context`.
    fn import(&mut self, name: &ast::Expr<'_>, tag: Span) -> Result<Import> {
        let tag = self.source.at(tag);
        let has_context = match tag.strip_suffix("context").map(str::trim_end) {
            Some(rest) if rest.ends_with("with") => true,
            Some(rest) if rest.ends_with("without") => false,
            _ => tag.starts_with("include"),
        };
        Ok(Import { name: self.expr(name)?, has_context })
    }

    fn definition(&mut self, node: &ast::Macro<'_>) -> Result<Expr> {
        let mut defaults = self.all(&node.defaults)?;
        let names = node.args.iter().rev().map(|name| self.source.at(name.span()).to_owned());
        let mut parameters: Vec<_> = names.map(|name| (name, defaults.pop())).collect();
        parameters.reverse();
        let before = self.special.len();
        let body = self.scope(|this| {
            parameters.iter().for_each(|(name, _)| this.scopes.add(name, false));
            this.body(&node.body)
        })?;
        let mut special = self.special[before..].to_vec();
        special.retain(|name| parameters.iter().all(|(parameter, _)| parameter != name));
        Ok(Expr::Macro(Rc::new(Macro {
            name: self.source.original(node.name),
            parameters,
            special,
            body,
        })))
    }

    fn all(&mut self, nodes: &[ast::Expr<'_>]) -> Result<Vec<Expr>> {
        nodes.iter().map(|node| self.expr(node)).collect()
    }

    fn pairs<'n, 's: 'n>(
        &mut self,
        nodes: impl Iterator<Item = (&'n ast::Expr<'s>, &'n ast::Expr<'s>)>,
    ) -> Result<Vec<(Expr, Expr)>> {
        nodes.map(|(a, b)| Ok((self.expr(a)?, self.expr(b)?))).collect()
    }

    fn optional(&mut self, node: Option<&ast::Expr<'_>>, default: Value) -> Result<Expr> {
        node.map_or(Ok(Expr::Constant(default)), |node| self.expr(node))
    }

    fn expr(&mut self, node: &ast::Expr<'_>) -> Result<Expr> {
        use ast::Expr as Node;
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(Error::failed(format!("an expression has more than {MAX_DEPTH} levels")));
        }
        let expr = match node {
            Node::Const(node) => self.literal(node.span()).map_err(|error| match self.form {
                Form::File(name) => {
                    Error::failed(format!("{name}, line {}: {error}", node.span().start_line))
                }
                _ => error,
            })?,
            Node::Var(node) => {
                self.scopes.add(node.id, false);
                self.special.extend(
                    ["caller", "kwargs", "varargs"].into_iter().find(|name| *name == node.id),
                );
                Expr::Variable(self.source.original(node.id))
            }
            Node::List(node) => Expr::List(self.all(&node.items)?),
            Node::Tuple(node) => Expr::Tuple(self.all(&node.items)?),
            Node::Map(node) => Expr::Dict(self.pairs(node.keys.iter().zip(&node.values))?),
            Node::GetAttr(node) => {
                Expr::Attribute(self.expr(&node.expr)?.into(), self.source.original(node.name))
            }
            Node::GetItem(node) => {
                Expr::Item([self.expr(&node.expr)?, self.expr(&node.subscript_expr)?].into())
            }
            Node::Slice(node) => {
                let value = self.expr(&node.expr)?;
                let [start, stop, step] = [&node.start, &node.stop, &node.step]
                    .map(|bound| self.optional(bound.as_ref(), Value::None));
                Expr::Slice([value, start?, stop?, step?].into())
            }
            Node::UnaryOp(node) => match (&node.op, Box::new(self.expr(&node.expr)?)) {
                (UnaryOpKind::Not, value) => Expr::Not(value),
                (_, value) if self.source.at(node.span()).starts_with('+') => {
                    Expr::Negate(Expr::Negate(value).into())
                }
                (_, value) => Expr::Negate(value),
            },
            Node::BinOp(node) => binary(node.op, [self.expr(&node.left)?, self.expr(&node.right)?]),
            Node::Compare(node) => {
                let first = self.expr(&node.expr)?.into();
                let rest =
                    node.ops.iter().map(|next| Ok((comparison(next.op), self.expr(&next.expr)?)));
                Expr::Compare(first, rest.collect::<Result<_>>()?)
            }
            Node::IfExpr(node) => {
                let (chosen, condition) =
                    (self.expr(&node.true_expr)?, self.expr(&node.test_expr)?);
                Expr::If(
                    [condition, chosen, self.optional(node.false_expr.as_ref(), Value::Empty)?]
                        .into(),
                )
            }
            Node::Filter(node) => {
                self.apply(Kind::Filter, node.name, node.expr.as_ref(), &node.args)?
            }
            Node::Test(node) => self.apply(Kind::Test, node.name, Some(&node.expr), &node.args)?,
            Node::Call(node) => self.call(node, None)?,
        };
        self.depth -= 1;
        Ok(expr)
    }

    fn literal(&self, span: Span) -> Result<Expr> {
        let source = self.source.at(span);
        if !source.starts_with(['"', '\'']) {
            return literals::scalar(source).map(Expr::Constant);
        }
        let text = literals::string(&self.with_newlines(source), self.keeps_backslashes)?;
        let embedded =
            (self.is_lookup_term && text.contains("{{")).then(|| parse_string(&text).ok());
        Ok(embedded.flatten().map_or_else(|| Expr::Constant(text.into()), Expr::Embedded))
    }

    fn apply(
        &mut self,
        kind: Kind,
        name: &str,
        value: Option<&ast::Expr<'_>>,
        args: &[CallArg<'_>],
    ) -> Result<Expr> {
        let value = match self.filtered.take_if(|_| value.is_none()) {
            Some(body) => body,
            None => self.optional(value, Value::None)?,
        };
        let is_chained = |(_, after): (&str, &str)| after.trim_start().starts_with("is ");
        if kind == Kind::Test && self.source.around(name).is_some_and(is_chained) {
            return Err(Error::failed("syntax error: put the first of two tests in parentheses"));
        }
        let name: String = self.source.original(name).split_whitespace().collect();
        match kind {
            Kind::Filter => self.template.used.filters.push(name.clone()),
            Kind::Test => self.template.used.tests.push(name.clone()),
        }
        let mut args = args.iter().map(|node| self.argument(node)).collect::<Result<Vec<_>>>()?;
        // The default of `wrapstring`, the third argument of `wordwrap`, is the template's line break.
        let newline = self.template.options.newline.as_str();
        let is_other = |(at, argument): (usize, &Argument)| match argument {
            Argument::Named(name, _) => name != "wrapstring",
            _ => at < 2,
        };
        if newline != "\n"
            && name.trim_start_matches("ansible.builtin.") == "wordwrap"
            && args.iter().enumerate().all(is_other)
        {
            args.push(Argument::Named("wrapstring".to_owned(), Expr::Constant(newline.into())));
        }
        Ok(Expr::Apply { kind, name, value: value.into(), args })
    }

    fn call(&mut self, node: &ast::Call<'_>, caller: Option<Expr>) -> Result<Expr> {
        let callee = self.expr(&node.expr)?;
        let is_lookup = matches!(&callee, Expr::Variable(name) if ["lookup", "q", "query"].contains(&name.as_str()));
        let mut args = Vec::new();
        for node in &node.args {
            let is_term =
                is_lookup && self.form != Form::Expression && matches!(node, CallArg::Pos(_));
            let outer = mem::replace(&mut self.is_lookup_term, is_term);
            args.push(self.argument(node)?);
            self.is_lookup_term = outer;
        }
        if is_lookup && let Some(Argument::Value(Expr::Constant(Value::Str(name)))) = args.first() {
            self.template.used.lookups.push(name.to_string());
        }
        args.extend(caller.map(|caller| Argument::Named("caller".to_owned(), caller)));
        Ok(Expr::Call(callee.into(), args))
    }

    fn argument(&mut self, node: &CallArg<'_>) -> Result<Argument> {
        Ok(match node {
            CallArg::Pos(value) => Argument::Value(self.expr(value)?),
            CallArg::Kwarg(name, value) => {
                Argument::Named(self.source.original(name), self.expr(value)?)
            }
            CallArg::PosSplat(value) => Argument::Values(self.expr(value)?),
            CallArg::KwargSplat(value) => Argument::AllNamed(self.expr(value)?),
        })
    }
}

fn binary(kind: BinOpKind, sides: [Expr; 2]) -> Expr {
    let compare = |comparison, [left, right]: [Expr; 2]| {
        Expr::Compare(left.into(), vec![(comparison, right)])
    };
    match kind {
        BinOpKind::ScAnd => Expr::And(sides.into()),
        BinOpKind::ScOr => Expr::Or(sides.into()),
        BinOpKind::Eq => compare(Comparison::Equal, sides),
        BinOpKind::Ne => compare(Comparison::NotEqual, sides),
        BinOpKind::Lt => compare(Comparison::Less, sides),
        BinOpKind::Lte => compare(Comparison::LessOrEqual, sides),
        BinOpKind::Gt => compare(Comparison::Greater, sides),
        BinOpKind::Gte => compare(Comparison::GreaterOrEqual, sides),
        BinOpKind::In => compare(Comparison::In, sides),
        BinOpKind::Add => Expr::Operate(Operator::Add, sides.into()),
        BinOpKind::Sub => Expr::Operate(Operator::Subtract, sides.into()),
        BinOpKind::Mul => Expr::Operate(Operator::Multiply, sides.into()),
        BinOpKind::Div => Expr::Operate(Operator::Divide, sides.into()),
        BinOpKind::FloorDiv => Expr::Operate(Operator::FloorDivide, sides.into()),
        BinOpKind::Rem => Expr::Operate(Operator::Remainder, sides.into()),
        BinOpKind::Pow => Expr::Operate(Operator::Power, sides.into()),
        BinOpKind::Concat => Expr::Operate(Operator::Concatenate, sides.into()),
    }
}

fn comparison(kind: CompareOpKind) -> Comparison {
    match kind {
        CompareOpKind::Eq => Comparison::Equal,
        CompareOpKind::Ne => Comparison::NotEqual,
        CompareOpKind::Lt => Comparison::Less,
        CompareOpKind::Lte => Comparison::LessOrEqual,
        CompareOpKind::Gt => Comparison::Greater,
        CompareOpKind::Gte => Comparison::GreaterOrEqual,
        CompareOpKind::In => Comparison::In,
        CompareOpKind::NotIn => Comparison::NotIn,
    }
}
