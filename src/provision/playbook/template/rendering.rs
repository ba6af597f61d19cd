//! The state of one rendering, which recurses into the templates of variables, including those of other hosts.

use super::EvalError;
use crate::request::ControllerRequest;
use minijinja::{Error, ErrorKind, Value};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Maximum depth of variables that refer to each other. Anything deeper is treated as a cycle.
const MAX_DEPTH: usize = 60;
/// Maximum number of nested lists, mappings and `hostvars` entries on the path to a template. Anything deeper is
/// treated as a cycle. Each variable can add two levels: a host, and an item.
const MAX_NESTING: usize = 2 * MAX_DEPTH;

#[derive(Default)]
pub struct Rendering {
    /// The current recursion depth of variables.
    depth: AtomicUsize,
    details: Mutex<Details>,
}

/// Error details that minijinja's errors cannot carry.
#[derive(Default)]
struct Details {
    request: Option<ControllerRequest>,
    /// Why an existing variable counts as undefined.
    cause: Option<String>,
    /// The first error in a variable. minijinja ignores errors in items that it compares, sorts or prints.
    failure: Option<String>,
    /// Whether a variable refers to itself.
    has_loop: bool,
}

impl Rendering {
    fn details(&self) -> MutexGuard<'_, Details> {
        self.details.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a variable has caused an error. Values computed after an error can be wrong.
    pub fn has_failed(&self) -> bool {
        self.details().failure.is_some()
    }

    /// Evaluates a variable or item. On failure, records the error and returns a placeholder value.
    pub fn value(&self, evaluate: impl FnOnce() -> Result<Value, Error>) -> Value {
        if self.has_failed() {
            // The rendering has already failed. Avoid a second error value, since minijinja panics if it sorts two.
            return Value::UNDEFINED;
        }
        let result = evaluate();
        let mut details = self.details();
        match result {
            Ok(value) => value,
            // A value that needs an undefined variable is undefined itself.
            Err(error) if is_undefined(&error) && !details.has_loop => {
                // Discard the recorded failure: to build its error message, minijinja has evaluated
                // variables that the template may not use.
                details.failure = None;
                let cause = error.detail().map(str::to_owned);
                details.cause = details.cause.take().or(cause);
                Value::UNDEFINED
            }
            Err(error) => {
                details.failure.get_or_insert_with(|| detail(&error));
                Value::from(error)
            }
        }
    }

    /// Evaluates the template of a variable or item. `nesting` is the number of lists, mappings and
    /// `hostvars` entries on the path to the template.
    ///
    /// # Errors
    /// `evaluate` fails, or the variable refers to itself.
    pub fn nested(
        &self,
        nesting: usize,
        template: &str,
        evaluate: impl FnOnce() -> Result<Value, Error>,
    ) -> Result<Value, Error> {
        let depth = self.depth.fetch_add(1, Ordering::Relaxed);
        let result = match depth < MAX_DEPTH && nesting < MAX_NESTING {
            true => evaluate(),
            false => {
                self.details().has_loop = true;
                let cause = format!("recursive loop detected in template string: {template}");
                Err(Error::new(ErrorKind::InvalidOperation, cause))
            }
        };
        self.depth.fetch_sub(1, Ordering::Relaxed);
        result
    }

    /// Records a request to the operator's machine, and returns an error that aborts the rendering.
    /// The caller renders again once the request is answered.
    pub fn request(&self, request: ControllerRequest) -> Error {
        let mut details = self.details();
        if details.request.is_none()
            && let Some(failure) = details.failure.clone()
        {
            // Do not record a request after an error, since its arguments may be wrong.
            return Error::new(ErrorKind::InvalidOperation, failure);
        }
        details.request.get_or_insert(request);
        Error::new(ErrorKind::InvalidOperation, "waiting for the controller's answer")
    }

    /// Converts an error of minijinja. Missing answers and errors in variables are reported even if minijinja has
    /// ignored them.
    ///
    /// # Errors
    /// The rendering has failed, or an answer is missing.
    pub fn checked<T>(&self, result: Result<T, Error>) -> Result<T, EvalError> {
        let Details { request, cause, failure, .. } = std::mem::take(&mut *self.details());
        if let Some(request) = request {
            return Err(EvalError::Unanswered(Box::new(request)));
        }
        let (error, cause) = match (result, failure) {
            (Ok(value), None) => return Ok(value),
            (Ok(_), Some(failure)) => return Err(EvalError::Failed(failure)),
            (Err(error), failure) => (error, failure.or(cause)),
        };
        // The error of an included or imported file is the source of another one.
        let mut error = &error;
        while error.kind() == ErrorKind::BadInclude
            && let Some(inner) = std::error::Error::source(error).and_then(|it| it.downcast_ref())
        {
            error = inner;
        }
        let location = match (error.name(), error.line()) {
            (Some(name), Some(line)) if !name.starts_with('<') => format!("{name}, line {line}: "),
            _ => String::new(),
        };
        let mut text = format!("{location}{}", detail(error));
        if let Some(cause) = cause
            && !text.contains(&cause)
        {
            text = format!("{text} ({cause})");
        }
        Err(match is_undefined(error) {
            true => EvalError::Undefined(text.replace('`', "'")),
            false => EvalError::Failed(text),
        })
    }
}

fn detail(error: &Error) -> String {
    error.detail().map_or_else(|| error.kind().to_string(), str::to_owned)
}

fn is_undefined(error: &Error) -> bool {
    error.kind() == ErrorKind::UndefinedError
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
            "{a: 1}",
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

    /// minijinja ignores errors in items that it compares, and panics if it sorts two error values.
    #[test]
    fn errors_in_compared_items_are_reported() {
        let key = "{{ 'x' | combine }}";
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
            assert!(error.contains("combine takes mappings"), "{code}: {error}");
        }
        for code in ["homes | sort(attribute='path')", "homes | sort"] {
            let error = evaluate(&vars, code).unwrap_err();
            assert!(matches!(error, EvalError::Unanswered(_)), "{code}: {error}");
        }
        // Errors in variables that the template does not use are ignored.
        assert_eq!(evaluate(&vars, "text | default('d')").unwrap(), "d");
    }
}
