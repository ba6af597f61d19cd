"""Connects MesosSchedulerDriver.java to the real driver. A line is a method and its arguments in base64."""
import os
import sys
from base64 import b64decode, b64encode

from mesos.interface import Scheduler, mesos_pb2 as pb
from mesos.scheduler import MesosSchedulerDriver


def write(method, *messages):
    print(" ".join([method] + [b64encode(it.SerializeToString()) for it in messages]))


class Callbacks(Scheduler):
    def registered(self, driver, framework_id, master):
        write("registered", framework_id, master)

    def resourceOffers(self, driver, offers):
        write("resourceOffers", *offers)

    def statusUpdate(self, driver, status):
        write("statusUpdate", status)

    def error(self, driver, message):
        sys.stderr.write(message + "\n")
        os._exit(1)


driver = MesosSchedulerDriver(Callbacks(), pb.FrameworkInfo.FromString(b64decode(sys.argv[2])), sys.argv[1])
driver.start()
for line in iter(sys.stdin.readline, ""):
    words = line.rstrip("\n").split(" ")
    method, data = words[0], map(b64decode, words[1:])
    if method == "launchTasks":
        driver.launchTasks(pb.OfferID.FromString(data[0]), map(pb.TaskInfo.FromString, data[2:]), pb.Filters.FromString(data[1]))
    else:
        kinds = {"declineOffer": [pb.OfferID, pb.Filters], "killTask": [pb.TaskID]}.get(method, [])
        getattr(driver, method)(*[kind.FromString(it) for kind, it in zip(kinds, data)])
driver.stop()
