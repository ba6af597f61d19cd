use super::{EvalError, Layer, Scope, TaskContext};
use crate::request::{Answer, Answers, ControllerRequest};
use std::sync::Arc;

/// Limit for the requests of one template.
const MAX_REQUESTS: usize = 1_000;

/// Calls `evaluate` on the operator's machine. Whenever a template requests a file, a lookup or
/// another host's variables, gets the answer from `answer` and calls `evaluate` again.
///
/// # Errors
/// A template cannot be rendered.
pub fn resolve<T>(
    layers: &[Layer],
    context: &TaskContext,
    answer: &dyn Fn(&ControllerRequest) -> Answer,
    evaluate: impl Fn(&Arc<Scope>) -> Result<T, EvalError>,
) -> Result<T, String> {
    let answers = Arc::new(Answers::default());
    let context = TaskContext { answers: Arc::clone(&answers), ..context.clone() };
    let scope = Scope::new(layers.to_vec(), context);
    for _ in 0..MAX_REQUESTS {
        match evaluate(&scope) {
            Err(EvalError::Unanswered(request)) => {
                let answer = answer(&request);
                answers.add(*request, answer);
            }
            result => return result.map_err(|error| error.to_string()),
        }
    }
    Err(format!("a template has more than {MAX_REQUESTS} lookups"))
}
