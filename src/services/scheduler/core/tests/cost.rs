//! Checks that the cost of a change, in allocations, does not depend on the number of apps, instances and offers.
//!
//! `cargo nextest run --workspace --no-capture -E 'test(/cost::/)'` prints the
//! allocations and times.

use super::simulation::{id, update};
use crate::core::{
    Change, Command, Core, Effect, Input, Now, Offer, RequestSource, State, StatusUpdate,
};
use crate::model::Timestamp;
use serde_json::json;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::time::{Duration, Instant};

struct CountingAllocator;

thread_local! {
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
}

fn count() {
    // A thread may still allocate after its thread-local values were dropped.
    let _ = ALLOCATIONS.try_with(|count| count.set(count.get() + 1));
}

// SAFETY: all calls are forwarded to the system's allocator.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count();
        // SAFETY: the caller meets the same requirements.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the caller meets the same requirements.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count();
        // SAFETY: the caller meets the same requirements.
        unsafe { System.realloc(pointer, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const NOW: Now = Now { wall: Timestamp::from_millis(1_700_000_000_000), monotonic: Duration::ZERO };

fn app(group: &str, number: usize) -> Change {
    let app = id(&format!("/{group}/app-{number:05}"));
    Change { app, update: update(&json!({ "cmd": "run", "labels": { "team": "a" } })) }
}

/// Handles `command`, and creates the view that the API reads, as `Engine` does after each command.
fn handle_command(core: &mut Core, command: Command) {
    let source = RequestSource::default();
    let output = core.handle(Input::Command { id: 1, command, source }, NOW);
    let answered = |effect: &Effect| matches!(effect, Effect::Reply { answer: Ok(_), .. });
    assert!(output.effects.iter().any(answered), "{:?}", output.effects);
    drop(core.view(NOW));
}

fn connected_core() -> Core {
    let seed = 7;
    let mut core = Core::new(State::default(), seed, NOW);
    let (framework_id, master) = ("F".to_owned(), "h1:5050".to_owned());
    core.handle(Input::Connected { framework_id, master }, NOW);
    core
}

/// A core with apps that wait for offers, each in its own deployment.
fn core_with_apps(count: usize) -> Core {
    let mut core = connected_core();
    for number in 0..count {
        let change = Box::new(app("old", number));
        handle_command(&mut core, Command::Create { change, force: false });
    }
    core
}

/// The average number of allocations of 100 changes.
fn allocations_per_change(core: &mut Core, change: impl Fn(usize) -> Command) -> usize {
    let commands: Vec<Command> = (0..100).map(change).collect();
    let (before, start) = (ALLOCATIONS.get(), Instant::now());
    commands.into_iter().for_each(|command| handle_command(core, command));
    let cost = (ALLOCATIONS.get() - before) / 100;
    println!("{cost} allocations, {:?}", start.elapsed() / 100);
    cost
}

fn create(number: usize) -> Command {
    Command::Create { change: Box::new(app("new", number)), force: false }
}

fn scale(number: usize) -> Command {
    let change = Change {
        app: id(&format!("/old/app-{number:05}")),
        update: update(&json!({ "instances": 0 })),
    };
    Command::Update { changes: vec![change], partial: true, may_create: false, force: true }
}

/// Returns a command that changes the app with this number.
type MakeCommand = fn(usize) -> Command;

/// Deletes an app that [`create`] has created.
fn delete(number: usize) -> Command {
    Command::Delete { app: id(&format!("/new/app-{number:05}")), force: true }
}

#[test]
fn the_cost_of_a_change_does_not_depend_on_the_number_of_apps() {
    let (mut few, mut many) = (core_with_apps(100), core_with_apps(2000));
    let changes = [("create", create as MakeCommand), ("scale", scale), ("delete", delete)];
    for (name, change) in changes {
        println!("{name} among 100 and among 2,000 apps:");
        let (few, many) =
            (allocations_per_change(&mut few, change), allocations_per_change(&mut many, change));
        assert!(
            many <= few * 3 / 2,
            "{name}: {few} allocations among 100 apps, {many} among 2,000"
        );
    }
}

/// The largest known installation of Marathon has 2,664 apps.
#[test]
fn a_list_of_4000_apps_is_one_deployment() {
    let mut core = connected_core();
    let changes: Vec<Change> = (0..4000).map(|number| app("old", number)).collect();
    let update = Command::Update { changes, partial: true, may_create: true, force: false };
    handle_command(&mut core, update);
    let view = core.view(NOW);
    assert_eq!((view.state.apps.len(), view.state.deployments().len()), (4000, 1));
    assert_eq!(view.queue().count(), 4000);
}

fn allocations_per_instance(count: usize, constraints: &serde_json::Value) -> usize {
    let before = ALLOCATIONS.get();
    core_with_instances(count, constraints);
    (ALLOCATIONS.get() - before) / count
}

/// Places one instance for each agent, and reports each as running, 0.1 ms after the previous one.
fn core_with_instances(count: usize, constraints: &serde_json::Value) -> (Core, Now) {
    let (mut core, mut now) = (connected_core(), NOW);
    let app = json!({ "cmd": "run", "cpus": 1, "instances": count, "constraints": constraints });
    let change = Box::new(Change { app: id("/web"), update: update(&app) });
    handle_command(&mut core, Command::Create { change, force: false });
    let offer = |number: usize| Offer {
        id: format!("o{number}"),
        agent_id: format!("S{number}"),
        host: format!("h{number}"),
        attributes: [("rack".to_owned(), (number % 10).to_string())].into(),
        ..Offer::for_test(4000)
    };
    for effect in core.handle(Input::Offers((0..count).map(offer).collect()), now).effects {
        let Effect::Accept { launches, .. } = effect else { continue };
        let update = StatusUpdate {
            task_id: launches[0].instance.task_id(),
            state: mesoform_mesos::TaskState::Running,
            agent_id: None,
            uuid: None,
            message: String::new(),
            reason: None,
            healthy: None,
            addresses: Vec::new(),
        };
        now.monotonic += Duration::from_micros(100);
        core.handle(Input::Update(update), now);
    }
    now.monotonic = core.next_wake().unwrap();
    core.handle(Input::Wake, now);
    assert!(
        core.view(now).state.deployments().is_empty(),
        "{constraints}: each agent runs one instance"
    );
    (core, now)
}

#[test]
fn the_cost_of_an_instance_does_not_depend_on_the_number_of_instances_and_offers() {
    for constraints in [json!([]), json!([["hostname", "UNIQUE"]]), json!([["rack", "GROUP_BY"]])] {
        let [few, many] = [200, 2000].map(|count| allocations_per_instance(count, &constraints));
        assert!(
            many <= few * 3 / 2,
            "{constraints}: {few} allocations each for 200, {many} for 2,000"
        );
    }
}

/// The number of tasks in each explicit reconciliation that follows `input`.
fn reconciled(core: &mut Core, input: Input, now: Now) -> Vec<usize> {
    let size =
        |effect| if let Effect::Reconcile(tasks) = effect { Some(tasks.len()) } else { None };
    core.handle(input, now).effects.into_iter().filter_map(size).collect()
}

#[test]
fn agents_that_are_lost_together_share_a_reconciliation() {
    let (mut core, mut now) = core_with_instances(1000, &json!([]));
    let lose = |number| reconciled(&mut core, Input::AgentLost(format!("S{number}")), now);
    assert_eq!(Vec::from_iter((0..500).flat_map(lose)), [1]);
    now.monotonic = core.next_wake().unwrap();
    assert_eq!(reconciled(&mut core, Input::Wake, now), [500]);
}

#[test]
fn a_large_reconciliation_is_repeated_later_than_a_small_one() {
    for (count, repeated) in [(100, vec![100]), (2000, vec![])] {
        let (mut core, mut now) = core_with_instances(count, &json!([]));
        now.monotonic += Duration::from_secs(300);
        assert_eq!(reconciled(&mut core, Input::Wake, now).iter().sum::<usize>(), count);
        now.monotonic += Duration::from_secs(2);
        assert_eq!(reconciled(&mut core, Input::Wake, now), repeated);
    }
}

#[test]
fn instances_of_a_large_app_are_stored_in_the_order_of_their_launches() {
    let (core, now) = core_with_instances(1000, &json!([]));
    let hosts = core.view(now).state.all_instances().into_iter().map(|it| it.host.clone());
    assert!(hosts.eq((0..1000).map(|number| format!("h{number}"))));
}
