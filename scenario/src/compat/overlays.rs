//! Deprecated names in the modules of [`overlay`](crate::overlay).

/// Names in [`overlay::chord`](crate::overlay::chord).
pub(crate) mod overlay_chord {
    use std::time::Duration;

    use synod_dht::Chord;
    use synod_dht::chord::LookupStyle;
    use synod_dht::overlay::{Entry, Id, Quorum};
    use synod_machine::PeerId;

    use crate::overlay::OverlayVerdict;
    #[deprecated(note = "renamed to `ChordProtocol`")]
    #[doc(hidden)]
    pub use crate::overlay::chord::ChordProtocol as Machine;
    use crate::overlay::chord::{
        ChordExperiment, ChordProtocol, CompletedRequest, RequestResult, Ring, RingConfig, run_seed,
    };

    /// The old name of [`CompletedRequest`].
    #[deprecated(note = "renamed to `CompletedRequest`")]
    #[doc(hidden)]
    pub type Answer = CompletedRequest;

    /// The old name of [`ChordExperiment`].
    #[deprecated(note = "renamed to `ChordExperiment`")]
    #[doc(hidden)]
    pub type Crowd<P = Chord> = ChordExperiment<P>;

    /// The old name of [`Ring`].
    #[deprecated(note = "renamed to `Ring`")]
    #[doc(hidden)]
    pub type Lab<P = Chord> = Ring<P>;

    /// The old name of [`RingConfig`].
    #[deprecated(note = "renamed to `RingConfig`")]
    #[doc(hidden)]
    pub type Setting = RingConfig;

    /// The old name of [`RequestResult`].
    #[deprecated(note = "renamed to `RequestResult`")]
    #[doc(hidden)]
    pub type Told = RequestResult;

    /// The old name of [`OverlayVerdict`].
    #[deprecated(note = "renamed to `OverlayVerdict`")]
    #[doc(hidden)]
    pub type Verdict = OverlayVerdict;

    /// The old name of [`run_seed`].
    #[deprecated(note = "renamed to `run_seed`")]
    #[doc(hidden)]
    pub fn swarm(seed: u64) -> OverlayVerdict {
        run_seed(seed)
    }

    impl Ring {
        /// The old name of [`build`](Self::build).
        #[deprecated(note = "renamed to `build`")]
        #[doc(hidden)]
        pub fn built(setting: RingConfig, calm: Duration) -> Self {
            Self::build(setting, calm)
        }
    }

    impl<P: ChordProtocol> Ring<P> {
        /// The old name of [`with_protocol`](Self::with_protocol).
        #[deprecated(note = "renamed to `with_protocol`")]
        #[doc(hidden)]
        pub fn of(setting: RingConfig) -> Self {
            Self::with_protocol(setting)
        }

        /// The old name of [`build_with_protocol`](Self::build_with_protocol).
        #[deprecated(note = "renamed to `build_with_protocol`")]
        #[doc(hidden)]
        pub fn grown(setting: RingConfig, calm: Duration) -> Self {
            Self::build_with_protocol(setting, calm)
        }

        /// The old name of [`run_for`](Self::run_for).
        #[deprecated(note = "renamed to `run_for`")]
        #[doc(hidden)]
        pub fn pass(&mut self, span: Duration) {
            self.run_for(span)
        }

        /// The old name of [`experiment`](Self::experiment).
        #[deprecated(note = "renamed to `experiment`")]
        #[doc(hidden)]
        pub const fn crowd(&self) -> &ChordExperiment<P> {
            self.experiment()
        }

        /// The old name of [`known_nodes`](Self::known_nodes).
        #[deprecated(note = "renamed to `known_nodes`")]
        #[doc(hidden)]
        pub fn known(&self) -> usize {
            self.known_nodes()
        }

        /// The old name of [`inconsistency`](Self::inconsistency).
        #[deprecated(note = "renamed to `inconsistency`")]
        #[doc(hidden)]
        pub fn disorder(&self) -> Option<String> {
            self.inconsistency()
        }

        /// The old name of [`lookup`](Self::lookup).
        #[deprecated(note = "renamed to `lookup`")]
        #[doc(hidden)]
        pub fn look_up(&mut self, key: Id, style: LookupStyle) -> Option<usize> {
            self.lookup(key, style)
        }

        /// The old name of [`run_lookups`](Self::run_lookups).
        #[deprecated(note = "renamed to `run_lookups`")]
        #[doc(hidden)]
        pub fn look_up_many(
            &mut self,
            count: usize,
            distance: Duration,
            style: LookupStyle,
        ) -> Vec<CompletedRequest> {
            self.run_lookups(count, distance, style)
        }

        /// The old name of [`put_from`](Self::put_from).
        #[deprecated(note = "renamed to `put_from`")]
        #[doc(hidden)]
        pub fn put_by(&mut self, peer: PeerId, key: Id, entry: Entry, quorum: Quorum) -> usize {
            self.put_from(peer, key, entry, quorum)
        }

        /// The old name of [`get_from`](Self::get_from).
        #[deprecated(note = "renamed to `get_from`")]
        #[doc(hidden)]
        pub fn get_by(&mut self, peer: PeerId, key: Id, quorum: Quorum) -> usize {
            self.get_from(peer, key, quorum)
        }

        /// The old name of [`requester`](Self::requester).
        #[deprecated(note = "renamed to `requester`")]
        #[doc(hidden)]
        pub fn asker(&self, number: usize) -> PeerId {
            self.requester(number)
        }
    }
}

/// Names in [`overlay::compare`](crate::overlay::compare).
pub(crate) mod overlay_compare {
    use crate::overlay::compare::{
        ComparisonConfig, ComparisonFigures, MessageLoad, Workload, workload,
    };

    /// The old name of [`Workload`].
    #[deprecated(note = "renamed to `Workload`")]
    #[doc(hidden)]
    pub type Drawn = Workload;

    /// The old name of [`ComparisonFigures`].
    #[deprecated(note = "renamed to `ComparisonFigures`")]
    #[doc(hidden)]
    pub type Figures = ComparisonFigures;

    /// The old name of [`MessageLoad`].
    #[deprecated(note = "renamed to `MessageLoad`")]
    #[doc(hidden)]
    pub type Load = MessageLoad;

    /// The old name of [`ComparisonConfig`].
    #[deprecated(note = "renamed to `ComparisonConfig`")]
    #[doc(hidden)]
    pub type Terms = ComparisonConfig;

    /// The old name of [`workload`].
    #[deprecated(note = "renamed to `workload`")]
    #[doc(hidden)]
    pub fn drawn(terms: &ComparisonConfig) -> Workload {
        workload(terms)
    }
}

/// Names in [`overlay::kademlia`](crate::overlay::kademlia).
pub(crate) mod overlay_kademlia {
    use std::time::Duration;

    use synod_dht::Kademlia;
    use synod_dht::overlay::{Id, Node};
    use synod_machine::PeerId;
    use synod_sim::model::{LinkModel, Links};

    #[deprecated(note = "renamed to `KademliaProtocol`")]
    #[doc(hidden)]
    pub use crate::overlay::kademlia::KademliaProtocol as Machine;
    use crate::overlay::kademlia::{
        CompletedRequest, KademliaExperiment, KademliaProtocol, KademliaReport, Network,
        NetworkAction, NetworkConfig, RandomNetwork, RequestResult, compile_links, generate,
        run_checked, run_seed,
    };

    /// The old name of [`RequestResult`].
    #[deprecated(note = "renamed to `RequestResult`")]
    #[doc(hidden)]
    pub type Answer = RequestResult;

    /// The old name of [`CompletedRequest`].
    #[deprecated(note = "renamed to `CompletedRequest`")]
    #[doc(hidden)]
    pub type Answered = CompletedRequest;

    /// The old name of [`KademliaExperiment`].
    #[deprecated(note = "renamed to `KademliaExperiment`")]
    #[doc(hidden)]
    pub type Crowd<P = Kademlia> = KademliaExperiment<P>;

    /// The old name of [`NetworkAction`].
    #[deprecated(note = "renamed to `NetworkAction`")]
    #[doc(hidden)]
    pub type Deed = NetworkAction;

    /// The old name of [`RandomNetwork`].
    #[deprecated(note = "renamed to `RandomNetwork`")]
    #[doc(hidden)]
    pub type Drawn = RandomNetwork;

    /// The old name of [`KademliaReport`].
    #[deprecated(note = "renamed to `KademliaReport`")]
    #[doc(hidden)]
    pub type Judgement = KademliaReport;

    /// The old name of [`NetworkConfig`].
    #[deprecated(note = "renamed to `NetworkConfig`")]
    #[doc(hidden)]
    pub type Plan = NetworkConfig;

    /// The old name of [`compile_links`].
    #[deprecated(note = "renamed to `compile_links`")]
    #[doc(hidden)]
    pub fn compiled(links: &Links, seed: u64) -> LinkModel {
        compile_links(links, seed)
    }

    /// The old name of [`generate`].
    #[deprecated(note = "renamed to `generate`")]
    #[doc(hidden)]
    pub fn draw(seed: u64) -> RandomNetwork {
        generate(seed)
    }

    /// The old name of [`run_checked`].
    #[deprecated(note = "renamed to `run_checked`")]
    #[doc(hidden)]
    pub fn judge(network: RandomNetwork) -> KademliaReport {
        run_checked(network)
    }

    /// The old name of [`run_seed`].
    #[deprecated(note = "renamed to `run_seed`")]
    #[doc(hidden)]
    pub fn swarm(seed: u64) -> KademliaReport {
        run_seed(seed)
    }

    impl Network {
        /// The old name of [`build`](Self::build).
        #[deprecated(note = "renamed to `build`")]
        #[doc(hidden)]
        pub fn built(plan: NetworkConfig) -> Self {
            Self::build(plan)
        }
    }

    impl<P: KademliaProtocol> Network<P> {
        /// The old name of [`with_protocol`](Self::with_protocol).
        #[deprecated(note = "renamed to `with_protocol`")]
        #[doc(hidden)]
        pub fn of(plan: NetworkConfig) -> Self {
            Self::with_protocol(plan)
        }

        /// The old name of [`experiment`](Self::experiment).
        #[deprecated(note = "renamed to `experiment`")]
        #[doc(hidden)]
        pub const fn crowd(&self) -> &KademliaExperiment<P> {
            self.experiment()
        }

        /// The old name of [`run_for`](Self::run_for).
        #[deprecated(note = "renamed to `run_for`")]
        #[doc(hidden)]
        pub fn pass(&mut self, span: Duration) {
            self.run_for(span)
        }

        /// The old name of [`run_until_idle`](Self::run_until_idle).
        #[deprecated(note = "renamed to `run_until_idle`")]
        #[doc(hidden)]
        pub fn settle(&mut self) -> bool {
            self.run_until_idle()
        }

        /// The old name of [`run_until_joined`](Self::run_until_joined).
        #[deprecated(note = "renamed to `run_until_joined`")]
        #[doc(hidden)]
        pub fn gather(&mut self) -> bool {
            self.run_until_joined()
        }

        /// The old name of [`protocols`](Self::protocols).
        #[deprecated(note = "renamed to `protocols`")]
        #[doc(hidden)]
        pub fn machines(&self) -> impl Iterator<Item = &Kademlia> {
            self.protocols()
        }

        /// The old name of [`random_peer`](Self::random_peer).
        #[deprecated(note = "renamed to `random_peer`")]
        #[doc(hidden)]
        pub fn draw_peer(&mut self) -> Option<PeerId> {
            self.random_peer()
        }

        /// The old name of [`random_key`](Self::random_key).
        #[deprecated(note = "renamed to `random_key`")]
        #[doc(hidden)]
        pub fn draw_key(&mut self) -> Id {
            self.random_key()
        }

        /// The old name of [`take_completed`](Self::take_completed).
        #[deprecated(note = "renamed to `take_completed`")]
        #[doc(hidden)]
        pub fn take_answers(&mut self) -> Vec<CompletedRequest> {
            self.take_completed()
        }

        /// The old name of [`run_lookups`](Self::run_lookups).
        #[deprecated(note = "renamed to `run_lookups`")]
        #[doc(hidden)]
        pub fn lookups(&mut self, count: u32, every: Duration) -> Vec<(Id, CompletedRequest)> {
            self.run_lookups(count, every)
        }

        /// The old name of [`closest_nodes`](Self::closest_nodes).
        #[deprecated(note = "renamed to `closest_nodes`")]
        #[doc(hidden)]
        pub fn truth(&self, key: Id, count: usize) -> Vec<Node> {
            self.closest_nodes(key, count)
        }

        /// The old name of [`known_nodes`](Self::known_nodes).
        #[deprecated(note = "renamed to `known_nodes`")]
        #[doc(hidden)]
        pub fn known(&self) -> (u64, f64) {
            self.known_nodes()
        }
    }
}

/// Names in [`overlay::search`](crate::overlay::search).
pub(crate) mod overlay_search {
    use synod_dht::Node;
    use synod_dht::search::Item;
    use synod_machine::PeerId;

    use crate::overlay::OverlayVerdict;
    #[deprecated(note = "renamed to `SearchProtocol`")]
    #[doc(hidden)]
    pub use crate::overlay::search::SearchProtocol as Mode;
    use crate::overlay::search::{
        Content, ReceivedHit, SearchAction, SearchConfig, SearchExperiment, SearchFigures,
        SearchKind, SearchProtocol, SearchRecord, SearchRun, run_seed,
    };

    /// The old name of [`SearchRecord`].
    #[deprecated(note = "renamed to `SearchRecord`")]
    #[doc(hidden)]
    pub type Ask = SearchRecord;

    /// The old name of [`SearchExperiment`].
    #[deprecated(note = "renamed to `SearchExperiment`")]
    #[doc(hidden)]
    pub type Crowd<M, F> = SearchExperiment<M, F>;

    /// The old name of [`SearchAction`].
    #[deprecated(note = "renamed to `SearchAction`")]
    #[doc(hidden)]
    pub type Deed<O> = SearchAction<O>;

    /// The old name of [`SearchFigures`].
    #[deprecated(note = "renamed to `SearchFigures`")]
    #[doc(hidden)]
    pub type Figures = SearchFigures;

    /// The old name of [`SearchKind`].
    #[deprecated(note = "renamed to `SearchKind`")]
    #[doc(hidden)]
    pub type Kind = SearchKind;

    /// The old name of [`SearchRun`].
    #[deprecated(note = "renamed to `SearchRun`")]
    #[doc(hidden)]
    pub type Run = SearchRun;

    /// The old name of [`SearchConfig`].
    #[deprecated(note = "renamed to `SearchConfig`")]
    #[doc(hidden)]
    pub type Terms = SearchConfig;

    /// The old name of [`ReceivedHit`].
    #[deprecated(note = "renamed to `ReceivedHit`")]
    #[doc(hidden)]
    pub type Told = ReceivedHit;

    /// The old name of [`OverlayVerdict`].
    #[deprecated(note = "renamed to `OverlayVerdict`")]
    #[doc(hidden)]
    pub type Verdict = OverlayVerdict;

    /// The old name of [`run_seed`].
    #[deprecated(note = "renamed to `run_seed`")]
    #[doc(hidden)]
    pub fn swarm(kind: SearchKind, seed: u64) -> SearchRun {
        run_seed(kind, seed)
    }

    impl Content {
        /// The old name of [`items_of`](Self::items_of).
        #[deprecated(note = "renamed to `items_of`")]
        #[doc(hidden)]
        pub fn of(&self, peer: u32) -> impl Iterator<Item = &Item> {
            self.items_of(peer)
        }
    }

    impl<M: SearchProtocol, F: FnMut(Node) -> M::Params> SearchExperiment<M, F> {
        /// The old name of [`searches`](Self::searches).
        #[deprecated(note = "renamed to `searches`")]
        #[doc(hidden)]
        pub fn asks(&self) -> &[SearchRecord] {
            self.searches()
        }

        /// The old name of [`start_count`](Self::start_count).
        #[deprecated(note = "renamed to `start_count`")]
        #[doc(hidden)]
        pub fn lives(&self, peer: PeerId) -> u32 {
            self.start_count(peer)
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_dht::search::{Command, Event, Index};
    use synod_machine::{Input, Key, Out, PeerId, Protocol, Time};

    use crate::overlay::search::Mode;

    /// A search protocol that implements the deprecated method.
    struct Old;

    impl Protocol for Old {
        type Params = ();
        type Message = <Index as Protocol>::Message;
        type Timer = ();
        type Command = Command<()>;
        type Event = Event;
        type Record = <Index as Protocol>::Record;

        fn restore((): (), _: impl Iterator<Item = (Key, Self::Record)>) -> Self {
            Self
        }

        fn start(&mut self, _: Time, _: &mut Out<Self>) {}

        fn handle(&mut self, _: Time, _: Input<Self>, _: &mut Out<Self>) {}
    }

    impl Mode for Old {
        type Options = ();

        fn ways(&self) -> Vec<PeerId> {
            vec![PeerId(7)]
        }

        fn serves(&self) -> bool {
            false
        }
    }

    #[test]
    fn an_implementation_of_ways_takes_effect_as_next_hops() {
        assert_eq!(Old.next_hops(), [PeerId(7)]);
    }
}
