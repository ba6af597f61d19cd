"""Cases for the modules that write whole files and trees."""

import hashlib
import os

from case import NAMES, TOP, URL, attributes, chance, file_to_edit, generator, path_in, pick, shell, some, tree, write

VALIDATE = ["true %s", "grep -q one %s"]


def writing():
    return attributes() | some(0.2, force=[False], backup=[True], follow=[True], validate=VALIDATE, mode=["preserve"])


@generator
def file():
    folder, state = tree("to"), pick("absent", "absent", "directory", "directory", "file", "touch", "link", "link", "hard", None)
    if chance(0.15):
        shell("rm -f to/a.log; " + pick("ln -s missing to/a.log", "echo x >other; ln other to/a.log"))
    path = pick(path_in(folder), folder + {"directory": "/app/data", "absent": "/data"}.get(state, "/a.log"))
    args = {"path": path + pick("", "", "/") * (state in ("absent", "directory"))} | attributes()
    if state in ("link", "hard"):
        args |= {"src": pick(write(f"{TOP}/target", "x"), path_in(tree("from")), pick(*(name for name in NAMES if not path.endswith(name))))}
        args |= some(0.7, force=[True])
    if state == "directory":
        args |= some(0.5, recurse=[True])
    args |= some(0.15, modification_time=["preserve", "202001020304.05"], follow=[False])
    return args | ({"state": state} if state else {})


@generator
def copy():
    source, dest = tree("from"), tree("to")
    args = writing() | some(directory_mode=["0750"])
    if chance(0.2):
        args = {name: value for name, value in args.items() if value != "preserve"}
        return args | {"content": pick("", "one\n", "ä", {"a": [1, True]}, 5), "dest": file_to_edit(["one"])}
    args |= some(0.4, remote_src=[True])
    if chance(0.4):
        return args | {"src": write(f"{source}/a.log", "one\n"), "dest": pick(path_in(dest), dest + "/app/data/", file_to_edit(["one"]))}
    args.pop("validate", None)
    return args | some(local_follow=[True, False]) | {"src": source + pick("/", "/", "/app", ""), "dest": dest + pick("", "/", "", "/new")}


@generator
def template():
    source = write(f"{TOP}/a.log", pick("{{ 'one' }}\n", "{{ 1 + 1 }}", "  {% if 1 %}\none\n{% endif %}\n\n", "ä\r\n{{ 1 }}\r\n"))
    options = some(0.2, trim_blocks=[False], lstrip_blocks=[True], newline_sequence=["\r\n"], output_encoding=["latin-1"])
    return {"src": source, "dest": pick(file_to_edit(["one"]), path_in(tree("to")))} | writing() | options


@generator
def fetch():
    dest = tree("to") + pick("", "/", "/a.log", "/.env", "/new/")
    return {"src": path_in(tree("from")), "dest": dest} | some(0.5, flat=[True], fail_on_missing=[False])


@generator
def assemble():
    args = some(delimiter=["--", "#\\n", ""], regexp=["log$", "^[ab]"], ignore_hidden=[True], remote_src=[False], backup=[True])
    return {"src": tree("from"), "dest": file_to_edit(["one"])} | args | attributes() | some(0.15, validate=VALIDATE)


@generator
def tempfile():
    return {"path": tree("to") + pick("", "/", "/app"), "prefix": "random."} | some(state=["directory"], suffix=[".x"])


@generator
def acl():
    folder = tree("to")
    if chance(0.5):
        shell("setfacl -R -m user:daemon:rw to")
    args = pick({"state": "absent"}, *({"state": "present", "permissions": it} for it in ("rw", "r-X")))
    args |= some(default=[True], recursive=[True], follow=[False], recalculate_mask=["mask", "no_mask"])
    return args | {"path": path_in(folder), "etype": pick("user", "group"), "entity": "daemon"}


@generator
def archive():
    folder = tree("from")
    paths = [pick(folder, folder + "/", folder + "/*", folder + "/*/*.log", path_in(folder)) for _ in range(pick(1, 1, 2))]
    args = some(format=["tar", "zip", "bz2"], remove=[True], force_archive=[True], exclude_path=[[path_in(folder)]])
    args |= some(exclusion_patterns=[["*.log"], ["*/data"], ["*data*"], [".env"]])
    return {"path": paths} | some(0.9, dest=[f"{TOP}/archive"]) | args | attributes()


@generator
def unarchive():
    tree("from")
    tree("from/app", 1)
    name = pick("a.tar", "a.tar.gz", "a.zip")
    if name == "a.zip":
        # The original crashes on such names.
        shell("find from -name '*ä*' -delete")
    shell(f"cd from; {'zip -qry' if name == 'a.zip' else 'tar --sort=name -caf'} ../{name} {pick('.', '*', 'app')}; rm -r ../from")
    args = pick(some(0.7, exclude=[["*.log"], ["app/data"], [".env"], ["app/data/*"], ["app/.env"]]), some(include=[["app"], ["app/a.log"]]))
    if name != "a.zip":
        args |= some(extra_opts=[["--strip-components=1"], ["--no-same-owner"], ["--exclude=b ä.txt"], ["--exclude", "data"]])
    args |= some(0.2, remote_src=[True], keep_newer=[True], creates=[f"{TOP}/to/app/a.log"])
    return {"src": f"{TOP}/{name}", "dest": tree("to")} | args | attributes()


def download():
    write(f"{TOP}/web/a.log", "one\n")
    dest = pick(file_to_edit(["one"]), path_in(tree("to")))
    return {"url": URL + ("/a.log" if chance(0.8) else "/missing"), "dest": dest} | attributes() | some(force=[True])


@generator
def get_url():
    sums = ["sha256:" + hashlib.sha256(content).hexdigest() for content in (b"one\n", b"one\n", b"two")]
    return download() | some(checksum=sums, backup=[True])


@generator
def uri():
    return download() | some(status_code=[[200, 304], [200, 404]]) | some(0.15, creates=[f"{TOP}/to/app"], removes=[f"{TOP}/to/data"])


@generator
def git():
    tree("from", 1)
    os.chown(f"{TOP}/from", 0, 0)
    commit = "git add -A; git -c user.name=test -c user.email=test@example.com commit -qm change"
    shell(f"cd from; git init -q --template= -b main; echo 1 >version; {commit}; git tag v1; git branch stable")
    if chance(0.7):
        change = pick("", "echo x >version", "echo x >untracked", "echo x >added", "rm version", f"echo x >own; {commit}")
        shell(f"git clone -q --template= from to; cd to; {change}")
    elif chance(0.3):
        tree("to", 0)
    shell(f"cd from; echo 2 >added; {commit}")
    args = some(version=["main", "v1", "stable"], force=[True]) | some(0.15, update=[False], depth=[1], umask=["027"])
    return {"repo": f"file://{TOP}/from", "dest": f"{TOP}/to"} | args
