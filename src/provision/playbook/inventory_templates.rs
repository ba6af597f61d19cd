//! Templates in the variables of an inventory, for commands that run no playbook, and the expressions of `constructed`
//! inventories.

use crate::model::{Program, Task, Vars};
use crate::run::{Answer, Controller, ControllerRequest, FactCache, groups_of, resolve};
use crate::template::{EvalError, Layer, OMIT, Scope, TaskContext, unsafe_value};
use crate::{LoadOptions, Python, SourceLocation};
use mesoform_inventory::{
    Expression, ExpressionEngine, ExpressionError, FactCaching, Host, Inventory, TemplateEngine,
    short_name,
};
use mesoform_value::{stored, text::escaped_byte};
use serde_json::{Map, Value, json};
use std::cell::RefCell;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// Stack size of the rendering thread in bytes. It is large, since rendering a variable recurses
/// into the variables that it refers to.
const STACK_SIZE: usize = 256 << 20;

/// Renders the templates in the variables that mesoform reads, with the filters and lookups of
/// playbooks.
pub fn render_inventory(inventory: &mut Inventory) {
    // If the thread cannot start, the variables keep their templates, and reading them is an error.
    run_in_thread(|| inventory.render_templates(&Templates::with_python()));
}

/// Evaluates the expressions of a `constructed` inventory in `folder`, with the filters and lookups
/// of playbooks. Pass this function as `run_expressions` in [`mesoform_inventory::LoadOptions`].
pub fn run_expressions(
    folder: &Path,
    facts: &FactCaching,
    work: &mut (dyn FnMut(&dyn ExpressionEngine) + Send),
) {
    run_in_thread(|| {
        work(&Expressions {
            templates: Templates::with_python(),
            folder,
            facts: FactCache::new(facts),
        })
    });
}

fn run_in_thread(work: impl FnOnce() + Send) {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_SIZE).spawn_scoped(scope, work);
        drop(thread.map(std::thread::ScopedJoinHandle::join));
    });
}

/// Renders the templates of one inventory, and caches the values that its hosts share.
#[derive(Default)]
struct Templates {
    options: LoadOptions,
    program: OnceLock<Arc<Program>>,
    /// The variable `groups`.
    groups: OnceLock<Vars>,
    /// Cache of converted group variables, keyed by the address of the inventory's shared map.
    shared: RefCell<HashMap<*const mesoform_inventory::Vars, Vars>>,
    /// `inventory_file` and `inventory_dir`, by the path of the inventory.
    paths: RefCell<HashMap<PathBuf, [Value; 2]>>,
}

impl Templates {
    /// Passwords for connections may come from lookups in Python.
    fn with_python() -> Self {
        let options = LoadOptions { python: Python::on_path(&[]), ..LoadOptions::default() };
        Self { options, ..Self::default() }
    }
}

impl TemplateEngine for Templates {
    fn render(
        &self,
        inventory: &Inventory,
        host: &Host,
        names: &[&str],
    ) -> Vec<Result<Value, String>> {
        let program = self.program(inventory.source().folder().unwrap_or(Path::new(".")));
        let select = |pattern: &str| inventory.select(pattern).unwrap_or_default();
        let controller = Controller::new(&self.options, program, &select);
        let answer = |request: &ControllerRequest| match request {
            ControllerRequest::HostVars { host } => match inventory.host(host) {
                Some(host) => {
                    let layers = self.layers(inventory, host).into_iter();
                    let layers = layers.map(|layer| (layer.vars, layer.is_template));
                    Answer::HostVars(Some(layers.collect()))
                }
                None => Answer::HostVars(None),
            },
            other => controller.answer(other),
        };
        let (layers, context) = (self.layers(inventory, host), TaskContext::default());
        let value = |name: &str| host.var(name).map(|var| var.value.clone()).unwrap_or_default();
        let render = |name| resolve(&layers, &context, &answer, |scope| scope.render(&value(name)));
        names.iter().copied().map(render).map(|value| as_json(&value?)).collect()
    }
}

/// A rendered value for the commands that do not know the stored form.
fn as_json(value: &Value) -> Result<Value, String> {
    match value.to_string().chars().find_map(escaped_byte) {
        Some(_) => Err("the value is not UTF-8 text; encode it with b64encode".to_owned()),
        None if value == OMIT => Ok(Value::Null),
        None => Ok(stored::plain(value)),
    }
}

/// Evaluates expressions before the inventory is complete, so they see only the variables of one host.
struct Expressions<'a> {
    templates: Templates,
    folder: &'a Path,
    facts: FactCache<'a>,
}

impl ExpressionEngine for Expressions<'_> {
    fn evaluate(
        &self,
        host: &Host,
        expressions: &[Expression<'_>],
    ) -> Vec<Result<Value, ExpressionError>> {
        let select = |_: &str| Vec::new();
        let program = self.templates.program(self.folder);
        let controller = Controller::new(&self.templates.options, program, &select);
        let answer = |request: &ControllerRequest| match request {
            ControllerRequest::HostVars { .. } => Answer::HostVars(None),
            other => controller.answer(other),
        };
        if let Err(cause) = self.facts.load([host.name()].into_iter()) {
            return vec![Err(ExpressionError::Failed(cause)); expressions.len()];
        }
        let [magic, own, shared] = self.templates.host_layers(host);
        let layers = [magic, Layer::plain(&self.facts.get(host.name())), own, shared];
        let context = TaskContext::default();
        let value = |scope: &Arc<Scope>, expression: &Expression<'_>| match expression {
            Expression::Value(code) => scope.expression(code).map(unsafe_value),
            Expression::Condition(code) => scope.holds(&json!(code)).map(Value::from),
            Expression::Text(text) => scope.render(&json!(text)),
        };
        let evaluate = |expression: &Expression<'_>| {
            let evaluated =
                resolve(&layers, &context, &answer, |scope| match value(scope, expression) {
                    Err(EvalError::Undefined(cause)) => Ok(Err(ExpressionError::Undefined(cause))),
                    other => other.map(Ok),
                });
            evaluated.unwrap_or_else(|cause| Err(ExpressionError::Failed(cause)))
        };
        expressions.iter().map(evaluate).collect()
    }
}

impl Templates {
    /// Returns a program with one dummy task in `folder`, since lookups search for files relative
    /// to their task.
    fn program(&self, folder: &Path) -> Arc<Program> {
        let program = self.program.get_or_init(|| {
            let location = SourceLocation::new(&folder.join("inventory").into(), 1, 1);
            let tasks = vec![Arc::new(Task::implicit(&location, "", "debug", Map::new()))];
            Arc::new(Program { playbook_dir: folder.to_owned(), tasks, ..Program::default() })
        });
        Arc::clone(program)
    }

    /// The variables for the templates of a host, highest priority first: magic variables such as
    /// `inventory_hostname`, the variable `groups`, host variables, and group variables.
    fn layers(&self, inventory: &Inventory, host: &Host) -> [Layer; 4] {
        let groups = || ("groups".to_owned(), json!(groups_of(inventory)));
        let groups = self.groups.get_or_init(|| Arc::new(Map::from_iter([groups()])));
        let [magic, own, shared] = self.host_layers(host);
        [magic, Layer::plain(groups), own, shared]
    }

    /// Same as [`Self::layers`], without `groups`.
    fn host_layers(&self, host: &Host) -> [Layer; 3] {
        let [file, folder] = host.inventory_file().map(|file| self.paths(file)).unwrap_or_default();
        let magic = json!({
            "inventory_hostname": host.name(),
            "inventory_hostname_short": short_name(host.name()),
            "inventory_file": file,
            "inventory_dir": folder,
            "group_names": host.groups().collect::<Vec<_>>(),
            "omit": OMIT,
        });
        let magic = magic.as_object().cloned().unwrap_or_default();
        let mut cache = self.shared.borrow_mut();
        let shared = cache
            .entry(Arc::as_ptr(host.shared_vars()))
            .or_insert_with(|| values(host.shared_vars()));
        [
            Layer::plain(&Arc::new(magic)),
            Layer::template(&values(host.own_vars())),
            Layer::template(shared),
        ]
    }

    /// The absolute paths of an inventory file and its folder.
    fn paths(&self, file: &Path) -> [Value; 2] {
        let mut cache = self.paths.borrow_mut();
        if let Some(paths) = cache.get(file) {
            return paths.clone();
        }
        let absolute = file.canonicalize().ok();
        let text = |path: Option<&Path>| json!(path.map(|path| path.display().to_string()));
        let paths = [absolute.as_deref(), absolute.as_deref().and_then(Path::parent)].map(text);
        cache.insert(file.to_owned(), paths.clone());
        paths
    }
}

fn values(vars: &mesoform_inventory::Vars) -> Vars {
    Arc::new(vars.iter().map(|(name, var)| (name.to_string(), var.stored().clone())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::ExtraVars;

    /// Loads an inventory with these hosts and this `group_vars/all.yml`.
    fn load(hosts: &str, all: &str) -> Inventory {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("group_vars")).unwrap();
        std::fs::write(folder.path().join("group_vars/all.yml"), all).unwrap();
        std::fs::write(folder.path().join("address"), "10.0.0.9\n").unwrap();
        let file = folder.path().join("hosts.ini");
        std::fs::write(&file, hosts).unwrap();
        let mut inventory = Inventory::load(file.to_str().unwrap(), &ExtraVars::default()).unwrap();
        render_inventory(&mut inventory);
        inventory
    }

    #[test]
    fn templates_are_rendered_for_each_host() {
        let all = r#"ansible_host: "{{ inventory_hostname }}.{{ domain }}"
domain: "{{ 'mgmt' if 'masters' in group_names else 'lan' }}.example.net"
ansible_port: "{{ base + 22 }}"
base: 2200
ansible_user: "{{ lookup('env', 'NO_SUCH_VARIABLE') | default('deploy', true) }}"
mesoform_attributes: {rack: "{{ hostvars[groups['masters'][0]].rack }}"}
"#;
        let hosts = "\
[masters]
alpha rack=r7
[agents]
beta
10.0.0.4 mesoform_address='{{ inventory_hostname_short }}'
";
        let inventory = load(hosts, all);
        let beta = inventory.connection("beta").unwrap();
        assert_eq!((beta.address.as_str(), beta.port), ("beta.lan.example.net", Some(2222)));
        let fourth = inventory.host("10.0.0.4").unwrap().var("mesoform_address").unwrap();
        assert_eq!(fourth.value, "10.0.0.4", "an IP address has no domain");
        let alpha = inventory.connection("alpha").unwrap();
        assert_eq!(alpha.address, "alpha.mgmt.example.net");
        assert_eq!(alpha.user.as_deref(), Some("deploy"));
        let attributes = inventory.host("beta").unwrap().var("mesoform_attributes").unwrap();
        assert_eq!(attributes.value, json!({"rack": "r7"}));
    }

    #[test]
    fn files_are_searched_beside_the_inventory() {
        let inventory = load("h1 ansible_host=\"{{ lookup('file', 'address') }}\"\n", "");
        assert_eq!(inventory.connection("h1").unwrap().address, "10.0.0.9");
    }

    #[test]
    fn unsafe_texts_and_rendered_values_are_not_rendered_again() {
        let all = r#"ansible_password: !unsafe 'a{{b'
ansible_user: "{{ '{' ~ '{' }}"
mesoform_attributes: {rack: !unsafe '{% r'}
"#;
        let inventory = load("h1\n", all);
        let vars = inventory.connection("h1").unwrap();
        assert_eq!(vars.password.unwrap().expose(), "a{{b");
        assert_eq!(vars.user.as_deref(), Some("{{"));
        let attributes = inventory.host("h1").unwrap().var("mesoform_attributes").unwrap();
        assert_eq!(attributes.value, json!({"rack": "{% r"}));
    }

    #[test]
    fn only_templates_that_mesoform_reads_cause_errors() {
        let text = "\
h1 ansible_host='{{ ansible_host }}' mesoform_cpus='{{ cores }}'
h2 ansible_user='{{ nobody }}'
h3 other='{{ undefined }}'
";
        let inventory = load(text, "");
        let error = inventory.connection("h1").unwrap_err().to_string();
        assert!(error.contains("recursive loop"), "{error}");
        let errors: Vec<String> =
            inventory.host("h1").unwrap().template_errors().map(|e| e.to_string()).collect();
        assert!(errors.len() == 1 && errors[0].contains("'cores' is undefined"), "{errors:?}");
        assert!(inventory.connection("h2").is_err() && inventory.connection("h3").is_ok());
    }
}
