use super::*;
use crate::commands::command::Kind;
use mesoform_etcd::pb::PutRequest;
use std::pin::pin;
use std::task::Poll;

const MIB: usize = 1024 * 1024;

fn put(bytes: usize) -> Command {
    let request = PutRequest { value: vec![7; bytes].into(), ..Default::default() };
    Kind::Put(request).into()
}

/// Proposes `commands` commands, and returns how many were accepted.
async fn count_accepted(proposer: &Proposer, commands: usize, bytes: usize) -> usize {
    let mut accepted = 0;
    for _ in 0..commands {
        // Dropping the future does not remove the command from the queue.
        let proposal = pin!(proposer.propose(put(bytes)));
        match futures::poll!(proposal) {
            Poll::Pending => accepted += 1,
            Poll::Ready(answer) => assert_eq!(answer.unwrap_err(), ProposeError::TooMany),
        }
    }
    accepted
}

#[tokio::test]
async fn waiting_proposals_are_limited() {
    let (queue, mut waiting) = mpsc::channel(QUEUE_CAPACITY);
    let proposer = Proposer::with_queue(queue);
    let max_large = QUEUE_KIB * 1024 / MIB;
    let large = count_accepted(&proposer, 2 * max_large, MIB).await;
    assert!((max_large - 1..=max_large).contains(&large), "{large}");
    // Small commands still fit, but not without a limit: each counts as 1 KiB.
    let small = count_accepted(&proposer, QUEUE_CAPACITY, 10).await;
    assert!((1..=MIB / 1024).contains(&small), "{small}");

    for _ in 0..large + small {
        drop(waiting.try_recv().unwrap());
    }
    assert_eq!(count_accepted(&proposer, QUEUE_CAPACITY + 10, 10).await, QUEUE_CAPACITY);
}
