mod journal;
pub mod memory;

use super::batch::pack;
use super::{CommandError, CommandRequest, Engine, Inbox, StopCause};
use crate::core::{
    Change, Command, CommandResult, Core, Effect, Input, KillScope, MAX_PROBES, Offer, Op, Output,
    RequestSource, State, View,
};
use crate::model::{AppId, AppUpdate};
use memory::{InMemoryStore, QuorumState};
use mesoform_coordination::WriteError;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

struct Harness {
    store: InMemoryStore,
    commands: mpsc::Sender<CommandRequest>,
    inputs: mpsc::Sender<Input>,
    calls: mpsc::Receiver<Effect>,
    view: watch::Receiver<Arc<View>>,
    stop: CancellationToken,
    engine: JoinHandle<(InMemoryStore, StopCause)>,
}

fn harness() -> Harness {
    let store = InMemoryStore::default();
    let (commands, command_queue) = mpsc::channel(64);
    let (inputs, input_queue) = mpsc::channel(64);
    let (call_sender, calls) = mpsc::channel(1024);
    let (probes, _) = mpsc::channel(MAX_PROBES);
    let (view_sender, view) = watch::channel(Arc::default());
    let inbox = Inbox { commands: command_queue, inputs: input_queue };
    let core = |now| Core::new(State::default(), 7, now);
    let engine = Engine::new(core, store.clone(), inbox, call_sender, probes, view_sender);
    let stop = CancellationToken::new();
    let engine = tokio::spawn(engine.run(stop.clone()));
    Harness { store, commands, inputs, calls, view, stop, engine }
}

impl Harness {
    fn create(
        &self,
        app: &str,
        instances: u32,
    ) -> oneshot::Receiver<Result<CommandResult, CommandError>> {
        let update = json!({ "cmd": "x", "cpus": 0.01, "mem": 1, "instances": instances });
        let update = AppUpdate::read(&update).unwrap();
        let change = Box::new(Change { app: AppId::parse(app).unwrap(), update });
        self.send(Command::Create { change, force: false })
    }

    fn send(&self, command: Command) -> oneshot::Receiver<Result<CommandResult, CommandError>> {
        let (reply, answer) = oneshot::channel();
        let source = RequestSource::default();
        self.commands.try_send(CommandRequest { command, source, reply }).unwrap();
        answer
    }

    async fn connect(&self) {
        let (framework_id, master) = ("F".to_owned(), "h1:5050".to_owned());
        self.inputs.send(Input::Connected { framework_id, master }).await.unwrap();
    }

    /// The next call to the master.
    async fn call(&mut self) -> Effect {
        let call = tokio::time::timeout(std::time::Duration::from_secs(90), self.calls.recv());
        call.await.expect("a call").expect("the engine runs")
    }
}

fn big_offer() -> Offer {
    Offer::for_test(1_000_000)
}

#[tokio::test]
async fn a_command_is_answered_once_the_view_shows_its_effect() {
    let harness = harness();
    let answer = harness.create("/web", 1).await.unwrap().unwrap();
    assert!(matches!(answer, CommandResult::Created { .. }));
    assert_eq!(harness.view.borrow().state.apps.len(), 1);
    assert_eq!(
        harness.store.records().len(),
        4,
        "one record each for the app, its version, its outcomes and the deployment"
    );
}

#[tokio::test]
async fn without_a_majority_nothing_changes_and_the_engine_stops() {
    let harness = harness();
    harness.store.set_quorum_state(QuorumState::NoMajority);
    let failure = harness.create("/web", 1).await.unwrap().unwrap_err();
    assert!(failure.to_string().starts_with("nothing was changed"), "{failure}");
    let (_, stop_cause) = harness.engine.await.unwrap();
    assert!(matches!(stop_cause, StopCause::WriteFailed(WriteError::Unavailable { .. })));
    assert!(harness.view.borrow().state.apps.is_empty(), "uncommitted changes are not visible");
}

#[tokio::test]
async fn confirmed_changes_are_visible_if_a_later_write_fails() {
    let harness = harness();
    harness.store.fail_after(1);
    // All commands are handled together, but do not fit in one transaction.
    let answers: Vec<_> = (0..60).map(|n| harness.create(&format!("/a{n}"), 1)).collect();
    let mut confirmed = 0;
    for answer in answers {
        confirmed += usize::from(answer.await.unwrap().is_ok());
    }
    assert!((1..60).contains(&confirmed), "{confirmed} apps are confirmed");
    assert_eq!(harness.view.borrow().state.apps.len(), confirmed);
}

#[tokio::test]
async fn an_unknown_outcome_is_reported_and_stops_the_engine() {
    let harness = harness();
    harness.store.set_quorum_state(QuorumState::AnswerLost);
    let failure = harness.create("/web", 1).await.unwrap().unwrap_err();
    assert!(matches!(failure, CommandError::Unknown(_)));
    assert!(failure.to_string().starts_with("it is unknown"), "{failure}");
    assert!(matches!(harness.engine.await.unwrap().1, StopCause::WriteFailed(_)));
}

/// Killing 500 instances needs several transactions.
#[tokio::test]
async fn the_outcome_of_a_partly_written_command_is_unknown() {
    let mut harness = harness();
    harness.connect().await;
    harness.create("/web", 500).await.unwrap().unwrap();
    harness.inputs.send(Input::Offers(vec![big_offer()])).await.unwrap();
    while !matches!(harness.call().await, Effect::Accept { .. }) {}
    harness.store.fail_after(1);
    let scope = KillScope::App { app: AppId::parse("/web").unwrap(), host: None };
    let killed = harness.send(Command::Kill { scope, scale: false, force: false });
    let created = harness.create("/other", 0);
    assert!(matches!(killed.await.unwrap(), Err(CommandError::Unknown(_))));
    assert!(matches!(created.await.unwrap(), Err(CommandError::NotCommitted(_))));
}

#[tokio::test]
async fn a_deposed_leader_sends_no_calls() {
    let mut harness = harness();
    harness.connect().await;
    assert_eq!(harness.call().await, Effect::ReconcileAll);
    assert_eq!(harness.call().await, Effect::Suppress);
    assert_eq!(harness.call().await, Effect::ListReservations);
    harness.store.set_quorum_state(QuorumState::Deposed);
    harness.inputs.send(Input::Offers(vec![big_offer()])).await.unwrap();
    assert!(matches!(harness.engine.await.unwrap().1, StopCause::Deposed));
    assert!(harness.calls.recv().await.is_none());
}

#[tokio::test]
async fn hundreds_of_launches_are_recorded_before_the_offer_is_accepted() {
    let mut harness = harness();
    harness.connect().await;
    harness.create("/web", 500).await.unwrap().unwrap();
    harness.inputs.send(Input::Offers(vec![big_offer()])).await.unwrap();
    loop {
        if let Effect::Accept { launches, .. } = harness.call().await {
            assert_eq!(launches.len(), 500);
            break;
        }
    }
    let others = ["framework", "app", "version", "outcomes", "deployment"];
    assert_eq!(harness.store.records().len(), 500 + others.len());
    assert!(harness.store.writes() < 12, "{} writes", harness.store.writes());
    harness.stop.cancel();
    assert!(matches!(harness.engine.await.unwrap().1, StopCause::Requested));
}

#[tokio::test]
async fn waiting_commands_are_committed_together() {
    let harness = harness();
    let answers: Vec<_> = (0..20).map(|n| harness.create(&format!("/a{n}"), 0)).collect();
    for answer in answers {
        answer.await.unwrap().unwrap();
    }
    assert!(harness.store.writes() <= 2, "{} writes", harness.store.writes());
}

fn put(key: &str) -> Op {
    Op::Put { key: key.to_owned(), value: "v".to_owned() }
}

#[test]
fn the_last_change_of_a_key_wins() {
    let output = |ops, effect| Output { ops, effects: vec![effect], atomic_ops: 0 };
    let first = output(vec![put("a"), put("b")], Effect::Revive);
    let second = output(vec![Op::Delete { key: "a".to_owned() }], Effect::Suppress);
    let mut batches = pack(vec![first, second]);
    assert_eq!(batches.len(), 1);
    assert_eq!(batches[0].take_ops(), [Op::Delete { key: "a".to_owned() }, put("b")]);
    assert_eq!(batches[0].effects, [Effect::Revive, Effect::Suppress]);
}

#[test]
fn a_deleted_prefix_and_new_keys_below_it_are_separate_transactions() {
    let prefix = Op::DeletePrefix { prefix: "v/web#".to_owned() };
    let output = |op: &Op| Output { ops: vec![op.clone()], ..Output::default() };
    assert_eq!(pack(vec![output(&put("v/web#1")), output(&prefix)]).len(), 2);
    assert_eq!(pack(vec![output(&prefix), output(&put("v/web#2"))]).len(), 2);
    assert_eq!(pack(vec![output(&prefix), output(&put("v/other#2"))]).len(), 1);
}

/// The key-value store refuses a transaction that deletes a prefix and writes a key below it.
#[test]
fn a_deleted_prefix_with_a_new_key_below_it_is_journaled() {
    let ops = vec![Op::DeletePrefix { prefix: "v/web#".to_owned() }, put("v/web#2")];
    let output = Output { ops: ops.clone(), atomic_ops: ops.len(), effects: Vec::new() };
    let mut batches = pack(vec![output]);
    assert!(batches.iter_mut().all(|batch| batch.take_ops().is_empty()));
    let journaled: Vec<Op> = batches.into_iter().flat_map(|batch| batch.journaled).collect();
    assert_eq!(journaled, ops);
}

/// If a batch had both journaled and plain operations, it would be unknown which of them has failed.
#[test]
fn journaled_operations_have_their_own_batch() {
    let ops = (0..131).map(|i| put(&i.to_string())).collect();
    let effects = vec![Effect::Reply { id: 7, answer: Ok(CommandResult::Done) }];
    let batches = pack(vec![Output { ops, effects, atomic_ops: 130 }]);
    let command_batches = batches.into_iter().filter(|batch| batch.commands.contains(&7));
    let sizes = command_batches.map(|mut batch| (batch.journaled.len(), batch.take_ops().len()));
    assert_eq!(sizes.collect::<Vec<_>>(), [(130, 0), (0, 1)]);
}

#[test]
fn an_output_that_fits_a_transaction_is_not_split() {
    let output = |n: usize| Output {
        ops: (0..70).map(|i| put(&format!("{n}/{i}"))).collect(),
        effects: vec![Effect::Revive],
        atomic_ops: 0,
    };
    let mut batches = pack(vec![output(0), output(1)]);
    let sizes: Vec<usize> = batches.iter_mut().map(|b| b.take_ops().len()).collect();
    assert_eq!(sizes, [70, 70]);
}

#[test]
fn the_effects_of_a_large_change_wait_for_its_last_transaction() {
    let ops = (0..300).map(|i| put(&i.to_string())).collect();
    let mut batches = pack(vec![Output { ops, effects: vec![Effect::Revive], atomic_ops: 0 }]);
    let effects: Vec<usize> = batches.iter().map(|b| b.effects.len()).collect();
    let sizes: Vec<usize> = batches.iter_mut().map(|b| b.take_ops().len()).collect();
    assert_eq!((sizes, effects), (vec![120, 120, 60], vec![0, 0, 1]));
}
