//! What a template can reach: the variables of a scope, and the operator's machine.

use super::magic::INTERNAL;
use super::{EvalError, Scope, lookups, plugins};
use crate::Dialect;
use crate::request::{Answer, ControllerRequest, FileKind};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, ZonedDateTime};
use mesoform_jinja::{Env, Environment, Kind, variable};
use mesoform_value::text::from_bytes;
use mesoform_value::{Args, Error, ErrorKind, Result, Value};
use serde_json::{Map, Value as Json, json};
use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

/// One attempt to evaluate a template, and those of the variables that it uses.
pub struct Evaluation {
    pub scope: Arc<Scope>,
    /// The first request that had no answer.
    unanswered: Rc<RefCell<Option<ControllerRequest>>>,
}

impl Evaluation {
    pub fn run<T>(
        scope: &Arc<Scope>,
        evaluate: impl FnOnce(&Rc<Self>) -> Result<T>,
    ) -> Result<T, EvalError> {
        let evaluation = Rc::new(Self { scope: Arc::clone(scope), unanswered: Rc::default() });
        let result = evaluate(&evaluation);
        if let Some(request) = evaluation.unanswered.take() {
            return Err(EvalError::Unanswered(Box::new(request)));
        }
        result.map_err(|error| match error.kind {
            ErrorKind::Undefined => EvalError::Undefined(error.message),
            _ => EvalError::Failed(error.message),
        })
    }

    /// The same attempt with other variables.
    pub fn within(&self, scope: Arc<Scope>) -> Rc<Self> {
        Rc::new(Self { scope, unanswered: Rc::clone(&self.unanswered) })
    }

    pub fn env(self: &Rc<Self>) -> Env {
        Rc::<Self>::clone(self)
    }

    pub fn required(self: &Rc<Self>, name: &str) -> Result<Value> {
        self.env().variable(name)?.ok_or_else(|| Error::undefined(format!("'{name}' is undefined")))
    }

    /// The answer of the operator's machine. Without one, the attempt ends, and is repeated once it is available.
    pub fn answer(&self, request: ControllerRequest) -> Result<Answer> {
        if request.is_volatile() {
            self.refuse_early_rendering()?;
        }
        match self.scope.context.answers.get(&request) {
            Some(Answer::Failed(cause)) => Err(Error::failed(cause)),
            Some(answer) => Ok(answer),
            None => {
                self.request(request);
                Err(Error::abort("an answer of the operator's machine is missing"))
            }
        }
    }

    /// Ends the attempt if it is for a loop item whose turn has not come.
    pub fn refuse_early_rendering(&self) -> Result<()> {
        if self.scope.note_dependency() { Err(too_early()) } else { Ok(()) }
    }

    /// Lets the attempt end with a request, whatever its result.
    pub fn request(&self, request: ControllerRequest) {
        self.unanswered.borrow_mut().get_or_insert(request);
    }

    /// Requests a value from the operator's machine. `plugin` is the name of an internal lookup.
    pub fn internal_lookup(&self, plugin: &str, terms: Vec<Json>) -> Result<Json> {
        let (task, plugin) = (self.scope.context.task, plugin.to_owned());
        match self.answer(ControllerRequest::Lookup { task, plugin, terms, options: Map::new() })? {
            Answer::Value(value) => Ok(value),
            _ => Ok(Json::Null),
        }
    }

    /// The path and the text of a template file in the task's folders.
    pub fn template_file(&self, name: &str) -> Result<(String, String)> {
        let (task, name) = (self.scope.context.task, name.to_owned());
        let answer =
            self.answer(ControllerRequest::File { task, kind: FileKind::Template, name })?;
        let (path, file) = answer.into_file().map_err(Error::failed)?;
        Ok((path, from_bytes(&file.content.unwrap_or_default()).into_owned()))
    }
}

fn too_early() -> Error {
    Error::abort("the value can depend on earlier items of the loop")
}

impl Environment for Evaluation {
    fn variable(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        if self.scope.note_variable(|registered| registered == name) {
            return Err(too_early());
        }
        match self.scope.layers.iter().find(|layer| layer.vars.contains_key(name)) {
            _ if name.starts_with(INTERNAL) => Ok(None),
            _ if name == "ansible_version" => self.operator_value("ansible version").map(Some),
            Some(layer) => variable(&layer.vars, name, layer.is_template.then(|| self.env())),
            None => self.computed_var(name),
        }
    }

    fn is_legacy(&self) -> bool {
        self.scope.context.dialect == Dialect::Legacy
    }

    fn note_converted_text(&self, variable: &str) {
        self.scope.context.answers.note_converted_text(variable);
    }

    fn template(&self, name: &str, parent: &str) -> Result<String> {
        let sibling = Path::new(parent).with_file_name(name);
        let found = match self.template_file(name) {
            Err(missing) if missing.kind != ErrorKind::Abort => self
                .template_file(&sibling.to_string_lossy())
                .map_err(|error| Error { kind: error.kind, ..missing }),
            found => found,
        };
        found.map(|(_, text)| text)
    }

    fn lookup(self: Rc<Self>, name: &str, args: Args) -> Result<Vec<Value>> {
        lookups::evaluate(&self, name, &args)
    }

    fn test_path(&self, test: &str, paths: &[&str]) -> Result<bool> {
        let plugin = format!("is {}", test.trim_start_matches("is_"));
        Ok(self.internal_lookup(&plugin, paths.iter().map(|path| json!(path)).collect())? == true)
    }

    fn local_time(&self, second: Option<f64>) -> Result<ZonedDateTime> {
        let plugin = if second.is_some() { "local time" } else { "now" };
        let found = self.internal_lookup(plugin, vec![json!(second)])?;
        let field = |name: &str| found[name].as_f64().unwrap_or_default();
        let time = Timestamp::from_microsecond((field("second") * 1e6).round() as i64);
        let offset = Offset::from_seconds(field("offset") as i32);
        time.and_then(|time| Ok(time.to_zoned_datetime(TimeZone::fixed(offset?))))
            .map_err(|error| Error::failed(error.to_string()))
    }

    fn random_below(&self, limit: u64) -> u64 {
        self.scope.context.random.below(limit)
    }

    fn is_replaced(&self, kind: Kind, name: &str) -> bool {
        plugins::is_replaced(&self.scope, kind.into(), name)
    }

    fn explained(&self, kind: Kind, name: &str, input: Value, args: &Args, error: Error) -> Error {
        // The original gets stored values. It may accept them, since they have lost tuples and `omit`.
        let is_stored = input.to_stored().is_ok() && plugins::stored_args(args).is_ok();
        let original =
            is_stored.then(|| self.plugin(kind, name, &[input], args, Some(error.clone())));
        original.and_then(Result::err).unwrap_or(error)
    }

    fn plugin(
        &self,
        kind: Kind,
        name: &str,
        inputs: &[Value],
        args: &Args,
        refusal: Option<Error>,
    ) -> Result<Vec<Value>> {
        let apply = || plugins::apply(self, kind.into(), name, inputs, args);
        match refusal {
            Some(refusal) => plugins::ask_original(&self.scope, kind.into(), name, refusal, apply),
            None => apply(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::EvalError;
    use crate::request::{Answer, Answers, ControllerRequest};
    use crate::template::{Layer, Scope, TaskContext};
    use serde_json::{Map, Value, json};
    use std::sync::Arc;

    /// The value of an expression. The hosts `x` and `y` have the same variables.
    fn evaluate(vars: &Value, code: &str) -> Result<Value, EvalError> {
        let vars = Arc::new(vars.as_object().cloned().unwrap());
        let answers = Answers::default();
        for host in ["x", "y"] {
            let request = ControllerRequest::HostVars { host: host.to_owned() };
            answers.add(request, Answer::HostVars(Some(vec![(Arc::clone(&vars), true)])));
        }
        let context = TaskContext { answers: Arc::new(answers), ..TaskContext::default() };
        let scope = Scope::new(vec![Layer::template(&vars)], context);
        // Deep recursion needs a large stack. The threads that run playbooks have a larger one.
        let thread = std::thread::Builder::new().stack_size(64 << 20);
        std::thread::scope(|threads| {
            thread.spawn_scoped(threads, || scope.expression(code)).unwrap().join().unwrap()
        })
    }

    #[test]
    fn values_that_contain_themselves_are_an_error() {
        // `a` and `b` contain themselves twice. If rendering did not stop at the first error, its
        // time would double with each nesting level.
        let lists = json!({
            "a": ["{{ a }}", "{{ a }}"], "b": ["{{ b }}", "{{ b }}"],
            "c": ["{{ c == d }}"], "d": ["{{ c == d }}"],
            "map": {"x": "{{ {'x': map} }}"}, "other": {"x": "{{ {'x': other} }}"},
        });
        for code in [
            "a",
            "a == b",
            "a != b",
            "a < b",
            "a in [b]",
            "c == d",
            "a ~ ''",
            "a | string",
            "a | join",
            "a | to_json",
            "a | tojson",
            "a | pprint",
            "a | flatten",
            "[a, b] | max",
            "[a, b] | sort",
            "[a, b] | unique",
            "map == other",
            "map == {'x': other}",
            "hostvars.x.a == hostvars.y.a",
            "hostvars.x == hostvars.y",
        ] {
            let error = evaluate(&lists, code).unwrap_err().to_string();
            assert!(error.contains("recursive loop"), "{code}: {error}");
        }
        for all in ["{{ vars }}", "{{ hostvars.y }}"] {
            let error = evaluate(&json!({ "all": all }), "hostvars.x == hostvars.y").unwrap_err();
            assert!(error.to_string().contains("recursive loop"), "{all}: {error}");
        }
    }

    #[test]
    fn long_chain_of_references_is_not_a_cycle() {
        let item = |at: i32| match at {
            0 => json!({ "id": 0 }),
            _ => json!({ "id": format!("{{{{ hostvars.x.v{}.id + 1 }}}}", at - 1) }),
        };
        let vars: Map<String, Value> = (0..=50).map(|at| (format!("v{at}"), item(at))).collect();
        assert_eq!(evaluate(&vars.into(), "v50.id").unwrap(), 50);
    }

    #[test]
    fn errors_in_compared_items_are_reported() {
        let key = "{{ 1 / 0 }}";
        let vars = json!({
            "users": [{"name": "a", "key": key}, {"name": "b", "key": key}],
            "homes": [{"path": "{{ lookup('env', 'A') }}"}, {"path": "{{ lookup('env', 'B') }}"}],
            "key": key, "text": "{% if false %}{{ key }}{% endif %}{{ absent.x }}",
        });
        for code in [
            "users | sort(attribute='key')",
            "users | min(attribute='key')",
            "users == [{'name': 'a', 'key': 1}, {'name': 'b', 'key': 1}]",
            "users ~ ''",
        ] {
            let error = evaluate(&vars, code).unwrap_err().to_string();
            assert!(error.contains("by zero"), "{code}: {error}");
        }
        for code in ["homes | sort(attribute='path')", "homes | sort"] {
            let error = evaluate(&vars, code).unwrap_err();
            assert!(matches!(error, EvalError::Unanswered(_)), "{code}: {error}");
        }
        // Errors in variables that the template does not use are ignored.
        assert_eq!(evaluate(&vars, "text | default('d')").unwrap(), "d");
    }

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
