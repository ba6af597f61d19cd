"""Calls each method of chronos-python, for Chronos 3 and then for Chronos 2."""

import os
import sys
import time

server, credentials, os.environ["HTTPLIB2_CA_CERTS"] = sys.argv[1:]

import chronos

user, password = credentials.split(":", 1)

for version in ["v1", None]:
    client = chronos.connect(server, "https", user, password, scheduler_api_version=version)
    common = {"command": "true", "owner": "ops@example.com", "disabled": False, "async": False}
    client.add({"name": "the parent", "schedule": "R/2999-01-01T00:00:00Z/P1D", **common})
    client.add({"name": "child", "parents": ["the parent"], **common})
    client.update({**client.search(name="PARENT")[0], "command": "echo changed"})
    assert [job["command"] for job in client.list()] == ["true", "echo changed"]

    client.run("the parent")
    deadline = time.monotonic() + 60
    while client.search(name="child")[0]["successCount"] == 0:
        assert time.monotonic() < deadline, client.scheduler_graph()
        time.sleep(0.1)
    assert client.scheduler_graph().splitlines() == [
        "node,child,success,idle",
        "node,the parent,success,idle",
        "link,the parent,child",
    ]
    assert client.job_stat("child")["histogram"]["count"] == 1
    for figure in ["99th", "98th", "95th", "75th", "median", "mean"]:
        times = getattr(client, f"scheduler_stat_{figure}")()
        assert sorted(job["jobNameLabel"] for job in times) == ["child", "the parent"]
    assert "gauges" in client.metrics()

    client.delete_tasks("child")
    client.delete("child")
    client.delete("the parent")
    assert client.list() == []
