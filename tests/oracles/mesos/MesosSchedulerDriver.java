package org.apache.mesos;

import java.io.*;
import java.util.*;
import org.apache.mesos.Protos.*;
import org.apache.mesos.protobuf.Message;

/** Takes the place of libmesos' JNI part, which no package registry has: passes Spark's calls to bridge.py. */
public class MesosSchedulerDriver implements SchedulerDriver {
    private final Scheduler scheduler;
    private final Process bridge;
    private final PrintStream calls;

    public MesosSchedulerDriver(Scheduler scheduler, FrameworkInfo info, String master) throws IOException {
        this.scheduler = scheduler;
        bridge = new ProcessBuilder(System.getenv("BRIDGE_PYTHON"), System.getenv("BRIDGE"), master, encode(info))
            .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        calls = new PrintStream(bridge.getOutputStream(), true);
    }

    private static String encode(Message message) { return Base64.getEncoder().encodeToString(message.toByteArray()); }

    private Status send(String method, Message... arguments) {
        for (Message argument : arguments) method += " " + encode(argument);
        calls.println(method);
        return Status.DRIVER_RUNNING;
    }

    public Status run() {
        try (BufferedReader callbacks = bridge.inputReader()) {
            for (String line; (line = callbacks.readLine()) != null;) {
                String[] words = line.split(" ");
                List<byte[]> data = Arrays.stream(words).skip(1).map(Base64.getDecoder()::decode).toList();
                switch (words[0]) {
                    case "registered" -> scheduler.registered(this, FrameworkID.parseFrom(data.get(0)), MasterInfo.parseFrom(data.get(1)));
                    case "statusUpdate" -> scheduler.statusUpdate(this, TaskStatus.parseFrom(data.get(0)));
                    default -> {
                        List<Offer> offers = new ArrayList<>();
                        for (byte[] offer : data) offers.add(Offer.parseFrom(offer));
                        scheduler.resourceOffers(this, offers);
                    }
                }
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        return Status.DRIVER_STOPPED;
    }

    public Status launchTasks(OfferID offer, Collection<TaskInfo> tasks, Filters filters) {
        List<Message> arguments = new ArrayList<>(List.of(offer, filters));
        arguments.addAll(tasks);
        return send("launchTasks", arguments.toArray(Message[]::new));
    }

    public Status launchTasks(OfferID offer, Collection<TaskInfo> tasks) { return launchTasks(offer, tasks, Filters.getDefaultInstance()); }
    public Status launchTasks(Collection<OfferID> one, Collection<TaskInfo> tasks) { return launchTasks(one.iterator().next(), tasks); }
    public Status declineOffer(OfferID offer, Filters filters) { return send("declineOffer", offer, filters); }
    public Status declineOffer(OfferID offer) { return send("declineOffer", offer); }
    public Status killTask(TaskID task) { return send("killTask", task); }
    public Status reviveOffers() { return send("reviveOffers"); }
    public Status suppressOffers() { return send("suppressOffers"); }
    public Status stop() { calls.close(); return Status.DRIVER_STOPPED; }

    private static Status unused() { throw new UnsupportedOperationException("Spark does not call this"); }
    public Status start() { return unused(); }
    public Status stop(boolean failover) { return unused(); }
    public Status abort() { return unused(); }
    public Status join() { return unused(); }
    public Status requestResources(Collection<Request> requests) { return unused(); }
    public Status launchTasks(Collection<OfferID> offers, Collection<TaskInfo> tasks, Filters filters) { return unused(); }
    public Status acceptOffers(Collection<OfferID> offers, Collection<Offer.Operation> operations, Filters filters) { return unused(); }
    public Status acknowledgeStatusUpdate(TaskStatus status) { return unused(); }
    public Status sendFrameworkMessage(ExecutorID executor, SlaveID agent, byte[] data) { return unused(); }
    public Status reconcileTasks(Collection<TaskStatus> statuses) { return unused(); }
}
