use alloc::format;
use alloc::string::String;

use synod_machine::{Bytes, Effect};

use super::*;
use crate::testing::{Note, at, effects, id, publish, receive, round, step};

/// Eager push with feedback, in rounds on whole seconds, over a view that is not shuffled.
fn params() -> Params {
    Params {
        interest: Interest::Counter(2),
        lazy: false,
        mode: Mode::Push,
        phase: Phase::Aligned,
        shuffle: None,
        ..Params::new(PeerId(0), Rng::new(1, 0, "rumour"))
    }
}

fn rumour(params: Params, neighbours: impl IntoIterator<Item = u32>) -> Rumour<Note> {
    let mut rumour = Rumour::restore(params, core::iter::empty());
    for peer in neighbours {
        step(&mut rumour, at(500), Input::PeerUp(PeerId(peer)));
    }
    rumour
}

fn start(rumour: &mut Rumour<Note>) -> Vec<String> {
    let mut out = Out::new();
    rumour.start(at(0), &mut out);
    out.drain().map(|effect| format!("{effect:?}")).collect()
}

#[test]
fn an_accepted_item_is_pushed_to_one_peer_in_each_round() {
    let mut rumour = rumour(params(), [7]);
    let arrived = "emit Arrived { id: 09090909…, from: p3, item: Note(9) }";
    assert_eq!(receive(&mut rumour, 600, 3, Message::Push(Note(9))), [arrived]);
    let accept = Command::Verdict { id: id(9), verdict: GossipVerdict::Accept };
    assert_eq!(
        step(&mut rumour, at(600), Input::Command(accept.clone())),
        ["set Round at 1.000000000s"]
    );
    assert!(step(&mut rumour, at(600), Input::Command(accept)).is_empty(), "a second verdict");
    assert_eq!(
        round(&mut rumour, 1_000),
        ["send to p7: Push(Note(9))", "set Round at 2.000000000s"]
    );
    assert_eq!(
        publish(&mut rumour, 1_500, 8),
        Vec::<String>::new(),
        "a round must already be pending"
    );
    let both =
        ["send to p7: Push(Note(9))", "send to p7: Push(Note(8))", "set Round at 3.000000000s"];
    assert_eq!(round(&mut rumour, 2_000), both);
}

#[test]
fn an_item_that_is_not_accepted_is_not_spread() {
    for verdict in [GossipVerdict::Ignore, GossipVerdict::Reject] {
        let mut rumour = rumour(params(), [7]);
        receive(&mut rumour, 600, 3, Message::Push(Note(9)));
        assert!(
            step(&mut rumour, at(600), Input::Command(Command::Verdict { id: id(9), verdict }))
                .is_empty()
        );
        assert!(round(&mut rumour, 1_000).is_empty());
    }
}

#[test]
fn a_rumour_is_cold_after_two_redundant_contacts_and_dropped_three_rounds_later() {
    let mut rumour = rumour(params(), [7]);
    publish(&mut rumour, 600, 9);
    for second in [1, 2] {
        assert_eq!(round(&mut rumour, second * 1_000).len(), 2, "the rumour must be pushed");
        assert!(
            receive(&mut rumour, second * 1_000 + 100, 7, Message::Known(vec![id(9)])).is_empty()
        );
    }
    assert_eq!(
        round(&mut rumour, 3_000),
        ["set Round at 4.000000000s"],
        "the rumour must not be pushed any more"
    );
    assert_eq!(
        receive(&mut rumour, 3_100, 5, Message::IWant(vec![id(9)])),
        ["send to p5: Push(Note(9))"]
    );
    assert_eq!(round(&mut rumour, 4_000), ["set Round at 5.000000000s"]);
    assert!(round(&mut rumour, 5_000).is_empty(), "without rumours, a round must not be pending");
    assert!(
        receive(&mut rumour, 5_100, 5, Message::IWant(vec![id(9)])).is_empty(),
        "the rumour must be dropped"
    );
    assert!(publish(&mut rumour, 5_100, 9).is_empty(), "the item must still be known");
}

#[test]
fn without_feedback_a_rumour_is_spread_for_a_fixed_number_of_rounds_or_for_ever() {
    for (interest, rounds) in [(Interest::Rounds(3), 3), (Interest::Forever, 50)] {
        let mut rumour = rumour(Params { interest, ..params() }, [7]);
        publish(&mut rumour, 600, 9);
        let mut pushes = 0;
        for second in 1..=50 {
            pushes += usize::from(
                round(&mut rumour, second * 1_000)[..].iter().any(|effect| effect.contains("Push")),
            );
            assert!(
                receive(&mut rumour, second * 1_000, 7, Message::Known(vec![id(9)])).is_empty()
            );
        }
        assert_eq!(pushes, rounds, "{interest:?}");
        assert!(
            receive(&mut rumour, 60_000, 7, Message::Push(Note(9))).is_empty(),
            "feedback must not be sent: {interest:?}"
        );
    }
}

#[test]
fn a_push_of_a_known_item_is_answered_with_feedback() {
    let mut rumour = rumour(params(), [7]);
    publish(&mut rumour, 600, 9);
    assert_eq!(
        receive(&mut rumour, 700, 3, Message::Push(Note(9))),
        ["send to p3: Known([09090909…])"]
    );
}

#[test]
fn a_pulling_peer_sends_a_request_in_each_round_and_the_answer_has_the_hot_rumours() {
    let mut pull = rumour(Params { mode: Mode::Pull, ..params() }, []);
    assert_eq!(step(&mut pull, at(500), Input::PeerUp(PeerId(7))), ["set Round at 1.000000000s"]);
    assert_eq!(round(&mut pull, 1_000), ["send to p7: Pull", "set Round at 2.000000000s"]);
    assert!(receive(&mut pull, 1_100, 3, Message::Pull).is_empty(), "there are no hot rumours");
    publish(&mut pull, 1_200, 9);
    assert_eq!(receive(&mut pull, 1_300, 3, Message::Pull), ["send to p3: Push(Note(9))"]);
    assert_eq!(
        round(&mut pull, 2_000),
        ["send to p7: Pull", "set Round at 3.000000000s"],
        "it must not push"
    );
    let mut push_pull = rumour(Params { mode: Mode::PushPull, ..params() }, [7]);
    publish(&mut push_pull, 600, 9);
    let both = ["send to p7: Push(Note(9))", "send to p7: Pull", "set Round at 2.000000000s"];
    assert_eq!(round(&mut push_pull, 1_000), both);
}

#[test]
fn a_lazy_push_announces_ids_and_an_unknown_item_is_requested_from_one_peer_at_a_time() {
    let mut rumour = rumour(Params { lazy: true, ..params() }, [7]);
    publish(&mut rumour, 600, 9);
    assert_eq!(
        round(&mut rumour, 1_000),
        ["send to p7: IHave([09090909…])", "set Round at 2.000000000s"]
    );
    assert_eq!(
        receive(&mut rumour, 1_100, 7, Message::IWant(vec![id(9), id(9), id(1)])),
        ["send to p7: Push(Note(9))"]
    );
    assert_eq!(receive(&mut rumour, 1_100, 3, Message::Pull), ["send to p3: IHave([09090909…])"]);
    let answers = ["send to p4: Known([09090909…])", "send to p4: IWant([08080808…])"];
    assert_eq!(receive(&mut rumour, 1_200, 4, Message::IHave(vec![id(9), id(8)])), answers);
    assert_eq!(
        receive(&mut rumour, 2_199, 5, Message::IHave(vec![id(8)])),
        Vec::<String>::new(),
        "already requested"
    );
    let again = ["send to p5: IWant([08080808…])"];
    assert_eq!(
        receive(&mut rumour, 2_200, 5, Message::IHave(vec![id(8)])),
        again,
        "p4 did not answer within a round"
    );
    let arrived = ["emit Arrived { id: 08080808…, from: p5, item: Note(8) }"];
    assert_eq!(receive(&mut rumour, 2_300, 5, Message::Push(Note(8))), arrived);
    assert!(rumour.requested.is_empty(), "a request must end when its item arrives");
    assert!(
        receive(&mut rumour, 2_300, 4, Message::Push(Note(8))).is_empty(),
        "a lazy push must cause no feedback"
    );
}

#[test]
fn the_number_of_rumours_is_bounded_and_the_oldest_is_dropped() {
    let mut rumour = rumour(Params { interest: Interest::Forever, ..params() }, [7]);
    for note in 0..=255 {
        publish(&mut rumour, 600, note);
    }
    assert_eq!(rumour.rumours.len(), RUMOURS_MAX);
    assert_eq!(rumour.rumours[0].id, id(0));
    // A note is a `u8`, so there is no 257th. The last one is added again.
    let mut out = Out::new();
    rumour.add_rumour(at(600), id(255), Note(255), &mut out);
    assert_eq!(rumour.rumours.len(), RUMOURS_MAX);
    assert_eq!(rumour.rumours[0].id, id(1));
    assert_eq!(rumour.bytes, RUMOURS_MAX, "each note has one byte");
}

#[test]
fn lists_longer_than_the_limits_are_rejected() {
    let ids = |count: usize| -> Vec<ItemId> {
        (0..count).map(|number| Bytes([number as u8; 32])).collect()
    };
    let entries = |count| vec![Descriptor { peer: 5, age: 0 }; count];
    let shuffle = Some(Shuffle { length: 2, period: Duration::from_secs(10) });
    let mut rumour = rumour(Params { shuffle, ..params() }, [7]);
    let oversized = [
        Message::IHave(ids(RUMOURS_MAX + 1)),
        Message::IWant(ids(RUMOURS_MAX + 1)),
        Message::Known(ids(RUMOURS_MAX + 1)),
        Message::Shuffle(entries(DESCRIPTORS_MAX + 1)),
        Message::Shuffled(entries(DESCRIPTORS_MAX + 1)),
    ];
    for message in oversized {
        assert_eq!(receive(&mut rumour, 600, 3, message), ["reject p3: oversized"]);
    }
    let input = Input::Message { from: PeerId(3), message: Message::IHave(ids(RUMOURS_MAX)) };
    let answer = effects(&mut rumour, at(600), input);
    let [Effect::Send { message: Message::IWant(requested), .. }] = &answer[..] else {
        panic!("{answer:?}")
    };
    assert_eq!(requested.len(), RUMOURS_MAX);
    let none: [String; 0] = [];
    assert_eq!(
        receive(&mut rumour, 600, 4, Message::IHave(vec![Bytes([7; 32])])),
        none,
        "the peer must not request more items"
    );
    assert_eq!(receive(&mut rumour, 600, 3, Message::IWant(ids(RUMOURS_MAX))), none);
    assert_eq!(receive(&mut rumour, 600, 3, Message::Known(ids(RUMOURS_MAX))), none);
    assert_eq!(receive(&mut rumour, 600, 3, Message::Shuffle(entries(DESCRIPTORS_MAX))).len(), 1);
    assert_eq!(
        receive(&mut rumour, 600, 3, Message::Shuffled(entries(DESCRIPTORS_MAX))),
        ["reject p3: unsolicited"]
    );
}

#[test]
fn a_view_is_shuffled_once_in_each_shuffle_period() {
    let shuffle = Some(Shuffle { length: 2, period: Duration::from_secs(10) });
    let mut rumour = rumour(Params { shuffle, ..params() }, [7, 8]);
    rumour.shuffles =
        Some(ShuffleSchedule { ticks: TickSchedule::aligned(Duration::from_secs(10)), length: 2 });
    assert_eq!(start(&mut rumour), ["set Shuffle at 10.000000000s"]);
    let effects = step(&mut rumour, at(10_000), Input::Timer(Timer::Shuffle));
    let sent =
        "send to p8: Shuffle([Descriptor { peer: 7, age: 1 }, Descriptor { peer: 0, age: 0 }])";
    assert_eq!(effects, ["set Shuffle at 20.000000000s", sent]);
    assert_eq!(
        receive(&mut rumour, 10_100, 7, Message::Shuffled(vec![])),
        ["reject p7: unsolicited"]
    );
    assert!(
        receive(&mut rumour, 10_100, 8, Message::Shuffled(vec![Descriptor { peer: 5, age: 3 }]))
            .is_empty()
    );
    assert_eq!(rumour.view().collect::<Vec<_>>(), [PeerId(7), PeerId(5)]);
    let received = vec![Descriptor { peer: 9, age: 0 }];
    let answer = receive(&mut rumour, 10_200, 9, Message::Shuffle(received));
    assert!(answer[0].starts_with("send to p9: Shuffled([Descriptor"), "{answer:?}");
    assert_eq!(rumour.view().count(), 3);
}

#[test]
fn a_peer_with_a_static_view_sets_no_shuffle_timer_and_rejects_shuffles() {
    let mut rumour = rumour(params(), [7]);
    assert!(start(&mut rumour).is_empty());
    assert_eq!(receive(&mut rumour, 600, 7, Message::Shuffle(vec![])), ["reject p7: unsolicited"]);
    assert!(step(&mut rumour, at(600), Input::Timer(Timer::Shuffle)).is_empty());
}

#[test]
fn an_empty_view_is_refilled_and_no_round_is_pending_without_neighbours() {
    let mut rumour = rumour(params(), [7]);
    rumour.view.retain(|peer| peer != 7);
    publish(&mut rumour, 600, 9);
    assert_eq!(round(&mut rumour, 1_000)[0], "send to p7: Push(Note(9))");
    step(&mut rumour, at(1_100), Input::PeerDown(PeerId(7)));
    assert_eq!(rumour.view().count(), 0);
    assert!(round(&mut rumour, 2_000).is_empty(), "without a contact, a round must not be pending");
    assert_eq!(
        step(&mut rumour, at(2_100), Input::PeerUp(PeerId(8))),
        ["set Round at 3.000000000s"]
    );
    assert_eq!(round(&mut rumour, 3_000)[0], "send to p8: Push(Note(9))");
}

#[test]
fn messages_of_a_mesh_are_rejected() {
    let mut rumour = rumour(params(), [7]);
    for message in [Message::Graft, Message::Prune, Message::Withdraw] {
        assert_eq!(receive(&mut rumour, 600, 7, message), ["reject p7: unsolicited"]);
    }
}

#[test]
fn an_idle_peer_takes_little_memory() {
    let view = 30 * size_of::<Descriptor>();
    let bytes = size_of::<Rumour<Note>>() + view + 30 * size_of::<PeerId>();
    assert!(bytes <= 1_500, "{bytes} bytes");
}
