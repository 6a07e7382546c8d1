use alloc::vec;

use synod_machine::{Effect, Host, Input, PeerId, Protocol, Reject, Wire};

use super::*;
use crate::overlay::{Failure, Node, QueryId};
use crate::search::{self, Command};

/// Asks the last peer that it has met, and believes whatever comes.
#[derive(Debug, Default)]
struct Trusting(Option<Id>);

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Said {
    Ask(SearchId),
    Hit(SearchId, Id, Item),
}

impl Overlay for Trusting {
    const ABOUT: About = About::named("trusting");
    type Message = Said;
    type Timer = ();

    fn on_event(&mut self, event: Event<Self>, cx: &mut Context<'_, Self>) {
        match event {
            Event::Find(search, _) => cx.send(self.0, Said::Ask(search)),
            Event::Message(_, Said::Hit(search, holder, item)) => cx.found(search, holder, item, 2),
            Event::Met(id) => self.0 = Some(id),
            _ => {}
        }
    }
}

fn node(number: u8) -> Node {
    Node { id: Id::of(&[number]), peer: PeerId(number.into()) }
}

fn item(name: &str) -> Item {
    Item::new(Bytes([1; 32]), name, "", 1).expect("the name is valid")
}

fn message(sender: u8, said: &Said) -> Message {
    let known = |id| (0..9).map(node).find(|node| node.id == id);
    Message::pack(
        synod_machine::registry::tag_of("trusting"),
        node(sender),
        &wire::encode(said),
        known,
    )
}

fn step(host: &mut Host<PluginSearch>, input: Input<PluginSearch>) -> Vec<Effect<PluginSearch>> {
    let mut effects = Vec::new();
    host.step(Time::ZERO, input, |effect| effects.push(effect));
    effects
}

/// A peer that has asked peer 1 for "fox", and the id of that search.
fn searching() -> (Host<PluginSearch>, SearchId) {
    let params =
        Params { overlay: register::<Trusting>(), own: node(0), rng: Rng::new(1, 0, "test") };
    let mut host =
        Host::start(PluginSearch::restore(params, core::iter::empty()), Time::ZERO, |_| {});
    step(&mut host, Input::Command(Command::Meet(node(1))));
    let question = Question::words("fox").expect("it is a word");
    let effects = step(
        &mut host,
        Input::Command(Command::Find { query: QueryId(7), question, wanted: 2, options: () }),
    );
    let [Effect::Broadcast { to, message }] = &effects[..] else { panic!("{effects:?}") };
    assert_eq!((to, message.kind()), (&vec![PeerId(1)], "ask"));
    let Ok(Said::Ask(search)) = wire::decode_value(&message.unpack().expect("it fits")) else {
        panic!("{message:?}")
    };
    (host, search)
}

#[test]
fn an_id_in_a_message_arrives_as_a_node_with_the_handle_of_the_receiver() {
    let (mut host, search) = searching();
    let hit = |name| message(1, &Said::Hit(search, node(5).id, item(name)));
    let mut rename =
        |known: Node| if known == node(5) { Node { peer: PeerId(55), ..known } } else { known };
    let mut arrive = |name| {
        step(&mut host, Input::Message { from: PeerId(1), message: hit(name).map(&mut rename) })
    };
    assert!(arrive("dog").is_empty(), "it does not answer the question");
    let effects = arrive("fox");
    let [Effect::Emit(search::Event::Hit { hit, hops: 2, .. })] = &effects[..] else {
        panic!("{effects:?}")
    };
    assert_eq!(hit.holder, Node { id: node(5).id, peer: PeerId(55) });
    assert!(arrive("fox").is_empty(), "a hit counts once");
}

#[test]
fn a_message_in_the_name_of_another_peer_or_of_another_type_is_rejected() {
    let (mut host, search) = searching();
    let garbage = Message::pack([0; 2], node(1), &[9, 9], |_| None);
    for message in [message(2, &Said::Ask(search)), garbage] {
        let effects = step(&mut host, Input::Message { from: PeerId(1), message });
        assert!(
            matches!(effects[..], [Effect::Reject { peer: PeerId(1), reason: Reject::Malformed }]),
            "{effects:?}"
        );
    }
}

#[test]
fn a_search_without_an_answer_ends_in_time() {
    let (mut host, _) = searching();
    let mut effects = Vec::new();
    assert_eq!(host.next_deadline(), Some(Time::ZERO + SEARCH_TIME_MAX));
    host.fire(Time::ZERO + SEARCH_TIME_MAX, |effect| effects.push(effect));
    assert!(
        matches!(
            effects[..],
            [Effect::Emit(search::Event::Ended { result: Err(Failure::NotFound), .. })]
        ),
        "{effects:?}"
    );
}
