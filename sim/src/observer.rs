//! An observer sees everything that happens in a simulation, and changes nothing.

use synod_machine::{Effect, Input, PeerId, Protocol, Time};

use crate::{CutId, Net, Shapes};

/// Something that happens in a simulation.
#[non_exhaustive]
pub enum NetEvent<'a, P: Protocol> {
    /// The node has crashed.
    Crashed(PeerId),
    /// A group of nodes is cut off from the others.
    Cut(CutId, &'a [PeerId]),
    /// An effect of the node is carried out.
    Effect(PeerId, &'a Effect<P>),
    /// A cut has ended.
    Healed(CutId),
    /// The node handles an input. A message has this many bytes.
    Input(PeerId, &'a Input<P>, u32),
    /// The node loses these shares of the messages that it sends and receives.
    Omitting(PeerId, f64, f64),
    /// The node is paused.
    Paused(PeerId),
    /// The node goes on after a pause.
    Resumed(PeerId),
    /// The injected delays, losses or bandwidth of a node have changed.
    Shaped(PeerId, &'a Shapes),
    /// The node has started.
    Started(PeerId),
    /// The state of the node after it has handled an input or a timer.
    State(PeerId, &'a P),
}

impl<P: Protocol, A> Net<P, A> {
    /// Calls `observer` for everything that happens from now on, with its time.
    pub fn observe(&mut self, observer: impl FnMut(Time, NetEvent<'_, P>) + Send + 'static) {
        self.deliver_duplicates();
        self.observer = Some(Observer(Box::new(observer)));
    }

    #[inline(always)]
    pub(crate) fn notify(&mut self, event: NetEvent<'_, P>) {
        if let Some(observer) = &mut self.observer {
            observer.notify(self.now, event);
        }
    }
}

pub(crate) struct Observer<P: Protocol>(Box<Callback<P>>);

type Callback<P> = dyn FnMut(Time, NetEvent<'_, P>) + Send;

impl<P: Protocol> Observer<P> {
    pub(crate) fn notify(&mut self, now: Time, event: NetEvent<'_, P>) {
        (self.0)(now, event);
    }
}
