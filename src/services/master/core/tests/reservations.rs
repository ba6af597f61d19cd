use super::{FENCE, Simulation, cpus, task_report};
use crate::core::StreamId;
use mesoform_mesos::agent_protocol::{MasterMessageKind, Pong};
use mesoform_mesos::scheduler::{Accept, CallBody, Decline, Event, ReconcileOperations};
use mesoform_mesos::{
    AgentId, CommandInfo, Conversion, FrameworkInfo, Offer, Operation, OperationId,
    PersistentVolume, Reservation, Resource, Resources, TaskInfo, TaskState, VolumeMode,
};
use serde_json::json;
use std::time::Duration;

/// An agent with 4 cores and 1000 MiB of disk, which is offered to a framework with the role `db`.
struct Scenario {
    simulation: Simulation,
    agent: (StreamId, AgentId),
    framework: StreamId,
    offer: Offer,
}

fn reservation() -> Reservation {
    Reservation::dynamic("db", [("owner", "pg")])
}

fn volume() -> PersistentVolume {
    let (id, container_path) = ("v1".to_owned(), "data".to_owned());
    let (reservations, mode) = (vec![reservation()], VolumeMode::Rw);
    PersistentVolume { reservations, id, principal: None, milli: 100_000, container_path, mode }
}

fn create_volume() -> Vec<Operation> {
    vec![Operation::reserve(&volume().disk()), Operation::create(&volume().into())]
}

fn task(id: &str, agent: &AgentId) -> TaskInfo {
    let resources = [cpus(4.0), vec![volume().to_message()]].concat();
    TaskInfo::command(id, agent.clone(), CommandInfo::shell("postgres"), resources)
}

fn agent_resources() -> Vec<Resource> {
    [cpus(4.0), vec![Resource::scalar("disk", 1000.0)]].concat()
}

fn with_role(role: &str) -> FrameworkInfo {
    FrameworkInfo { role: Some(role.into()), ..FrameworkInfo::new(role, "root") }
}

fn with_id(operation: Operation) -> Operation {
    Operation { id: Some(OperationId::new("op")), ..operation }
}

impl Scenario {
    fn new() -> Self {
        Self::of(Simulation::new(), with_role("db"))
    }

    fn of(mut simulation: Simulation, framework: FrameworkInfo) -> Self {
        let stream = simulation.subscribe_agent(None, "h1", agent_resources(), vec![]).unwrap();
        simulation.take_messages(stream);
        let framework = simulation.subscribe_framework(framework);
        simulation.await_offers();
        let offer = simulation.take_offers(framework).remove(0);
        Self { simulation, agent: (stream, offer.agent_id.clone()), framework, offer }
    }

    fn call(&mut self, body: CallBody) {
        self.simulation.call(self.framework, &self.offer.framework_id, body);
        self.simulation.check_invariants();
    }

    fn accept(&mut self, operations: Vec<Operation>) {
        let offer_ids = vec![self.offer.id.clone()];
        self.call(CallBody::Accept(Accept { offer_ids, operations, filters: None }));
    }

    /// Confirms the operations that the agent has received, and returns them.
    fn confirm(&mut self) -> Vec<Conversion> {
        let mut messages = self.simulation.take_messages(self.agent.0);
        messages.retain(|message| *message != MasterMessageKind::Ping);
        let MasterMessageKind::ApplyOperations { sequence, conversions } = messages.remove(0)
        else {
            panic!("operations must be sent before tasks")
        };
        let pong = Pong::new(self.agent.1.clone(), FENCE.revision);
        let pong = Pong { applied_operations: Some(sequence), ..pong };
        let effects = self.simulation.core.pong("h1", &pong, self.simulation.now).unwrap();
        self.simulation.apply(effects);
        conversions
    }

    fn next_offer(&mut self) -> String {
        self.simulation.await_offers();
        self.offer = self.simulation.take_offers(self.framework).remove(0);
        self.simulation.check_invariants();
        Resources::read(&self.offer.resources).unwrap().to_string()
    }

    /// The states and messages of the operation statuses since the last call.
    fn statuses(&mut self) -> Vec<String> {
        let events = self.simulation.take_events(self.framework).into_iter();
        let statuses = events.filter_map(|event| match event {
            Event::UpdateOperationStatus(update) => Some(update.status),
            _ => None,
        });
        statuses.map(|status| status.state + &status.message.unwrap_or_default()).collect()
    }
}

const WITH_VOLUME: &str = "cpus:4; disk:900; mem:4096; disk(db)[v1:data]:100";

#[test]
fn a_volume_is_offered_once_the_agent_has_stored_it_and_can_be_removed() {
    let mut scenario = Scenario::new();
    scenario.accept(create_volume());
    scenario.simulation.advance_by(Duration::from_millis(500));
    assert_eq!(scenario.simulation.take_offers(scenario.framework), []);
    assert_eq!(scenario.confirm().len(), 2);
    assert_eq!(scenario.next_offer(), WITH_VOLUME);

    let slave = &scenario.simulation.core.slaves_json(&Default::default()).parse()["slaves"][0];
    assert_eq!(slave["reserved_resources"]["db"]["disk"], json!(100.0));
    assert_eq!(slave["reserved_resources_full"]["db"][0]["disk"]["persistence"]["id"], "v1");
    assert_eq!(
        [&slave["resources"]["disk"], &slave["unreserved_resources"]["disk"]],
        [1000.0, 900.0]
    );

    scenario
        .accept(vec![Operation::destroy(&volume().into()), Operation::unreserve(&volume().disk())]);
    scenario.confirm();
    assert_eq!(scenario.next_offer(), "cpus:4; disk:1000; mem:4096");
    assert_eq!(scenario.simulation.core.reservation_list().agents, []);
}

#[test]
fn reserved_resources_are_offered_only_to_their_role_and_its_descendants() {
    let mut scenario = Scenario::new();
    scenario.accept(create_volume());
    scenario.confirm();
    scenario.next_offer();
    let web = scenario.simulation.subscribe_framework(with_role("dbs"));
    let offer_ids = vec![scenario.offer.id.clone()];
    scenario.call(CallBody::Decline(Decline { offer_ids, filters: None }));
    let mut offered_to = |stream: Option<StreamId>| {
        let simulation = &mut scenario.simulation;
        let stream = stream.unwrap_or_else(|| simulation.subscribe_framework(with_role("db/pg")));
        simulation.await_offers();
        Resources::read(&simulation.take_offers(stream)[0].resources).unwrap().to_string()
    };
    assert_eq!(offered_to(Some(web)), "cpus:4; disk:900; mem:4096");
    assert_eq!(offered_to(None), "disk(db)[v1:data]:100", "also without cpus and memory");
}

#[test]
fn a_volume_belongs_to_one_task_at_a_time() {
    let mut scenario = Scenario::new();
    let agent = scenario.agent.1.clone();
    let second = TaskInfo { resources: vec![volume().to_message()], ..task("t2", &agent) };
    let launch = Operation::launch(vec![task("t1", &agent), second]);
    let destroy = with_id(Operation::destroy(&volume().into()));
    scenario.accept([create_volume(), vec![launch, destroy]].concat());
    let events = format!("{:?}", scenario.simulation.take_events(scenario.framework));
    assert!(events.contains("Task uses more resources disk(db)[v1:data]:100"), "{events}");
    assert!(events.contains("The operation needs disk(db)[v1:data]:100"), "{events}");
    assert_eq!(scenario.confirm().len(), 2);
    let framework = scenario.offer.framework_id.clone();
    scenario.simulation.report("h1", &agent, &framework, &"t1".into(), TaskState::Failed);
    assert_eq!(scenario.next_offer(), WITH_VOLUME);
}

#[test]
fn a_new_leader_learns_volumes_and_their_tasks_from_the_agent() {
    let mut simulation = Simulation::new();
    simulation.agent_reservations = volume().into();
    let agent = AgentId::new("A-S0");
    let report = task_report(&task("t1", &agent), &"f".into(), TaskState::Running);
    simulation.subscribe_agent(Some(&agent), "h1", agent_resources(), vec![report]).unwrap();
    let framework = simulation.subscribe_framework(with_role("db"));
    simulation.await_offers();
    simulation.check_invariants();
    assert_eq!(simulation.take_offers(framework), []);

    simulation.answers_pings = false;
    simulation.advance_by(Duration::from_secs(5));
    let listed = simulation.core.reservation_list().agents.remove(0);
    assert_eq!((listed.is_connected, listed.reserved), (false, volume().into()));

    simulation.close_stream(framework);
    let returned = Scenario::of(simulation, with_role("db")).offer;
    assert_ne!(returned.agent_id, agent);
    assert_eq!(Resources::read(&returned.resources).unwrap().to_string(), WITH_VOLUME);
}

#[test]
fn operations_that_the_agent_did_not_receive_are_undone() {
    let mut scenario = Scenario::new();
    scenario.accept(vec![with_id(Operation::reserve(&volume().disk()))]);
    scenario.call(CallBody::ReconcileOperations(ReconcileOperations::default()));
    let agent = scenario.agent.1.clone();
    let stream = scenario.simulation.subscribe_agent(Some(&agent), "h1", agent_resources(), vec![]);
    scenario.agent.0 = stream.unwrap();
    scenario.simulation.take_messages(scenario.agent.0);
    assert_eq!(scenario.statuses(), ["OPERATION_PENDING", "OPERATION_UNKNOWN"]);
    assert_eq!(scenario.next_offer(), "cpus:4; disk:1000; mem:4096");
    scenario.accept(vec![with_id(Operation::reserve(&volume().disk()))]);
    scenario.confirm();
    assert_eq!(scenario.statuses(), ["OPERATION_FINISHED"]);
}

#[test]
fn invalid_operations_are_reported_and_change_nothing() {
    let reserve = |resources: Resources| vec![with_id(Operation::reserve(&resources))];
    let disk = |milli| Resources::new().with_milli("disk", milli);
    let for_web = Reservation { role: "web".into(), ..reservation() };
    let twice = [create_volume(), create_volume().into_iter().map(with_id).collect()].concat();
    let with_principal = FrameworkInfo { principal: Some("ann".into()), ..with_role("db") };
    let mut with_old_agent = Simulation::new();
    with_old_agent.agent_capabilities.clear();
    for (mut scenario, operations, cause) in [
        (Scenario::new(), reserve(disk(1).with_reservation(&for_web)), "were offered to 'db'"),
        (Scenario::new(), reserve(disk(1_000_001).with_reservation(&reservation())), "but only"),
        (Scenario::new(), vec![with_id(Operation::create(&volume().into()))], "but only"),
        (Scenario::new(), twice, "already in use"),
        (Scenario::of(Simulation::new(), with_principal), reserve(volume().disk()), "'ann'"),
        (Scenario::of(with_old_agent, with_role("db")), reserve(volume().disk()), "too old"),
    ] {
        let is_only_operation = operations.len() == 1;
        scenario.accept(operations);
        let status = scenario.statuses().remove(0);
        assert!(status.starts_with("OPERATION_ERROR") && status.contains(cause), "{status}");
        let is_unchanged = scenario.simulation.core.reservation_list().agents.is_empty();
        assert_eq!(is_unchanged, is_only_operation, "{cause}");
    }
}
