use super::ansible::Ansible;
use mesoform_inventory::{ExtraVars, Inventory};

/// Ansible and this crate accept the same INI lines, apart from the known differences.
#[test]
#[ignore = "needs ansible"]
fn same_lines_are_refused() {
    const REFUSED: &[&str] = &[
        "[ g ]",
        "[g:foo]",
        "[g] ; c",
        "[g",
        "[]",
        "[g:]",
        "[:vars]",
        "[a:c]-[1:2]",
        "h key = v",
        "h1 h2",
        "h x",
        "[x:vars]\na=1",
        "[x:children]\ny",
        "[a:children]\nb\n[b:children]\na",
        "[a:children]\na",
        "[a:children]\nall",
        "h[1:]",
        "h[01:3]",
        "h[c:a]",
        "h[1]",
        "h[a:3]",
        "h[1:3:0]",
        "h[1:3:x]",
        "h[1:2",
        "h:",
        "---",
        "h 'x",
        "h \"x",
        "h x=\\",
        "\"\" x=1",
        "[g:children]\na b",
        "[g:vars]\nword",
        "[g]\n[g:children]\nweb[1:2]",
        "[::1]",
        "[g:children]\na:b",
        "[g]\n[g:vars]\nansible_group_priority=high",
    ];
    const ACCEPTED: &[&str] = &[
        "",
        "# c",
        "h",
        "h:22",
        "[g]#c",
        "[g]  # c",
        "h x=1 # c",
        "h x=",
        "h x==",
        "h x='a b'",
        "h#c",
        "[g:vars]\n[g]",
        "[g:children]\nb # c\n[b]",
        "[g:hosts]\nh",
        "[a.b-c]\nh",
        "h[5:2]",
        "h[:2]",
        "h[1:03]",
        "[::1]:22",
        "u@h",
        "h-",
        "h_",
        "*",
        "h,",
        "h/x",
        "[g]\n[g:vars]\nk k2 = v",
        "[all:children]\ng\n[g]",
        "[ungrouped:children]\ng\n[g]\nh",
        "[g]\ng",
        "h x=1 x=2",
        "ü",
        "[g]\n[g:vars]\nansible_group_priority='7'",
        "[a:children]\nb\nb\n[b]",
        "[\u{fc}]\nh",
    ];
    /// Ansible accepts these lines, but this crate refuses them.
    const ACCEPTED_ONLY_BY_ANSIBLE: &[&str] = &[
        "h x=1\nh:ssh",
        "x=1 y=2",
        "h:0",
        "h:70000",
        "web[:2]:22",
        "a:b:c",
        "[g:vars]\n=1\n[g]",
        "h =",
        "h]",
        "h =1",
        "h ansible_host=a\n[g]\nh ansible_host=b",
    ];
    let Some(ansible) = Ansible::find() else { return };
    let folder = tempfile::tempdir().unwrap();
    let texts: Vec<&str> = [REFUSED, ACCEPTED, ACCEPTED_ONLY_BY_ANSIBLE].concat();
    let paths: Vec<String> = (0..texts.len())
        .map(|index| folder.path().join(format!("{index}.ini")).to_str().unwrap().to_owned())
        .collect();
    for (path, text) in paths.iter().zip(&texts) {
        std::fs::write(path, text).unwrap();
    }
    let inputs: Vec<Vec<&str>> = paths.iter().map(|path| vec![path.as_str()]).collect();
    // A result is null if Ansible refuses the file.
    let results = ansible.run_oracle("select", &inputs);
    let mut mismatches = Vec::new();
    for ((path, text), result) in paths.iter().zip(&texts).zip(results) {
        let ansible_accepts = !REFUSED.contains(text);
        if result.is_null() == ansible_accepts {
            mismatches.push(format!("Ansible: {text:?} is accepted: {}", !result.is_null()));
        }
        let ours = Inventory::load(path, &ExtraVars::default());
        if ours.is_ok() != (ansible_accepts && !ACCEPTED_ONLY_BY_ANSIBLE.contains(text)) {
            mismatches.push(format!("this crate: {text:?} is accepted: {}", ours.is_ok()));
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}
