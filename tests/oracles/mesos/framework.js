// Runs one task with npm's mesos-framework. Arguments: the folder of that package, and one for its log.
const { Scheduler, Mesos } = require(process.argv[2]);
const { CommandInfo } = Mesos.getMesos();

const scheduler = new Scheduler({
  masterUrl: "127.0.0.1",
  port: 5050,
  frameworkName: "node",
  masterConnectionTimeout: 300,
  logging: { path: process.argv[3], fileName: "node.log", level: "error" },
  tasks: {
    once: {
      instances: 1,
      commandInfo: new CommandInfo(null, null, true, 'test -n "$HOST"', null, null),
      resources: { cpus: 0.1, mem: 32, ports: 1, disk: 0 },
    },
  },
});
let finished = false;
scheduler.on("ready", () => scheduler.subscribe());
scheduler.on("update", ({ status }) => {
  console.log(status.state, status.message);
  if (["TASK_FAILED", "TASK_ERROR"].includes(status.state)) process.exit(1);
  if (status.state === "TASK_FINISHED") {
    finished = true;
    scheduler.teardown();
  }
});
scheduler.on("sent_teardown", () => process.exit(0));
scheduler.on("error", (error) => {
  // The teardown also ends the stream of events.
  if (finished) return;
  console.log(error);
  process.exit(1);
});
