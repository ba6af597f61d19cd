"""Calls the scheduler at the URL in the first argument. Its agent has four cores, and its tasks start at once."""

import collections.abc
import faulthandler
import queue
import sys
import threading
import time

import requests
from marathon import MarathonApp, MarathonClient, MarathonConstraint, NotFoundError
from marathon.models import MarathonGroup, MarathonHealthCheck
from marathon.models.container import MarathonContainer

# The client uses this alias, which Python 3.10 has removed.
collections.Iterable = collections.abc.Iterable

faulthandler.dump_traceback_later(60, exit=True)
url = sys.argv[1]
client = MarathonClient(url)
events = queue.Queue()


def follow_events():
    try:
        for event in MarathonClient(url).event_stream():
            events.put(event)
    except Exception as error:
        events.put(error)


def expect_event(event_type):
    while True:
        event = events.get()
        if isinstance(event, Exception):
            raise event
        if event.event_type == event_type:
            return event


def wait_until(condition):
    while not condition():
        time.sleep(0.01)


def wait_for_deployments():
    wait_until(lambda: not client.list_deployments())


threading.Thread(target=follow_events, daemon=True).start()
expect_event("event_stream_attached")
assert client.ping() == b"pong"
assert client.get_info().name == "marathon"
assert client.get_leader()["leader"]

web = MarathonApp(
    cmd="run",
    cpus=0.1,
    mem=16,
    instances=2,
    labels={"team": "blue"},
    constraints=[MarathonConstraint("hostname", "LIKE", "h.*")],
    health_checks=[MarathonHealthCheck(protocol="HTTP", path="/", interval_seconds=1)],
)
first = client.create_app("/shop/web", web).version
assert expect_event("api_post_event").app_definition["id"] == "/shop/web"
expect_event("deployment_success")
app = client.get_app("/shop/web", embed_tasks=True, embed_task_stats=True, embed_readiness=True)
assert (app.tasks_healthy, len(app.tasks)) == (2, 2)
assert app.tasks[0].health_check_results[0].alive
assert [found.id for found in client.list_apps(label="team==blue", embed_failures=True)] == ["/shop/web"]
assert {endpoint.task_id for endpoint in client.list_endpoints()} == {task.id for task in app.tasks}

client.scale_app("/shop/web", delta=1)
wait_for_deployments()
assert len(client.list_tasks("/shop/web")) == 3
client.kill_task("/shop/web", app.tasks[0].id, scale=True)
wait_for_deployments()
assert client.kill_tasks("/shop/web")
app = client.get_app("/shop/web")
app.mem = 32
client.update_app("/shop/web", app, force=True)
assert client.get_version("/shop/web", first).mem == 16
assert client.list_versions("/shop/web")[-1] == first
client.rollback_app("/shop/web", first, force=True)
assert client.get_app("/shop/web").mem == 16
client.delete_app("/shop/web", force=True)
wait_for_deployments()
try:
    client.get_app("/shop/web")
    raise AssertionError("the app still exists")
except NotFoundError:
    pass

# An app with the container of Marathon 1.4. It waits, since the agent runs no images.
docker = {"image": "nginx", "network": "BRIDGE", "portMappings": [{"containerPort": 80}]}
client.create_app("/image", MarathonApp(container=MarathonContainer(docker=docker)))
assert client.get_app("/image").container.port_mappings[0].container_port == 80
wait_until(lambda: client.list_queue(embed_last_unused_offers=True)[0].last_unused_offers)
client.reset_delay("/image")
client.delete_deployment(client.list_deployments()[0].id)
wait_for_deployments()

# A group beside a pod. The client has no methods for pods, but reads their events.
# It cannot read a top-level group, whose field `enforceRole` it does not know.
container = {"name": "main", "exec": {"command": {"shell": "run"}}, "resources": {"cpus": 0.1, "mem": 16}}
pod = {"id": "/org/team/pod", "containers": [container], "executorResources": {"disk": 0}}
client.create_group(MarathonGroup(id="/org/team", apps=[MarathonApp(id="/org/team/db", cmd="run", cpus=0.1)]))
requests.post(f"{url}/v2/pods", json=pod).raise_for_status()
assert expect_event("pod_created_event").uri == "/v2/pods"
wait_for_deployments()
client.scale_group("/org/team", 2)
wait_for_deployments()
assert client.get_group("/org/team").apps[0].instances == 2
assert len(client.list_tasks()) == 2
client.delete_group("/org/team")
wait_for_deployments()
assert client.list_apps() == [] and requests.get(f"{url}/v2/pods").json() == []
expect_event("group_change_success")
