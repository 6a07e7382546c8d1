//! What tests ask a cluster, and texts about its state for failure messages.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Host, Time};

use super::{Cluster, ClusterNode};
use crate::adversary::Behaviour;
use crate::pbft::View;

impl Cluster {
    /// Whether a replica follows the protocol and no other replica has its key.
    pub(crate) fn is_honest(&self, node: usize) -> bool {
        self.nodes[node].behaviour == Behaviour::Honest && !self.is_twin(node)
    }

    fn is_twin(&self, node: usize) -> bool {
        let validator = self.nodes[node].validator;
        self.nodes.iter().filter(|other| other.validator == validator).count() > 1
    }

    /// All honest replicas.
    pub(crate) fn honest(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.is_honest(*node)).collect()
    }

    /// The earliest pending deadline of a replica's timers.
    pub(crate) fn deadline(&self, node: usize) -> Option<Time> {
        self.nodes[node].host.as_ref().and_then(Host::next_deadline)
    }

    /// Whether all of these replicas have executed a request.
    pub(crate) fn is_executed(&self, request: u32, nodes: &[usize]) -> bool {
        nodes.iter().all(|node| self.nodes[*node].service.has_executed(request))
    }

    /// Sends a request to all replicas, and runs until these have executed it. Panics if that takes
    /// longer than `millis`.
    pub(crate) fn execute(&mut self, request: u32, nodes: &[usize], millis: u64) {
        self.request_all(request);
        self.expect_executed(request, nodes, millis);
    }

    /// Runs until all of these replicas have executed a request. Panics if that takes longer than
    /// `millis`.
    pub(crate) fn expect_executed(&mut self, request: u32, nodes: &[usize], millis: u64) {
        let end = self.now + Duration::from_millis(millis);
        let is_done = self.run_until(end, |cluster| cluster.is_executed(request, nodes));
        assert!(
            is_done,
            "not all of {nodes:?} have executed request {request} by {end}:\n{}",
            self.describe()
        );
    }

    /// The number of messages of this kind that the replicas have sent in total.
    pub(crate) fn sent_messages(&self, kind: &'static str) -> u64 {
        self.counters.traffic.of(kind).sent.messages
    }

    /// The highest view of the honest replicas that are up.
    pub(crate) fn view(&self) -> View {
        let up = (0..self.nodes.len()).filter(|node| self.is_up(*node) && self.is_honest(*node));
        up.map(|node| self.agreement(node).view()).max().unwrap_or_default()
    }

    /// The state of all replicas, for failure messages.
    pub(crate) fn describe(&self) -> std::string::String {
        let describe_node = |(index, node): (usize, &ClusterNode)| {
            let agreement = node.host.as_ref().map(|host| host.protocol().agreement());
            std::format!(
                "{index} {:?}, waiting {:?}: {agreement:?}\n",
                node.behaviour,
                node.service.waiting
            )
        };
        self.nodes.iter().enumerate().map(describe_node).collect()
    }
}
