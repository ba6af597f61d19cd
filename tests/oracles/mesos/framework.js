// Runs one task with npm's mesos-framework. Arguments: the folder of that package, and one for its log.
const http = require("node:http");
const net = require("node:net");
const { Scheduler, Mesos } = require(process.argv[2]);
const { CommandInfo } = Mesos.getMesos();

// The package fails unless it gets each event alone, but Node.js 26 joins the HTTP chunks that arrive together. So the parser
// gets one line of HTTP at a time. A master that sent two events in one chunk would still fail here.
http.globalAgent.createConnection = (options) => {
  const socket = net.connect(options);
  const push = socket.push.bind(socket);
  socket.push = (data) => {
    if (data === null) return push(null);
    const lines = data.toString("latin1").split(/(?<=\r\n)/);
    return lines.map((line) => push(Buffer.from(line, "latin1"))).at(-1);
  };
  return socket;
};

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
