//! The request to run one module.

use crate::{Attachment, FETCH_MODULE, OfferedFiles, PredictedFiles, PythonCall, text_of};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::path::PathBuf;

/// A call of a module, which may run in another process.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Call {
    pub module: String,
    pub arguments: Map<String, Value>,
    pub check: bool,
    pub diff: bool,
    pub environment: Vec<(String, String)>,
    pub attachments: Vec<Attachment>,
    /// In check mode: the files as earlier tasks would have left them.
    pub predicted: PredictedFiles,
    /// Total time limit in seconds for all commands and HTTP requests that the module runs.
    pub limit: Option<u64>,
    /// The user to run the module as. Set for a process that has started as root, and must switch to this user.
    pub user: Option<String>,
    /// `async`: the result includes the job status fields.
    #[serde(default)]
    pub is_async: bool,
    /// `poll: 0`: the module runs in the background.
    #[serde(default)]
    pub is_detached: bool,
    /// The file for the result of a module that runs in the background.
    #[serde(default)]
    pub results_file: Option<PathBuf>,
    /// Whether the result must list the packages that have changed.
    #[serde(default)]
    pub lists_packages: bool,
    /// Set if Ansible's own module runs, in Python.
    #[serde(default)]
    pub python: Option<Box<PythonCall>>,
}

impl OfferedFiles {
    /// The files of the operator's machine that a call names.
    pub fn of_call(call: &Call) -> Self {
        let files = call.attachments.iter().filter_map(|file| file.streamed.as_ref());
        let dest = call.arguments.get("dest").filter(|_| call.module == FETCH_MODULE);
        Self::readable(files.map(|file| file.path.clone())).with_writable(dest.map(text_of))
    }
}
