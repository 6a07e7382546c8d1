//! The part of a validator's state that has the types of its protocol.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_consensus::engine::{Config, Context, SharedHeader, ValidatorId};

use crate::dag::Handle;
use crate::message::{AdapterMessage, MessageOf};
use crate::vertex::SharedVertex;
use crate::{Ordering, Vertex};

#[derive(Debug)]
pub(crate) struct Typed<P: Ordering> {
    pub(crate) config: Config<P::Params>,
    /// The available vertices by their handles, so that the protocol reads them without a downcast.
    vertices: Vec<Option<Vertex<P::Data>>>,
    pub(crate) own_messages: VecDeque<P::Message>,
    /// The protocol's last messages to one validator or to all, which are not repeated yet.
    pub(crate) sent: VecDeque<(Option<ValidatorId>, P::Message)>,
    /// The protocol's last record, for [`Portrait::saved`](crate::Portrait::saved).
    pub(crate) saved: Option<P::Record>,
}

/// All that a [`Step`](crate::step::Step) needs of [`Typed`].
pub(crate) trait Border {
    fn has_valid_signatures(&self, header: &SharedHeader) -> bool;
    /// Sends a message to one validator, or to all others.
    fn send(&self, to: Option<ValidatorId>, message: AdapterMessage, host: &mut Context<'_>);
    /// Follows the DAG, which has added or deleted the vertex with this handle.
    fn set_vertex(&mut self, handle: Handle, vertex: Option<SharedVertex>);
}

impl<P: Ordering> Typed<P> {
    pub(crate) const fn new(config: Config<P::Params>) -> Self {
        Self {
            config,
            vertices: Vec::new(),
            own_messages: VecDeque::new(),
            sent: VecDeque::new(),
            saved: None,
        }
    }

    #[inline]
    pub(crate) fn vertex(&self, handle: Handle) -> &Vertex<P::Data> {
        self.vertices[handle.0].as_ref().expect("the handle is in use")
    }

    pub(crate) fn transmit(to: Option<ValidatorId>, message: MessageOf<P>, host: &mut Context<'_>) {
        match to {
            Some(to) => host.send(to, message),
            None => host.broadcast(message),
        }
    }
}

impl<P: Ordering> Border for Typed<P> {
    fn has_valid_signatures(&self, header: &SharedHeader) -> bool {
        self.config.signers(header).is_some()
    }

    fn send(&self, to: Option<ValidatorId>, message: AdapterMessage, host: &mut Context<'_>) {
        Self::transmit(to, message.into_typed::<P>(), host);
    }

    fn set_vertex(&mut self, handle: Handle, vertex: Option<SharedVertex>) {
        if handle.0 == self.vertices.len() {
            self.vertices.push(None);
        }
        self.vertices[handle.0] = vertex.map(Vertex::from_shared);
    }
}
