use super::{Fields, Result, fields, is_set, to_bool};
use crate::Task;
use crate::paths::expanded;
use crate::run::cursor::TaskPosition;
use crate::run::interpreter::Interpreter;
use crate::template::{EvalError, Scope};
use mesoform_modules::{Call, FETCH_MODULE, text_of};
use serde_json::json;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

impl Interpreter<'_> {
    /// Copies a file of the host to the operator's machine.
    pub(super) fn fetch(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        args: Fields,
    ) -> Result<Fields> {
        if self.is_check(task, scope)? {
            return Ok(fields(json!({
                "changed": false, "skipped": true, "msg": "check mode not (yet) supported for this module",
            })));
        }
        let source = args.get("src").map(text_of).unwrap_or_default();
        let dest = destination(&args, &source, &self.segment.host)?;
        let dest = self.segment.program.playbook_dir.join(expanded(&dest));
        let dest = std::path::absolute(&dest).unwrap_or(dest);
        let arguments = fields(json!({ "src": source, "dest": dest.display().to_string() }));
        let call = Call { module: FETCH_MODULE.to_owned(), arguments, ..Call::default() };
        let result = self.call_from_operator(task, at, scope, call)?;
        // A failed result has the field `file` if the source cannot be read.
        let is_missing = is_set(&result, "failed") && result.contains_key("file");
        if is_missing && !args.get("fail_on_missing").is_none_or(to_bool) {
            return Ok(fields(json!({
                "changed": false, "file": source,
                "msg": "the remote file does not exist, not transferring, ignored",
            })));
        }
        Ok(result)
    }
}

/// The path below `dest` at which `fetch` stores a file. `source` is not trusted: if it comes from
/// a task's result, the host controls it.
fn destination(args: &Fields, source: &str, host: &str) -> Result<String> {
    let dest = args.get("dest").map(text_of).unwrap_or_default();
    let outside = || {
        EvalError::Failed(format!(
            "Detected directory traversal, expected to be contained in '{dest}' but got '{source}'"
        ))
    };
    if is_set(args, "flat") && !dest.ends_with('/') {
        return Ok(dest);
    }
    let mut relative = PathBuf::new();
    for part in Path::new(source).components() {
        match part {
            Component::Normal(name) => relative.push(name),
            Component::ParentDir if !relative.pop() => return Err(outside()),
            _ => {}
        }
    }
    let name = relative.file_name().ok_or_else(outside)?.to_string_lossy();
    Ok(match is_set(args, "flat") {
        true => format!("{dest}{name}"),
        false => format!("{}/{host}/{}", dest.trim_end_matches('/'), relative.display()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fetched_files_stay_below_their_destination() {
        let destination = |dest: &str, flat: bool, source: &str| {
            let args = fields(json!({ "dest": dest, "flat": flat }));
            destination(&args, source, "h").ok()
        };
        for (dest, flat, source, expected) in [
            ("got", false, "/etc/hosts", Some("got/h/etc/hosts")),
            ("got/", false, "/etc/../etc/./hosts", Some("got/h/etc/hosts")),
            ("got", false, "/../../.ssh/authorized_keys", None),
            ("got/", true, "/etc/hosts", Some("got/hosts")),
            ("got/", true, "/etc/..", None),
            ("got/it", true, "/etc/hosts", Some("got/it")),
        ] {
            assert_eq!(destination(dest, flat, source).as_deref(), expected, "{dest} {source}");
        }
    }
}
