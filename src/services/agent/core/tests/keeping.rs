use super::*;
use crate::executor::protocol::{ExecutorRequest, Restart, Troubles};
use mesoform_mesos::Keeping;

fn agent_with(keeping: Option<Keeping>, is_only_master: bool) -> Agent {
    let mut agent = Agent::registered();
    agent.core.is_only_master = is_only_master;
    agent.launch_task(TaskInfo {
        extra: keeping.map(Keeping::field).into_iter().collect(),
        ..task()
    });
    agent
}

fn instruction(effects: &[Effect]) -> Option<ExecutorRequest> {
    effects.iter().find_map(|it| match it {
        Effect::Instruct { request, .. } => Some(*request),
        _ => None,
    })
}

#[test]
fn only_what_cannot_run_twice_is_restarted() {
    for (keeping, is_only_master, restart) in [
        (None, true, None),
        (Some(Keeping::MayOverlap), false, Some(Restart::Always)),
        (Some(Keeping::Unique), false, Some(Restart::Never)),
        (Some(Keeping::Unique), true, Some(Restart::WithAgent)),
    ] {
        let effects = agent_with(keeping, is_only_master).executor_event(running(1));
        assert_eq!(instruction(&effects), restart.map(|restart| ExecutorRequest::Keep { restart }));
    }
}

#[test]
fn a_long_crash_loop_leaves_few_updates_and_ends_with_the_last_acknowledgement() {
    let mut agent = agent_with(Some(Keeping::MayOverlap), false);
    agent.executor_event(running(1));
    agent.acknowledge_all();
    for restarts in 0..100 {
        let troubles =
            Troubles { restarts, reason_to_end: Some("crashed".into()), ..Troubles::default() }
                .into();
        agent.executor_event(ExecutorEvent::Running(Running { troubles, ..Running::default() }));
    }
    let [question, report] = &agent.stored_tasks().remove(0).1.pending[..] else { panic!() };
    assert!(report.status.message.as_ref().unwrap().ends_with("(restart 99)"));
    assert_eq!(instruction(&agent.acknowledge(&question.status)), None);
    assert_eq!(instruction(&agent.acknowledge(&report.status)), Some(ExecutorRequest::PermitEnd));
}
