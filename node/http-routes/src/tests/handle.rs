//! The handle of the protocol thread: its limit on waiting requests, the order of a batch, and its
//! errors.

use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use synod_node::handle::{
    Acknowledged, DriverRequest, NodeHandle, REQUESTS_MAX, Stopped, SubmitError,
};

use crate::testing::{ALICE, Disk, coin, pay};

/// A handle, and the list in which it records its requests.
fn recording_handle() -> (NodeHandle, Arc<Mutex<Vec<DriverRequest>>>) {
    let list = Arc::new(Mutex::new(Vec::new()));
    let inbox = Arc::clone(&list);
    let send = move |request| {
        inbox.lock().expect("no test panics while it holds the lock").push(request);
        Ok(())
    };
    (NodeHandle::new(send, Arc::new(Disk::default())), list)
}

#[test]
fn the_number_of_waiting_requests_is_bounded() {
    let (handle, list) = recording_handle();
    let mut context = Context::from_waker(Waker::noop());
    let mut queries: Vec<_> = (0..=REQUESTS_MAX).map(|_| Box::pin(handle.query(|_| ()))).collect();
    for query in &mut queries {
        assert!(query.as_mut().poll(&mut context).is_pending());
    }
    assert_eq!(list.lock().expect("no test panics while it holds the lock").len(), REQUESTS_MAX);
    // When a caller gives up, the caller that waits for a slot can send its request.
    drop(queries.swap_remove(0));
    for query in &mut queries {
        let _ = query.as_mut().poll(&mut context);
    }
    assert_eq!(
        list.lock().expect("no test panics while it holds the lock").len(),
        REQUESTS_MAX + 1
    );
}

#[test]
fn a_batch_is_sent_in_order_before_the_first_answer() {
    let (handle, list) = recording_handle();
    let txs: Vec<_> = (0..3).map(|index| pay(ALICE, coin(ALICE, index), 10)).collect();
    let ids: Vec<_> = txs.iter().map(synod_ledger::Tx::id).collect();
    let mut results = pin!(handle.submit_all(txs));
    let mut context = Context::from_waker(Waker::noop());
    assert!(results.as_mut().poll(&mut context).is_pending());
    let taken: Vec<_> =
        list.lock().expect("no test panics while it holds the lock").drain(..).collect();
    let mut sent_ids = Vec::new();
    for (index, request) in taken.into_iter().enumerate() {
        let DriverRequest::Submit { tx, reply } = request else { panic!("only submits were sent") };
        sent_ids.push(tx.id());
        // Leave the last request without an answer, as a driver does when it stops.
        if index < 2 {
            reply
                .send(Ok(Acknowledged { id: tx.id(), is_known: false }))
                .expect("the caller waits");
        }
    }
    assert_eq!(sent_ids, ids);
    let acknowledged = |index: usize| Ok(Acknowledged { id: ids[index], is_known: false });
    let expected = vec![acknowledged(0), acknowledged(1), Err(SubmitError::Unknown)];
    assert_eq!(results.as_mut().poll(&mut context), Poll::Ready(expected));
}

#[tokio::test]
async fn a_handle_reports_that_the_driver_has_ended() {
    let handle = NodeHandle::new(|_| Err(Stopped), Arc::new(Disk::default()));
    assert_eq!(handle.query(|_| ()).await, Err(Stopped));
    assert_eq!(handle.set_faults(synod_node::net::Faults::default(), false).await, Err(Stopped));
    assert_eq!(
        handle.submit(pay(ALICE, coin(ALICE, 0), 10)).await,
        Err(SubmitError::Stopped(Stopped))
    );
}
