"""Gives the links of a case owners, and lets its paths lead through a link such as a deploy user's `current`."""

import os
import re

from case import TOP

REFUSAL = "belongs neither to root nor to the owner of its target"
LINK = "/deploy/current"
# The user `sys`, who owns no file of a case.
STRANGER = 3


def add(args, random):
    """Returns the arguments with the new paths. It has its own random numbers, so the kept seeds keep their cases."""
    for folder, folders, files in os.walk(TOP):
        for path in sorted(os.path.join(folder, name) for name in folders + files):
            if os.path.islink(path) and os.path.exists(path):
                os.lchown(path, random.choice([0, os.stat(path).st_uid, os.stat(path).st_uid, 0, STRANGER]), -1)
    if random.random() < 0.6:
        return args
    owner = random.choice([0, 1, 1])
    os.mkdir(os.path.dirname(LINK))
    os.chown(os.path.dirname(LINK), owner, 2)
    os.chmod(os.path.dirname(LINK), random.choice([0o755, 0o775]))
    os.chown(TOP, owner, 0)
    os.symlink(random.choice([TOP, f"..{TOP}"]), LINK)
    os.lchown(LINK, random.choice([0, owner, owner, owner, STRANGER]), -1)
    # git compares the address of its remote.
    return {name: re.sub(f"^{TOP}/", f"{LINK}/", value) if isinstance(value, str) and name != "repo" else value for name, value in args.items()}


def resolve(path, files):
    """The path without links."""
    done = ""
    for name in path.strip("/").split("/"):
        done = os.path.normpath(f"{done}/{name}".replace("//", "/"))
        if done in files and files[done].mode[0] == "l":
            done = resolve(os.path.join(os.path.dirname(done), files[done].content.decode()), files)
    return done


def is_foreign(message, files):
    """Whether the link that a refusal names really has another owner than root and than its target."""
    named = re.search(f"the link (.*) {REFUSAL}", message)[1]
    link = os.path.join(resolve(os.path.dirname(named), files), os.path.basename(named))
    target = resolve(link, files)
    while target not in files:
        target = os.path.dirname(target)
    return files[link].owner[0] not in (0, files[target].owner[0])
