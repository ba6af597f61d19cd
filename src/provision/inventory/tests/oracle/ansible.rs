use mesoform_inventory::Value;
use serde_json::json;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The installed Ansible. If it is missing, the tests are skipped; in CI they fail.
pub struct Ansible {
    /// The folder with Ansible's programs and their Python.
    programs: PathBuf,
    /// Settings of Ansible, as environment variables.
    pub settings: Vec<(&'static str, &'static str)>,
}

impl Ansible {
    pub fn find() -> Option<Self> {
        Some(Self { programs: mesoform_skip::installed_by("ansible.sh")?, settings: Vec::new() })
    }

    /// Gets Ansible's results from the script `oracle.py`: runs its `command` once for each list of
    /// arguments in `inputs`, all in one process. The script's header describes the commands.
    pub fn run_oracle(&self, command: &str, inputs: &[Vec<&str>]) -> Vec<Value> {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/oracle/oracle.py");
        let mut python = Command::new(self.programs.join("python"));
        // Ansible also reads `group_vars` in the current folder.
        python.arg(script).current_dir("/");
        python.env("ANSIBLE_LOCALHOST_WARNING", "False");
        python.env("ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED", "True");
        python.envs(self.settings.iter().copied());
        python.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut python = python.spawn().unwrap();
        let mut stdin = python.stdin.take().unwrap();
        let lines: Vec<String> =
            inputs.iter().map(|input| json!({ command: input }).to_string()).collect();
        let writer = std::thread::spawn(move || writeln!(stdin, "{}", lines.join("\n")).unwrap());
        let output = python.wait_with_output().unwrap();
        writer.join().unwrap();
        let results = String::from_utf8(output.stdout).unwrap();
        let results: Vec<Value> =
            results.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(results.len(), inputs.len());
        results
    }

    /// Output of `ansible-inventory` for each list of arguments.
    pub fn inventories(&self, arguments: &[Vec<&str>]) -> Vec<String> {
        let printed = self.run_oracle("inventory", arguments).into_iter().zip(arguments);
        let text = |(printed, arguments): (Value, _)| match printed {
            Value::String(text) => text,
            _ => panic!("ansible-inventory {arguments:?} fails"),
        };
        printed.map(text).collect()
    }
}
