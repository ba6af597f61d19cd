use crate::{ExtraVars, Inventory};
use std::path::Path;

fn load(text: &str) -> Result<Inventory, String> {
    let loaded = Inventory::parse(text, Path::new("hosts.ini"), &ExtraVars::default());
    loaded.map_err(|errors| errors.to_string())
}

/// A file with all kinds of errors.
#[test]
fn all_errors_are_reported_in_order() {
    let text = r#"
web1 ansible_host=10.0.0.1
h key = v
h1 h2
[ spaced ]
skipped
[web:hosting]
[web:children]
mesos_master
two words
[mesos_masters]
web1 ansible_host=10.0.0.2
m[3:1:0] x=1
m:99999
m 'open
m x=1 \
[nowhere:vars]
x=1
[web:vars]
no assignment
= 5
ansible_group_priority=high
[a:children]
b
[b:children]
a
"#;
    insta::assert_snapshot!(load(text).unwrap_err(), @r"
        hosts.ini:3:3: 'key' is not a variable; write key=value after the host name, without spaces around the =, and each host on its own line
        hosts.ini:3:7: the name before the = is missing
        hosts.ini:3:9: 'v' is not a variable; write key=value after the host name, without spaces around the =, and each host on its own line
        hosts.ini:4:4: 'h2' is not a variable; write key=value after the host name, without spaces around the =, and each host on its own line
        hosts.ini:5: '[ spaced ]' is not a valid section; write [group], [group:children] or [group:vars] without spaces; only a # comment may follow
        hosts.ini:7: 'hosting' is not a section type; write [web], [web:children] or [web:vars]
        hosts.ini:9: [web:children] contains the undeclared group 'mesos_master'; did you mean 'mesos_masters'?
        hosts.ini:10: 'two words' is not a valid group name; write one name per line in a :children section
        hosts.ini:12:6: the host 'web1' has two addresses: 10.0.0.2 here and 10.0.0.1 at hosts.ini:2:6; use different names for two machines, or remove one address
        hosts.ini:13:1: the range in 'm[3:1:0]' is not valid: the step must be a number of at least 1
        hosts.ini:14:1: the port 99999 is not in the range 1 to 65535
        hosts.ini:15: a quote is not closed; write a \ before a literal quote
        hosts.ini:16: the line ends with a \, but a host cannot continue on the next line; write all its variables on one line, or \\ for a literal backslash
        hosts.ini:17: [nowhere:vars] belongs to an undeclared group; declare it with [group]
        hosts.ini:20: 'no assignment' is not a variable; write key=value in a :vars section
        hosts.ini:21: the name before the = is missing
        hosts.ini:22:1: ansible_group_priority must be a whole number, not 'high'
        hosts.ini:26: the groups form a cycle: a > b > a; remove one of these :children lines
        ");
}

/// Hosts that are listed in a `:children` section by mistake count as undeclared groups, and there
/// can be thousands of them.
#[test]
fn only_the_first_undeclared_groups_get_suggestions() {
    let children: String = (10..100).map(|number| format!("production_web{number}\n")).collect();
    let error = load(&format!("[production_web]\n[all:children]\n{children}")).unwrap_err();
    assert_eq!(error.lines().count(), 90);
    assert_eq!(error.matches("did you mean 'production_web'?").count(), 10);
}

#[test]
fn mesos_inventory_is_parsed() {
    let text = "[mesos_masters]\nm1 zoo_id=1\nm2 zoo_id=2\n[mesos_slaves]\nm1\ns[1:2]\n\
                [all:vars]\nansible_user=root\n";
    let inventory = load(text).unwrap();
    let m1 = inventory.host("m1").unwrap();
    assert_eq!(m1.var("zoo_id").unwrap().as_u64(), Some(1));
    assert_eq!(m1.var("zoo_id").unwrap().origin.line, Some(2));
    assert_eq!(m1.groups().collect::<Vec<_>>(), ["mesos_masters", "mesos_slaves"]);
    assert!(m1.in_group("mesos_slaves") && m1.in_group("all") && !m1.in_group("web"));
    let names: Vec<_> = inventory.hosts().map(crate::Host::name).collect();
    assert_eq!(names, ["m1", "m2", "s1", "s2"]);
    assert_eq!(inventory.var("ansible_user").unwrap().as_text().as_deref(), Some("root"));
}

#[test]
fn suspicious_lines_cause_notices() {
    let inventory = load("h:22\n[a]\nh:23\nx[5:2]\n[h]\n").unwrap();
    let notices: Vec<_> = inventory.notices().iter().map(ToString::to_string).collect();
    assert_eq!(notices.len(), 3, "{notices:?}");
    assert_eq!(inventory.host("h").unwrap().port(), Some(22));
}

#[test]
fn host_named_like_its_group_causes_no_notice_if_it_is_the_only_member() {
    let notices = |text: &str| load(text).unwrap().notices().len();
    assert_eq!(notices("[db]\ndb ansible_host=10.0.0.1\n[web]\nweb\nw2\n"), 0);
    assert_eq!(notices("[db]\ndb ansible_host=10.0.0.1\nd2\n"), 1);
}

/// The values are parsed as in Ansible. mesoform adds a warning, which does not contain the value.
#[test]
fn comment_within_a_value_causes_a_notice() {
    let text = "h ansible_ssh_pass=winter#2025 ansible_user=deploy\n\
                g ansible_ssh_pass='winter#2025' # a comment\n\
                [all:vars]\nansible_user = root # the admin\nother = a # b\n";
    let inventory = load(text).unwrap();
    let notices: Vec<_> = inventory.notices().iter().map(ToString::to_string).collect();
    insta::assert_snapshot!(notices.join("\n"), @r"
    hosts.ini:1:3: the # in the value of ansible_ssh_pass starts a comment, so the rest of the line is ignored; write ansible_ssh_pass='…' if the # belongs to the value, and a blank before the # if not
    hosts.ini:4:1: the value of ansible_user contains the # and the text after it; write a comment on its own line
    ");
    let password = |host| inventory.connection(host).unwrap().password.unwrap();
    assert_eq!(password("h").expose(), "winter");
    assert_eq!(password("g").expose(), "winter#2025");
}
