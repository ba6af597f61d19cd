use super::TemplateOptions;
use crate::environment::Kind;
use crate::python::{Comparison, Operator};
use mesoform_value::Value;
use std::rc::Rc;

pub struct Template {
    /// The name of the file. Empty for a string.
    pub name: String,
    pub options: TemplateOptions,
    pub body: Vec<Statement>,
    pub blocks: Vec<Rc<Block>>,
    pub used: UsedNames,
    /// For each scope, the variables that are undefined until it assigns them.
    pub hidden: Vec<Vec<String>>,
}

/// The filters, tests and lookups that a template names, for checks before a run.
#[derive(Debug, Default)]
pub struct UsedNames {
    pub filters: Vec<String>,
    pub tests: Vec<String>,
    pub lookups: Vec<String>,
}

pub struct Statement {
    pub line: u16,
    pub kind: Stmt,
}

/// The targets of assignments are expressions: a variable, an attribute, or a list of targets.
pub enum Stmt {
    Text(Value),
    /// Also the blocks `call` and `filter`.
    Print(Expr),
    Do(Expr),
    /// Begins the scope with this index in [`Template::hidden`].
    Hide(usize),
    Set {
        target: Expr,
        value: Expr,
    },
    If {
        branches: Vec<(Expr, Vec<Statement>)>,
        otherwise: Vec<Statement>,
    },
    For(Rc<ForLoop>),
    Break,
    Continue,
    With {
        assignments: Vec<(Expr, Expr)>,
        body: Vec<Statement>,
    },
    Autoescape {
        is_on: Expr,
        body: Vec<Statement>,
    },
    Block(Rc<Block>),
    Extends(Expr),
    Include {
        file: Import,
        ignores_missing: bool,
    },
    Import {
        file: Import,
        target: Expr,
    },
    FromImport {
        file: Import,
        names: Vec<(String, Expr)>,
    },
}

pub struct ForLoop {
    pub target: Expr,
    pub items: Expr,
    pub condition: Option<Expr>,
    pub is_recursive: bool,
    pub body: Vec<Statement>,
    pub otherwise: Vec<Statement>,
}

pub struct Block {
    pub name: String,
    pub is_scoped: bool,
    pub is_required: bool,
    pub body: Vec<Statement>,
}

pub struct Import {
    pub name: Expr,
    /// Whether the file sees the variables.
    pub has_context: bool,
}

pub struct Macro {
    pub name: String,
    /// Names and defaults.
    pub parameters: Vec<(String, Option<Expr>)>,
    /// Those of `caller`, `kwargs` and `varargs` that the body uses.
    pub special: Vec<&'static str>,
    pub body: Vec<Statement>,
}

pub enum Expr {
    Constant(Value),
    Variable(String),
    List(Vec<Self>),
    Tuple(Vec<Self>),
    Dict(Vec<(Self, Self)>),
    Attribute(Box<Self>, String),
    Item(Box<[Self; 2]>),
    /// The value, start, stop and step.
    Slice(Box<[Self; 4]>),
    Not(Box<Self>),
    Negate(Box<Self>),
    And(Box<[Self; 2]>),
    Or(Box<[Self; 2]>),
    Operate(Operator, Box<[Self; 2]>),
    Compare(Box<Self>, Vec<(Comparison, Self)>),
    /// The condition, and the values for true and for false.
    If(Box<[Self; 3]>),
    Apply {
        kind: Kind,
        name: String,
        value: Box<Self>,
        args: Vec<Argument>,
    },
    Call(Box<Self>, Vec<Argument>),
    Macro(Rc<Macro>),
    /// What the statements print.
    Capture(Vec<Statement>),
    /// A literal with a template among the terms of a lookup: `lookup('file', '{{ folder }}/key')`.
    Embedded(Rc<Template>),
}

pub enum Argument {
    Value(Expr),
    Named(String, Expr),
    /// `*list`
    Values(Expr),
    /// `**mapping`
    AllNamed(Expr),
}
