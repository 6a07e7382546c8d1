//! Tests of reads, writes, replication and republishing.

use super::*;

#[test]
fn invalid_entries_are_rejected() {
    let too_long = vec![1; ENTRY_BYTES_MAX + 1];
    for values in [
        vec![stored(5, 1, b"x"), stored(5, 2, b"x")],
        vec![stored(6, 1, b"x"), stored(5, 1, b"x")],
        vec![stored(5, 1, &too_long)],
        vec![StoredEntry { replicas: 0, ..stored(5, 1, b"x") }],
        vec![StoredEntry { replicas: 21, ..stored(5, 1, b"x") }],
        (0..=ENTRIES_MAX as u8).map(|publisher| stored(publisher, 1, b"x")).collect(),
    ] {
        let mut kademlia = member(&[1, 2]);
        if let [held] = &values[..] {
            let message =
                Message::Store { request: 1, node: node(1), key: id(9), held: held.clone().into() };
            let input = Input::Message { from: PeerId(1), message };
            assert_eq!(step(&mut kademlia, at(2), input), ["reject p1: value_form"]);
        }
        assert_eq!(receivers(&command(&mut kademlia, 2, get(1, 3))), [1, 2]);
        let message = Message::Values { request: 1, values, nodes: vec![] };
        assert_eq!(
            format!("{:?}", receive(&mut kademlia, 2, 1, message)[0]),
            "reject p1: value_form"
        );
        let message =
            Message::Values { request: 2, values: vec![stored(5, 1, b"x")], nodes: vec![] };
        let [Event::Got { result: Ok(entries), .. }] =
            &events(receive(&mut kademlia, 2, 2, message))[..]
        else {
            panic!("the read must return the entry of the other contact")
        };
        assert_eq!(entries[..], [entry(5, 1, b"x")]);
    }
}

#[test]
fn a_write_succeeds_when_enough_replicas_confirm() {
    let mut kademlia = member(&[1, 2, 8, 11]);
    let effects = command(&mut kademlia, 2, put(b"x", 2, 2));
    assert_eq!(receivers(&effects), [8, 11, 1]);
    receive(&mut kademlia, 2, 8, answer(1, &[]));
    receive(&mut kademlia, 2, 11, answer(2, &[]));
    receive(&mut kademlia, 2, 1, answer(3, &[]));
    let effects = receive(&mut kademlia, 2, 2, answer(4, &[]));
    // The two closest nodes to 9 are 8 and 11.
    let held = StoredEntry { entry: entry(0, 1, b"x"), replicas: 2, secs: 0 };
    let store = |request, to| {
        let message: Message =
            Message::Store { request, node: node(0), key: id(9), held: held.clone().into() };
        format!("send to p{to}: {message:?}")
    };
    assert_eq!(sent(effects), [store(5, 8), store(6, 11)]);
    assert!(
        events(receive(&mut kademlia, 2, 8, Message::Stored { request: 5, is_kept: true }))
            .is_empty()
    );
    let [Event::Stored { query: QueryId(1), result: Ok(2), cost }] =
        &events(receive(&mut kademlia, 2, 11, Message::Stored { request: 6, is_kept: true }))[..]
    else {
        panic!("the write must end when both replicas have confirmed")
    };
    assert_eq!(*cost, Cost { hops: 1, messages: 6, asked: 4, timeouts: 0 });
}

#[test]
fn a_write_fails_when_too_few_replicas_can_still_confirm() {
    for answer_of_8 in [Some(false), None] {
        let mut kademlia = member(&[8, 11]);
        command(&mut kademlia, 2, put(b"x", 2, 2));
        receive(&mut kademlia, 2, 8, answer(1, &[]));
        assert_eq!(receivers(&receive(&mut kademlia, 2, 11, answer(2, &[]))), [8, 11]);
        let effects = match answer_of_8 {
            Some(is_kept) => receive(&mut kademlia, 3, 8, Message::Stored { request: 3, is_kept }),
            None => fire(&mut kademlia, 7, Timer::Request),
        };
        let [Event::Stored { result, .. }] = &events(effects)[..] else {
            panic!("the write must end at once")
        };
        assert_eq!(*result, Err(Failure::TooFew { got: 0, expected: 2 }));
        receive(&mut kademlia, 7, 11, Message::Stored { request: 4, is_kept: true });
        fire(&mut kademlia, 8, Timer::Request);
        fire(&mut kademlia, 13, Timer::Request);
        assert!(kademlia.is_idle(), "nothing may be pending after the other replica has answered");
    }
}

#[test]
fn a_write_that_is_ignored_for_a_later_version_is_not_acknowledged() {
    let mut kademlia = member(&[8]);
    let is_kept = |version| {
        let store = Message::Store {
            request: 1,
            node: node(8),
            key: id(9),
            held: stored(8, version, b"x").into(),
        };
        sent(receive(&mut kademlia, 2, 8, store))
            == ["send to p8: Stored { request: 1, is_kept: true }"]
    };
    assert_eq!([5, 5, 4, 6].map(is_kept), [true, true, false, true]);
}

#[test]
fn a_node_without_contacts_stores_its_own_values() {
    let mut kademlia = member(&[]);
    let stored = events(command(&mut kademlia, 2, put(b"x", 1, 3)));
    assert!(matches!(stored[..], [Event::Stored { result: Ok(1), .. }]), "{stored:?}");
    let [Event::Got { result: Ok(entries), .. }] =
        &events(command(&mut kademlia, 2, get(1, 3)))[..]
    else {
        panic!("the value must be found")
    };
    assert_eq!(entries[..], [entry(0, 1, b"x")]);
    let failed = events(command(&mut kademlia, 2, put(b"x", 2, 3)));
    assert!(matches!(
        failed[..],
        [Event::Stored { result: Err(Failure::TooFew { got: 1, expected: 2 }), .. }]
    ));
}

#[test]
fn a_read_of_one_replica_caches_the_first_entries_on_the_closest_node_that_lacks_them() {
    let mut kademlia = member(&[1, 8, 11]);
    assert_eq!(receivers(&command(&mut kademlia, 2, get(1, 3))), [8, 11, 1]);
    let not_found = Message::Values { request: 2, values: vec![], nodes: nodes(&[10]) };
    assert_eq!(receivers(&receive(&mut kademlia, 2, 11, not_found)), [10]);
    receive(&mut kademlia, 2, 8, Message::Values { request: 1, values: vec![], nodes: vec![] });
    let found = Message::Values { request: 3, values: vec![stored(5, 1, b"x")], nodes: vec![] };
    let effects = receive(&mut kademlia, 2, 1, found);
    // Node 8 is the closest node that answered without the entry.
    assert_eq!(receivers(&effects), [8]);
    let [Event::Got { result: Ok(entries), cost, .. }] = &events(effects)[..] else {
        panic!("the read must end")
    };
    assert_eq!(entries[..], [entry(5, 1, b"x")]);
    assert_eq!(*cost, Cost { hops: 1, messages: 4, asked: 4, timeouts: 0 });
}

#[test]
fn a_read_of_several_replicas_returns_the_latest_entries_and_repairs_outdated_replicas() {
    let mut kademlia = member(&[8, 11, 13]);
    let values = |request, values| Message::Values { request, values, nodes: vec![] };
    command(&mut kademlia, 2, get(2, 3));
    receive(&mut kademlia, 2, 8, values(1, vec![stored(5, 1, b"x"), stored(6, 7, b"z")]));
    receive(&mut kademlia, 2, 11, values(2, vec![stored(5, 2, b"y")]));
    let effects =
        receive(&mut kademlia, 2, 13, values(3, vec![stored(5, 2, b"y"), stored(6, 7, b"z")]));
    let repairs = sent(effects);
    assert_eq!(repairs.len(), 2, "{repairs:?}");
    assert!(
        repairs[0].starts_with("send to p8: Store") && repairs[0].contains("05050505…'s version 2"),
        "{repairs:?}"
    );
    assert!(
        repairs[1].starts_with("send to p11: Store")
            && repairs[1].contains("06060606…'s version 7"),
        "{repairs:?}"
    );
}

#[test]
fn a_read_fails_if_there_is_no_entry_or_too_few_replicas_answer() {
    let mut kademlia = member(&[8]);
    let values = |request, values| Message::Values { request, values, nodes: vec![] };
    command(&mut kademlia, 2, get(1, 3));
    let [Event::Got { result, .. }] = &events(receive(&mut kademlia, 2, 8, values(1, vec![])))[..]
    else {
        panic!("the lookup must end")
    };
    assert_eq!(*result, Err(Failure::NotFound));
    command(&mut kademlia, 2, get(3, 3));
    let [Event::Got { result, .. }] =
        &events(receive(&mut kademlia, 2, 8, values(2, vec![stored(5, 1, b"x")])))[..]
    else {
        panic!("the lookup must end")
    };
    assert_eq!(
        *result,
        Err(Failure::TooFew { got: 2, expected: 3 }),
        "this node must count as a replica"
    );
}

#[test]
fn a_stored_entry_expires_sooner_if_many_nodes_are_closer_to_its_key() {
    let store =
        Message::Store { request: 1, node: node(3), key: id(255), held: stored(5, 1, b"x").into() };
    // The key is in the range of the first bucket, so that all contacts there are closer to it than
    // this node.
    let mut kademlia = member_with_full_bucket();
    assert_eq!(
        sent(receive(&mut kademlia, 2, 3, store)),
        ["send to p3: Stored { request: 1, is_kept: true }"]
    );
    let secs_left = |kademlia: &mut Kademlia, now| {
        let find = Message::FindValue { request: 2, node: node(3), key: id(255) };
        let mut effects = receive(kademlia, now, 3, find);
        let Some(Effect::Send { message: Message::Values { values, .. }, .. }) = effects.pop()
        else {
            panic!("the request must be answered")
        };
        values.iter().map(|held| held.secs).collect::<Vec<u32>>()
    };
    // The entry was published at 0 s, for 30 minutes.
    assert_eq!(secs_left(&mut kademlia, 2), [1_798]);
    assert_eq!(secs_left(&mut kademlia, 1_801), []);
    // With k = 8, 12 of the 20 closer contacts are not among the k closest. Each of the 12 halves
    // the lifetime of a day: 86,400 s / 2^12 = 21 s.
    let mut kademlia = member_with_full_bucket();
    kademlia.bucket_params.k = 8;
    let held = stored(5, 1, b"x");
    assert!(kademlia.store_entry(at(2), PeerId(1), id(255), &held, &mut Out::new()));
    assert_eq!(
        kademlia.stored_entries(at(2), id(255), None).map(|held| held.secs).collect::<Vec<_>>(),
        [21]
    );
    // With k = 1, the entry would expire in less than a second.
    kademlia.bucket_params.k = 1;
    assert!(!kademlia.store_entry(at(2), PeerId(1), id(255), &held, &mut Out::new()));
}

#[test]
fn entries_are_republished_unless_another_node_has_done_so() {
    let mut kademlia = member(&[8, 11]);
    kademlia.config.republish = Duration::from_secs(360);
    let store = || Message::Store {
        request: 1,
        node: node(8),
        key: id(9),
        held: stored(5, 1, b"x").into(),
    };
    receive(&mut kademlia, 2, 8, store());
    receive(&mut kademlia, 300, 8, store());
    fire(&mut kademlia, 453, Timer::Keep);
    assert!(
        kademlia.operations.is_empty(),
        "an entry that was stored again within the interval must not be republished"
    );
    assert_eq!(
        receivers(&fire(&mut kademlia, 751, Timer::Keep)),
        [8, 11],
        "a lookup must find the closest nodes"
    );
    receive(&mut kademlia, 751, 8, answer(1, &[]));
    let effects = receive(&mut kademlia, 751, 11, answer(2, &[]));
    let stores = sent(effects);
    assert_eq!(stores.len(), 2, "{stores:?}");
    // The entry expires 1,800 s after it was published.
    assert!(stores[0].contains("Store") && stores[0].contains("secs: 1049"), "{stores:?}");
}

#[test]
fn a_new_closest_node_receives_the_entries_from_the_previous_closest_node() {
    // This node is closer to 9 than nodes 20 and 30 are. The new node 8 is closer still.
    let mut kademlia = member(&[20, 30]);
    let store =
        Message::Store { request: 1, node: node(20), key: id(9), held: stored(5, 1, b"x").into() };
    receive(&mut kademlia, 2, 20, store);
    let sent_messages =
        sent(receive(&mut kademlia, 3, 8, Message::Ping { request: 1, node: node(8) }));
    assert!(sent_messages[0].starts_with("send to p8: Store"), "{sent_messages:?}");
    // Node 40 is not one of the three closest nodes. Node 11 is, but it receives the entry from
    // node 8, which is now the closest.
    fire(&mut kademlia, 3, Timer::Keep);
    let sent_messages =
        sent(receive(&mut kademlia, 3, 40, Message::Ping { request: 1, node: node(40) }));
    assert_eq!(sent_messages, ["send to p40: Pong { request: 1 }"]);
    let sent_messages =
        sent(receive(&mut kademlia, 3, 11, Message::Ping { request: 1, node: node(11) }));
    assert_eq!(sent_messages, ["send to p11: Pong { request: 1 }"]);
}

#[test]
fn a_handover_takes_several_steps_and_ignores_a_closer_contact_that_has_failed() {
    let mut kademlia = member(&[1]);
    let keys = (0..100).map(|number| Id::of(&[number])).filter(|key| id(1).is_closer(id(0), *key));
    for (key, publisher) in
        keys.take(HANDOVER_ENTRIES_MAX / 2 + 1).flat_map(|key| [(key, 5), (key, 6)])
    {
        assert!(kademlia.store_entry(
            at(2),
            PeerId(1),
            key,
            &stored(publisher, 1, b"x"),
            &mut Out::new()
        ));
    }
    command(&mut kademlia, 2, lookup(9));
    fire(&mut kademlia, 8, Timer::Request);
    let stores =
        |effects| sent(effects).iter().filter(|text| text.starts_with("send to p8: Store")).count();
    assert_eq!(
        stores(receive(&mut kademlia, 8, 8, Message::Ping { request: 1, node: node(8) })),
        HANDOVER_ENTRIES_MAX
    );
    assert_eq!(stores(fire(&mut kademlia, 9, Timer::Keep)), 2);
}
