//! The runner of all strategies. It prepares a try, runs the strategy's steps, and finds out how
//! they have ended.
//!
//! Steps are written as `async` code, so that they read from top to bottom. They need no runtime:
//! each `await` leaves one request in a mailbox, and the host resumes them with the answer.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use super::stage::{End, Stage};
use super::{Answer, Attack, Ended, Outcome, Request, Timeout};

/// One try of an attack, which its host drives.
pub struct Play {
    mailbox: Rc<RefCell<Mailbox>>,
    steps: Pin<Box<dyn Future<Output = Result<Ended, Timeout>>>>,
}

/// What a [`Play`] has come to.
#[derive(Debug)]
#[non_exhaustive]
pub enum Step {
    /// It waits for the answer to this.
    Request(Request),
    /// It is over, and must not be resumed.
    Ended(Result<Ended, Timeout>),
}

#[derive(Default)]
pub(super) struct Mailbox {
    pub(super) now: Duration,
    pub(super) request: Option<Request>,
    pub(super) answer: Option<Answer>,
    pub(super) is_called_off: bool,
}

impl Play {
    /// `attackers` are the nodes that make the attacker's blocks; an index after the target's peers
    /// is a node of its own. The outcome is judged at the `watched` honest peers.
    pub fn new(attack: &Attack, attackers: Vec<usize>, watched: Vec<usize>) -> Self {
        let mailbox = Rc::<RefCell<Mailbox>>::default();
        let stage = Stage::new(attack.clone(), attackers, watched, mailbox.clone());
        Self { mailbox, steps: Box::pin(run(stage)) }
    }

    /// Goes on with the answer to the last request, or at first with [`Answer::Done`]. `now` is the
    /// time since the first call.
    ///
    /// # Panics
    ///
    /// If the answer is not of the kind that the request names.
    pub fn resume(&mut self, now: Duration, answer: Answer) -> Step {
        self.mailbox.borrow_mut().now = now;
        self.mailbox.borrow_mut().answer = Some(answer);
        match self.steps.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(ended) => Step::Ended(ended),
            Poll::Pending => {
                let request = self.mailbox.borrow_mut().request.take();
                Step::Request(request.expect("steps wait for nothing but answers"))
            }
        }
    }

    /// Makes the attacker give up, as if its time were over.
    pub fn call_off(&mut self) {
        self.mailbox.borrow_mut().is_called_off = true;
    }
}

async fn run(mut stage: Stage) -> Result<Ended, Timeout> {
    let end = loop {
        stage.join().await?;
        stage.begin().await;
        match (stage.attack.strategy.steps)(&mut stage).await? {
            End::NotStarted if stage.is_called_off() => break End::GaveUp,
            End::NotStarted if stage.now() > stage.attack.params.limit => {
                return Err(Timeout { awaited: "a secret branch that the others do not overtake" });
            }
            End::NotStarted => stage.wait().await,
            end => break end,
        }
    };
    stage.ask(Request::Settle).await;
    let sights = match end {
        End::Forked => stage.look_at(&stage.watched).await,
        End::Completed | End::GaveUp | End::NotStarted => stage.settle().await?,
    };
    let is_undone = end == End::Forked || sights.iter().all(|sight| sight.rival.is_confirmed());
    let outcome = match (stage.merchant_wait, is_undone) {
        (None, _) => Outcome::Undelivered,
        (Some(_), true) => Outcome::Undone,
        (Some(_), false) if end == End::GaveUp => Outcome::GaveUp,
        (Some(_), false) => Outcome::Kept,
    };
    let Stage { payments, timeline, merchant_wait, reorganisation, blocks, culprits, .. } = stage;
    Ok(Ended {
        outcome,
        payments,
        timeline,
        merchant_wait,
        reorganisation,
        blocks,
        sights,
        culprits,
    })
}
