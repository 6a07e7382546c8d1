//! The wrapper around a single honest voter, without a chain, that can make it faulty.

use alloc::vec::Vec;

use synod_machine::{Effect, Input, Key, Out, Protocol, Time};

use super::Equivocable;
use super::rewriter::{MessageRewriter, Outgoing};
use crate::behaviour::Behaviour;
use crate::interface::ValidatorTimer;
use crate::pbft::{Agreement, Command, Event, Message, Params, Record};

/// The parameters of a [`ValidatorHarness`].
#[derive(Clone, Debug)]
pub struct ValidatorHarnessParams {
    /// The parameters of the honest validator.
    pub agreement: Params,
    /// How the validator behaves.
    pub behaviour: Behaviour,
    /// The seed for random choices, such as which messages to repeat.
    pub seed: u64,
}

/// A voter that follows the protocol, or breaks it according to a [`Behaviour`].
#[derive(Debug)]
pub struct ValidatorHarness<P: Equivocable> {
    inner: Agreement<P>,
    rewriter: MessageRewriter<P>,
}

impl<P: Equivocable> ValidatorHarness<P> {
    /// The honest validator inside.
    pub const fn agreement(&self) -> &Agreement<P> {
        &self.inner
    }

    /// Passes on the effects of the honest validator, with its messages changed.
    fn forward_effects(
        &mut self,
        now: Time,
        honest_effects: &mut Out<Agreement<P>>,
        out: &mut Out<Self>,
    ) {
        for effect in honest_effects.drain() {
            match effect {
                Effect::Broadcast { to, message } => {
                    send(self.rewriter.rewrite(now, &self.inner, to, message), out)
                }
                Effect::Cancel(timer) => out.cancel(ValidatorTimer::Agreement(timer)),
                Effect::Emit(event) => out.emit(event),
                Effect::Forget(key) => out.forget(key),
                Effect::Persist { key, record } => out.persist(key, record),
                Effect::Reject { peer, reason } => out.reject(peer, reason),
                Effect::Send { to, message } => {
                    send(self.rewriter.rewrite(now, &self.inner, Vec::from([to]), message), out)
                }
                Effect::Set { timer, at } => out.set(ValidatorTimer::Agreement(timer), at),
            }
        }
        if let Some(at) = self.rewriter.next_due() {
            out.set(ValidatorTimer::Late, at);
        }
    }
}

fn send<P: Equivocable>(messages: Outgoing<P>, out: &mut Out<ValidatorHarness<P>>) {
    messages.into_iter().for_each(|(to, message)| out.broadcast(to, message));
}

impl<P: Equivocable> Protocol for ValidatorHarness<P> {
    type Params = ValidatorHarnessParams;
    type Message = Message<P>;
    type Timer = ValidatorTimer;
    type Command = Command<P>;
    type Event = Event<P>;
    type Record = Record<P>;

    fn restore(
        params: ValidatorHarnessParams,
        disk: impl Iterator<Item = (Key, Record<P>)>,
    ) -> Self {
        let ValidatorHarnessParams { agreement, behaviour, seed } = params;
        let rewriter = MessageRewriter::new(
            behaviour,
            agreement.rules.clone(),
            agreement.secret.as_ref(),
            seed,
        );
        Self { inner: Agreement::restore(agreement, disk), rewriter }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        let mut honest_effects = Out::new();
        self.inner.start(now, &mut honest_effects);
        self.forward_effects(now, &mut honest_effects, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        let input = match input {
            Input::Command(command) => {
                if let Command::Authenticated { peer, .. } = &command {
                    self.rewriter.add(*peer);
                }
                Input::Command(command)
            }
            Input::Message { from, message } => {
                send(self.rewriter.on_message(&self.inner, from, &message), out);
                Input::Message { from, message }
            }
            Input::PeerDown(peer) => {
                self.rewriter.remove(peer);
                Input::PeerDown(peer)
            }
            Input::PeerUp(peer) => Input::PeerUp(peer),
            Input::Timer(ValidatorTimer::Agreement(timer)) => Input::Timer(timer),
            Input::Timer(ValidatorTimer::Late) => {
                send(self.rewriter.take_due(now), out);
                return self.forward_effects(now, &mut Out::new(), out);
            }
        };
        let mut honest_effects = Out::new();
        self.inner.handle(now, input, &mut honest_effects);
        self.forward_effects(now, &mut honest_effects, out);
    }

    fn check(&self) {
        self.inner.check();
    }
}
