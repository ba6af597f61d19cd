//! `include`, `import`, `extends` and `block`.

use super::frame::{Frame, nested};
use super::output::Output;
use crate::function::function;
use crate::printing::printed;
use crate::syntax::{self, Block, Expr, Form, Import, Template};
use mesoform_value::{Error, ErrorKind, Object, Result, Value};
use std::rc::Rc;

impl Frame {
    /// Runs the file of this frame, and then those that it extends.
    pub fn run_template(self: &Rc<Self>, out: &mut Output) -> Result<()> {
        let Self { inheritance, template, .. } = &**self;
        inheritance.top.replace(Rc::downgrade(self));
        if !template.blocks.is_empty() {
            let blocks =
                template.blocks.iter().map(|block| (Rc::clone(block), Rc::clone(template)));
            inheritance.blocks.borrow_mut().extend(blocks);
            self.set("self", Value::object(Blocks(self.captured())));
        }
        self.run(&template.body, out)?;
        let Some(template) = inheritance.extended.take() else { return Ok(()) };
        nested(|| Rc::new(Self { template, ..self.inner() }).run_template(out))
    }

    /// The first file that exists of one name or a list. The inner error says that there is none.
    fn load(self: &Rc<Self>, names: &Expr) -> Result<Result<Rc<Template>>> {
        let names = self.value(names)?;
        let mut missing = Error::failed("the list of templates is empty");
        for name in if names.as_str().is_some() { vec![names] } else { names.items()? } {
            let name = name.require_str()?;
            if let Some(known) = self.run.files.borrow().get(name) {
                return Ok(Ok(Rc::clone(known)));
            }
            match self.env().template(name, &self.run.name) {
                Ok(text) => {
                    let template = syntax::parse(&text, Form::File(name), &self.template.options)?;
                    self.run.files.borrow_mut().insert(name.to_owned(), Rc::clone(&template));
                    return Ok(Ok(template));
                }
                Err(error) if error.kind == ErrorKind::Abort => return Err(error),
                Err(error) => missing = error,
            }
        }
        Ok(Err(missing))
    }

    fn frame_of_file(self: &Rc<Self>, template: &Rc<Template>, file: &Import) -> Rc<Self> {
        Rc::new(match file.has_context {
            true => Self::of_file(&self.run, template, Some(self)),
            false => Self { sees_variables: false, ..Self::of_file(&self.run, template, None) },
        })
    }

    pub fn include(
        self: &Rc<Self>,
        file: &Import,
        ignores_missing: bool,
        out: &mut Output,
    ) -> Result<()> {
        match self.load(&file.name)? {
            Err(_) if ignores_missing => Ok(()),
            template => nested(|| self.frame_of_file(&template?, file).run_template(out)),
        }
    }

    pub fn import(self: &Rc<Self>, file: &Import) -> Result<Value> {
        let frame = self.captured().frame_of_file(&self.load(&file.name)??, file);
        let body = nested(|| Output::collect(self.env(), |out| frame.run_template(out)))?;
        Ok(Value::object(Module { frame, body }))
    }

    pub fn extend(self: &Rc<Self>, name: &Expr) -> Result<()> {
        match self.inheritance.extended.replace(Some(self.load(name)??)) {
            Some(_) => Err(Error::failed("a template can extend only one file")),
            None => Ok(()),
        }
    }

    pub fn place_block(self: &Rc<Self>, block: &Block, out: &mut Output) -> Result<()> {
        let top = self.inheritance.top.borrow().upgrade().filter(|_| !block.is_scoped);
        top.as_ref().unwrap_or(self).run_block(&block.name, 0, out)
    }

    /// `level` is the number of overriding blocks to pass over.
    fn run_block(self: &Rc<Self>, name: &str, level: usize, out: &mut Output) -> Result<()> {
        let blocks = &self.inheritance.blocks;
        let found =
            blocks.borrow().iter().filter(|(block, _)| block.name == name).nth(level).cloned();
        let Some((block, template)) = found.filter(|(block, _)| !block.is_required || level > 0)
        else {
            return Err(Error::failed(format!("no file defines the block '{name}'")));
        };
        let frame = Rc::new(Self { template, ..self.inner() });
        frame.set("super", self.block_function(name, level + 1));
        nested(|| frame.run(&block.body, out)).map(drop)
    }

    fn block_function(self: &Rc<Self>, name: &str, level: usize) -> Value {
        let (frame, name) = (Rc::clone(self), name.to_owned());
        function(move |args| {
            args.none()?;
            Output::collect(frame.env(), |out| frame.run_block(&name, level, out))
        })
    }
}

/// An imported file.
struct Module {
    frame: Rc<Frame>,
    body: Value,
}

impl Object for Module {
    fn type_name(&self) -> &'static str {
        "TemplateModule"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        Ok(self.frame.locals.borrow().get(name).filter(|_| !name.starts_with('_')).cloned())
    }

    fn to_text(&self) -> Result<String> {
        printed(&self.body)
    }
}

/// The variable `self`.
struct Blocks(Rc<Frame>);

impl Object for Blocks {
    fn type_name(&self) -> &'static str {
        "TemplateReference"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        let exists = self.0.inheritance.blocks.borrow().iter().any(|(block, _)| block.name == name);
        Ok(exists.then(|| self.0.block_function(name, 0)))
    }
}
