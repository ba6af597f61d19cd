"""A framework with the real driver of libmesos: runs three tasks, and prints what it is told.

Arguments: MASTER [SECRET [failover]]. With `failover`, the last task is killed only after a change of the master.
"""
import sys

from mesos.interface import Scheduler, mesos_pb2 as pb
from mesos.scheduler import MesosSchedulerDriver

master, secret, failover = (sys.argv[1:] + ["", ""])[:3]
waiting = {"good": "true", "bad": "exit 3", "long": "exec sleep 600"}
unfinished = set(waiting)


class Framework(Scheduler):
    def registered(self, driver, framework_id, info):
        print("registered with " + info.version)

    def reregistered(self, driver, info):
        global failover
        print("registered again")
        failover = ""
        driver.reviveOffers()

    def resourceOffers(self, driver, offers):
        for offer in offers:
            if not waiting:
                driver.reconcileTasks([])
            tasks = []
            while waiting:
                name, command = waiting.popitem()
                cpus = {"name": "cpus", "type": pb.Value.SCALAR, "scalar": {"value": 0.1}}
                tasks.append(pb.TaskInfo(name=name, task_id={"value": name}, slave_id=offer.slave_id,
                                         command={"value": command}, resources=[cpus]))
            driver.launchTasks(offer.id, tasks, pb.Filters(refuse_seconds=1))

    def statusUpdate(self, driver, status):
        name = status.task_id.value
        print("%s %s: %s" % (name, pb.TaskState.Name(status.state), status.message))
        driver.acknowledgeStatusUpdate(status)
        if status.state not in (pb.TASK_STAGING, pb.TASK_STARTING, pb.TASK_RUNNING):
            unfinished.discard(name)
        elif (name, status.state, failover) == ("long", pb.TASK_RUNNING, ""):
            driver.killTask(status.task_id)
        if not unfinished:
            driver.stop()

    def error(self, driver, message):
        print("error: " + message)


info = pb.FrameworkInfo(user="", name="driver", failover_timeout=300 if failover else 0)
credential = [pb.Credential(principal="batch", secret=secret)] if secret else []
implicit_acknowledgements = 0
driver = MesosSchedulerDriver(Framework(), info, master, implicit_acknowledgements, *credential)
print(pb.Status.Name(driver.run()))
