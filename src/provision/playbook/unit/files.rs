//! Tasks on remote hosts that use files of the operator's machine.

use super::harness::{RunLog, Site, remote};
use crate::run::RunOptions;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;

/// Runs the play on hosts that receive files from the operator's machine.
fn run_remotely(site: &Site, hosts: &str) -> RunLog {
    site.run_with(hosts, remote()).normalized()
}

fn read(site: &Site, name: &str) -> String {
    std::fs::read_to_string(site.path(name)).unwrap()
}

#[test]
fn files_are_sent_with_their_calls() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  vars: {out: '{{ playbook_dir }}/out', name: x}
  gather_facts: no
  tasks:
  - {name: dir, file: {path: '{{ out }}', state: directory}}
  - {name: one, copy: {src: x, dest: '{{ out }}/one'}}
  - {name: loop, copy: {src: '{{ item.from }}', dest: '{{ out }}/{{ item.to }}'}, loop: [{from: x, to: a}, {from: y, to: b}]}
  - {name: template, template: {src: t.j2, dest: '{{ out }}/t'}}
",
        ),
        ("files/x", "x\n"),
        ("files/y", "y\n"),
        ("templates/t.j2", "{{ name }}\n"),
    ]);
    let log = run_remotely(&site, "a\n");
    assert_eq!(
        log.text(),
        "dir: a=changed\none: a=changed\nloop: a=changed\ntemplate: a=changed\n"
    );
    let files = ["one", "a", "b", "t"].map(|name| read(&site, &format!("out/{name}")));
    assert_eq!(files, ["x\n", "x\n", "y\n", "x\n"]);
}

#[test]
fn files_that_the_play_changes_are_read_again() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  vars: {out: '{{ playbook_dir }}/out'}
  gather_facts: no
  tasks:
  - {name: new, copy: {content: new, dest: '{{ out }}/new'}}
  - {name: fetch, fetch: {src: '{{ out }}/new', dest: '{{ playbook_dir }}/files/x', flat: yes}}
  - {name: copy, copy: {src: x, dest: '{{ out }}/copied'}}
",
        ),
        ("files/x", "old"),
        ("out/present", ""),
    ]);
    let text = run_remotely(&site, "a\n").text();
    assert_eq!(text, "new: a=changed\nfetch: a=changed\ncopy: a=changed\n");
    assert_eq!(read(&site, "out/copied"), "new");
}

/// Host `a` is slower and fetches its file last, but host `b` must still be able to copy that file.
#[test]
fn all_hosts_can_read_fetched_files() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  vars: {out: '{{ playbook_dir }}/out'}
  gather_facts: no
  tasks:
  - {name: wait, command: 'sleep {{ delay }}'}
  - {name: fetch, fetch: {src: '{{ out }}/{{ inventory_hostname }}', dest: '{{ playbook_dir }}/files/', flat: yes}}
  - {name: copy, copy: {src: a, dest: '{{ out }}/copied-{{ inventory_hostname }}'}}
",
        ),
        ("out/a", "of a"),
        ("out/b", "of b"),
    ]);
    assert_eq!(
        run_remotely(&site, "a delay=0.3\nb delay=0\n").text(),
        "\
wait: a=changed b=changed
fetch: a=changed b=changed
copy: a=changed b=changed
"
    );
    assert_eq!(read(&site, "out/copied-b"), "of a");
}

#[test]
fn templates_include_files_beside_them() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: template, template: {src: sub/t.j2, dest: '{{ playbook_dir }}/out'}}
",
        ),
        ("templates/sub/t.j2", "{% include 'part.j2' %}, {% include 'common.j2' %}.\n"),
        ("templates/sub/part.j2", "part\n"),
        ("templates/common.j2", "common\n"),
    ]);
    assert_eq!(run_remotely(&site, "a\n").text(), "template: a=changed\n");
    assert_eq!(read(&site, "out"), "part, common.\n");
}

#[test]
fn templates_can_have_another_encoding() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: template, template: {src: t.j2, dest: '{{ playbook_dir }}/out', output_encoding: latin-1}}
",
        ),
        ("templates/t.j2", "gr{{ 'ü' }}n\n"),
    ]);
    assert_eq!(run_remotely(&site, "a\n").text(), "template: a=changed\n");
    assert_eq!(std::fs::read(site.path("out")).unwrap(), b"gr\xfcn\n");
}

#[test]
fn templates_see_properties_of_their_file() {
    let site = Site::new(&[
        (
            "site.yml",
            r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: template, template: {src: t.j2, dest: '{{ playbook_dir }}/out'}}
  - {name: lookup, debug: {msg: "{{ lookup('template', 't.j2') }}"}}
"#,
        ),
        ("templates/t.j2", "{{ ansible_managed }}{{ template_mtime.year > 2000 }}"),
    ]);
    let options = |text: &str| RunOptions { managed_text: Some(text.to_owned()), ..remote() };
    let text = site.run_with("a\n", options("100%% of {file} ")).normalized().text();
    assert_eq!(text, "template: a=changed\nlookup: a=100% of t.j2 True\n");
    assert_eq!(read(&site, "out"), "100% of t.j2 True");
    let text = site.run_with("a\n", remote()).normalized().text();
    assert_eq!(text, "template: a=changed\nlookup: a=Ansible managedTrue\n");
}

#[test]
fn files_of_roles_have_priority_over_folders() {
    let site = Site::new(&[
        (
            "site.yml",
            "- {hosts: all, gather_facts: no, roles: [r], tasks: [{import_role: {name: r, tasks_from: more}}]}\n",
        ),
        ("roles/r/tasks/main.yml", "- import_tasks: main/one.yml\n"),
        ("roles/r/tasks/main/one.yml", "- {name: one, debug: {msg: '{{ x }}{{ y }}'}}\n"),
        ("roles/r/tasks/main/two.yml", "- {name: never, debug: {msg: x}}\n"),
        ("roles/r/tasks/more.yml", "- {name: more, debug: {msg: x}}\n"),
        ("roles/r/tasks/more/two.yml", "- {name: never, debug: {msg: x}}\n"),
        ("roles/r/defaults/main/one.yml", "x: 1\n"),
        ("roles/r/defaults/main/inner/two.yml", "y: 2\n"),
        ("roles/r/defaults/main/.one.yml.swp", "{"),
        ("roles/r/defaults/main/.hidden", "{"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "r : one: a=12\nr : more: a=x\n");
}

#[test]
fn variables_of_folders_are_included() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: deep, include_vars: {dir: vars/d, name: deep, ignore_files: [old.yml], ignore_unknown_extensions: yes}}
  - {name: flat, include_vars: {dir: vars/d, name: flat, depth: 1, extensions: [yml, conf]}}
  - {name: see, debug: {msg: '{{ deep.b }}{{ deep | length }} {{ flat.b }}{{ flat | length }}'}}
",
        ),
        ("vars/d/a.yml", "{a: 1, b: 1}\n"),
        ("vars/d/b.conf", "c: 1\n"),
        ("vars/d/old.yml", "d: 1\n"),
        ("vars/d/inner/a.yml", "b: 2\n"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "deep: a=ok\nflat: a=ok\nsee: a=22 14\n");
}

#[test]
fn jinja_path_tests_read_files_of_the_operators_machine() {
    let site = Site::new(&[
        (
            "site.yml",
            r#"- hosts: all
  gather_facts: no
  vars: {x: '{{ playbook_dir }}/x', y: '{{ playbook_dir }}/y'}
  tasks:
  - {name: same, debug: {msg: "{{ x is same_file(playbook_dir ~ '/./x') }} {{ x is same_file(y) }}"}}
  - {name: encrypted, debug: {msg: '{{ x is vaulted_file }} {{ y is vaulted_file }}'}}
"#,
        ),
        ("x", "$ANSIBLE_VAULT;1.1;AES256\n00\n"),
        ("y", "y\n"),
    ]);
    let text = run_remotely(&site, "a\n").text();
    assert_eq!(text, "same: a=True False\nencrypted: a=True False\n");
}

#[test]
fn included_dictionaries_can_be_merged() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  vars: {d: {a: 1}}
  tasks:
  - {name: merge, include_vars: {file: '{{ item }}', hash_behaviour: merge}, loop: [one.yml, two.yml]}
  - {name: see, debug: {msg: '{{ d.a }}{{ d.b }}{{ d.c }}'}}
",
        ),
        ("vars/one.yml", "d: {b: 2}\n"),
        ("vars/two.yml", "d: {c: '{{ 1 + 2 }}'}\n"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "merge: a=ok\nsee: a=123\n");
}

#[test]
fn lookups_find_files_and_their_values() {
    let site = Site::new(&[
        (
            "site.yml",
            r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: glob, debug: {msg: "{{ query('fileglob', '*+.d') | map('basename') | join(' ') }}"}}
  - {name: first, debug: {msg: "{{ lookup('first_found', files=['a', 'b'], paths=['one', 'two']) | basename }}"}}
  - {name: csv, debug: {msg: "{{ lookup('csvfile', 'x file=t.csv delimiter=, col=0 keycol=1') }}"}}
  - {name: ini, debug: {msg: "{{ lookup('ini', 'User1', section='one', file='t.ini') }}"}}
  - {name: all, debug: {msg: "{{ query('ini', 'user', section='one', file='t.ini', re=true) | join(' ') }}"}}
  - {name: cased, debug: {msg: "{{ lookup('ini', 'U.* section=one file=t.ini re=yes case_sensitive=yes') }}"}}
"#,
        ),
        ("files/other", ""),
        ("a+.d", ""),
        (".b+.d", ""),
        ("one/b", ""),
        ("two/a", ""),
        ("files/t.csv", "a,b\n\"1,\"\"2\"\"\",x\n"),
        (
            "files/t.ini",
            "\
[one]
# user0 = no
user1 = a
User2: b
no_user = c
[two]
user3 = d
",
        ),
    ]);
    let expected = r#"glob: a=a+.d
first: a=b
csv: a=1,"2"
ini: a=a
all: a=a b
cased: a=b
"#;
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

#[test]
fn first_found_and_fetch_keep_symlinks() {
    let site = Site::new(&[
        (
            "site.yml",
            r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: first, debug: {msg: "{{ lookup('first_found', ['no', 'link']) | basename }}"}}
  - {name: fetch, fetch: {src: '{{ playbook_dir }}/new', dest: '{{ playbook_dir }}/files/link', flat: yes}}
"#,
        ),
        ("files/target", "old"),
        ("new", "new"),
    ]);
    std::os::unix::fs::symlink("target", site.path("files/link")).unwrap();
    assert_eq!(site.run("a\n").normalized().text(), "first: a=link\nfetch: a=changed\n");
    assert_eq!(read(&site, "files/target"), "new");
}

#[test]
fn folders_are_copied_with_links_or_their_targets() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: links, copy: {src: all/, dest: '{{ playbook_dir }}/links', local_follow: no}}
  - {name: again, copy: {src: all/, dest: '{{ playbook_dir }}/links', local_follow: no}}
  - {name: targets, copy: {src: all/, dest: '{{ playbook_dir }}/targets'}}
",
        ),
        ("files/all/x", "x"),
    ]);
    std::os::unix::fs::symlink("x", site.path("files/all/link")).unwrap();
    let text = run_remotely(&site, "a\n").text();
    assert_eq!(text, "links: a=changed\nagain: a=ok\ntargets: a=changed\n");
    assert_eq!(std::fs::read_link(site.path("links/link")).unwrap(), Path::new("x"));
    assert!(!site.path("targets/link").is_symlink());
    assert_eq!(read(&site, "targets/link"), "x");
}

#[test]
fn copying_a_file_with_a_non_utf8_name_is_an_error() {
    use std::os::unix::ffi::OsStrExt as _;
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: folder, copy: {src: all/, dest: '{{ playbook_dir }}/out/'}}
",
        ),
        ("files/all/x", "x"),
    ]);
    let name = std::ffi::OsStr::from_bytes(b"caf\xe9");
    std::fs::write(site.path("files/all").join(name), "x").unwrap();
    let text = site.run("a\n").normalized().text();
    assert!(text.starts_with("folder: a=failed(") && text.contains("not UTF-8"), "{text}");
}

#[test]
fn non_module_files_in_library_are_ignored() {
    let module = |text: &str| format!("#!/bin/sh\n# WANT_JSON\necho '{{\"msg\": \"{text}\"}}'\n");
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: run, probe: {}, register: r}
  - {name: see, debug: {msg: '{{ r.msg }}'}}
",
        ),
        ("library/probe.sh", &module("new")),
        ("library/probe.sh~", &module("old")),
        ("library/probe.md", "# Probe\n"),
        ("library/probe.ps1", "exit 1\n"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "run: a=ok\nsee: a=new\n");
}

/// Lossy decoding would corrupt the files that tasks write from this data.
#[test]
fn file_and_pipe_lookups_keep_non_utf8_data() {
    let site = Site::new(&[
        (
            "site.yml",
            r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: file, copy: {content: "{{ lookup('file', 'x') }}", dest: '{{ playbook_dir }}/out'}}
  - {name: pipe, copy: {content: "{{ lookup('pipe', 'cat files/x') }}", dest: '{{ playbook_dir }}/out'}}
"#,
        ),
        ("files/x", ""),
    ]);
    std::fs::write(site.path("files/x"), b"p\xe4ss").unwrap();
    assert_eq!(site.run("a\n").normalized().text(), "file: a=changed\npipe: a=ok\n");
    assert_eq!(std::fs::read(site.path("out")).unwrap(), b"p\xe4ss");
}

/// The server is on this machine, and answers one request.
#[test]
fn url_lookup_returns_lines() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let headers = BufReader::new(&stream).lines().map(Result::unwrap);
        headers.take_while(|line| !line.is_empty()).for_each(drop);
        let text = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\nConnection: close\r\n\r\na\nb\n";
        stream.write_all(text.as_bytes()).unwrap();
    });
    let play = format!(
        r#"- hosts: all
  gather_facts: no
  tasks:
  - {{name: url, debug: {{msg: "{{{{ lookup('url', 'http://{address}/', use_proxy=false) }}}}"}}}}
"#
    );
    assert_eq!(Site::new(&[("site.yml", &play)]).run("a\n").normalized().text(), "url: a=a,b\n");
    server.join().unwrap();
}

/// The server is on this machine, and returns the body that it receives.
#[test]
fn multipart_forms_upload_files_of_the_operators_machine() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = std::thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let mut reader = BufReader::new(&stream);
        let mut headers = String::new();
        // An empty line ends the headers.
        while reader.read_line(&mut headers).unwrap() > 2 {}
        let length = headers.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.unwrap().parse().unwrap()];
        reader.read_exact(&mut body).unwrap();
        let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len());
        (&stream).write_all(&[head.as_bytes(), &body[..]].concat()).unwrap();
    });
    let play = "- hosts: all\n  gather_facts: no\n  tasks:\n\
                \x20 - name: send\n    register: sent\n    uri:\n\
                \x20     {url: 'http://ADDRESS/', method: POST, use_proxy: no, return_content: yes,\n\
                \x20      body_format: form-multipart, body: {a: {filename: x.bin}, b: text}}\n\
                \x20 - {name: see, debug: {msg: '{{ \"of x\" in sent.content and \"x.bin\" in sent.content }}'}}\n";
    let play = play.replace("ADDRESS", &address);
    let site = Site::new(&[("site.yml", &play), ("files/x.bin", "of x")]);
    assert_eq!(run_remotely(&site, "a\n").text(), "send: a=ok\nsee: a=True\n");
    server.join().unwrap();
}
