//! The runner of all scripts.
//!
//! Steps are written as `async` code, so that they read from top to bottom. They need no runtime:
//! each `await` leaves one request in a mailbox, and the backend resumes them with the answer.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use super::stage::Stage;
use super::{Answer, Attack, Ended, Request, Rewards, Script, Split, Timeout, double_spend};

/// One try of an attack, which its backend drives.
pub struct Play {
    mailbox: Rc<RefCell<Mailbox>>,
    steps: Pin<Box<dyn Future<Output = Step>>>,
}

/// What a [`Play`] has come to.
#[derive(Debug)]
pub enum Step {
    /// It waits for the answer to this.
    Request(Request),
    /// A double spend is over, and must not be resumed.
    Ended(Result<Ended, Timeout>),
    /// An attack on the rewards is over, and must not be resumed.
    Rewarded(Result<Rewards, Timeout>),
}

#[derive(Default)]
pub(super) struct Mailbox {
    pub(super) now: Duration,
    /// When the steps began, after all false starts.
    pub(super) began_at: Duration,
    pub(super) request: Option<Request>,
    pub(super) answer: Option<Answer>,
    pub(super) is_called_off: bool,
    pub(super) split: Option<Split>,
}

impl Mailbox {
    pub(super) fn elapsed(&self) -> Duration {
        self.now - self.began_at
    }
}

impl Play {
    /// `attackers` are the nodes that make the attacker's blocks; an index after the target's nodes
    /// is a node of its own. The outcome is judged at the `watched` honest nodes.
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
            Poll::Ready(end) => end,
            Poll::Pending => {
                let request = self.mailbox.borrow_mut().request.take();
                Step::Request(request.expect("steps wait for nothing but answers"))
            }
        }
    }

    /// The time of the last request, as the timeline counts it.
    pub fn elapsed(&self) -> Duration {
        self.mailbox.borrow().elapsed()
    }

    /// With twins: both sides at the last step.
    pub fn split(&self) -> Option<Split> {
        self.mailbox.borrow().split.clone()
    }

    /// Makes the attacker give up, as if its time were over.
    pub fn call_off(&mut self) {
        self.mailbox.borrow_mut().is_called_off = true;
    }
}

async fn run(mut stage: Stage) -> Step {
    match stage.attack.strategy.script {
        Script::DoubleSpend { steps, .. } => Step::Ended(double_spend::run(stage, steps).await),
        Script::Rewards { steps, .. } => {
            let rewards = steps(&mut stage).await;
            stage.stop_meter().await;
            let share = stage.share();
            let timeline = stage.timeline;
            Step::Rewarded(rewards.map(|rewards| Rewards { share, timeline, ..rewards }))
        }
        Script::None { reason } => unreachable!("`Attack::new` has refused it: {reason}"),
    }
}
