#[test]
fn scratch() {
    let vars: serde_json::Value =
        serde_json::from_str(&std::fs::read_to_string("/tmp/flt_vars").unwrap()).unwrap();
    let mut out = String::new();
    for l in std::fs::read_to_string("/tmp/flt_cases").unwrap().lines() {
        out += &match crate::tests::render(&format!("{{{{ [{l}] | string }}}}"), &vars, false) {
            Ok(v) => v.to_string(),
            Err(e) => serde_json::json!(format!("ERR {:?} {e}", e.kind)).to_string(),
        };
        out.push('\n');
    }
    std::fs::write("/tmp/flt_ours", out).unwrap();
}
