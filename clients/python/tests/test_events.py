"""Tests that `events` has no gaps and no repetitions, whatever happens to its connection."""

import time
from itertools import islice

import pytest
from conftest import Mock

from synod_client import ApiError, Network, Node, events, transport

FIRST = b'id: b1\nevent: connected\ndata: {"height":1}\n\n'
SECOND = b'id: b2\nevent: connected\ndata: {"height":2}\n\n'
THIRD = b'id: b3\nevent: connected\ndata: {"height":3}\n\n'


@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_a_stream_may_arrive_in_any_parts(newline: str) -> None:
    text = "\ufeffid: 1\n: comment\ndata: é\u2028\ndata:b:c\n\n"
    text += ":\n\nretry: 5\ndata\n\nid: 3\ndata: cut\n"
    stream = text.replace("\n", newline).encode()
    expected = [events.Event("1", "é\u2028\nb:c"), events.Event("", "")]
    for at in range(len(stream)):
        assert list(events.parse([stream[:at], stream[at:]])) == expected
    assert list(events.parse(bytes([byte]) for byte in stream)) == expected


@pytest.mark.parametrize("is_chunked", [False, True])
def test_a_stream_may_break_at_any_byte(
    mock: Mock, monkeypatch: pytest.MonkeyPatch, is_chunked: bool
) -> None:
    monkeypatch.setattr(events, "RECONNECT_PAUSE", 0)
    stream = Mock.STREAM + FIRST
    if is_chunked:
        head = Mock.STREAM[:-2] + b"transfer-encoding: chunked\r\n\r\n"
        stream = head + b"%x\r\n" % len(FIRST) + FIRST
    for length in range(len(stream) + 1):
        mock.play(stream[:length], Mock.STREAM + SECOND)
        is_whole = length == len(stream)
        expected = [{"height": 1}, {"height": 2}] if is_whole else [{"height": 2}]
        assert list(islice(Node(mock.address).events(after=0), len(expected))) == expected
        assert mock.lines[1] == f"GET /v1/events?after={'b1' if is_whole else 0}", length


@pytest.mark.parametrize(
    "failure",
    [
        Mock.SILENCE,
        Mock.STREAM + SECOND[:-1] + Mock.SILENCE,
        Mock.refusal(503, "stopping"),
        Mock.answer("<html>", 502),
    ],
)
def test_events_go_on_after_silence_and_refusals(mock: Mock, failure: bytes) -> None:
    mock.play(Mock.STREAM + FIRST, failure, Mock.STREAM + SECOND)
    stream = Node(mock.address, timeout=1).events(after=0)
    assert [next(stream), next(stream)] == [{"height": 1}, {"height": 2}]
    assert mock.lines[1:] == ["GET /v1/events?after=b1"] * 2


@pytest.mark.parametrize(
    ("answer", "error"),
    [
        (Mock.refusal(410, "pruned"), ApiError),
        (Mock.answer("<html>", 200, "content-type: text/html\r\n"), ValueError),
        (Mock.STREAM + b"id: b1\ndata: {\n\n" + SECOND, ValueError),
    ],
)
def test_a_block_that_cannot_be_read_is_not_skipped(
    mock: Mock, answer: bytes, error: type[Exception]
) -> None:
    mock.play(answer)
    with pytest.raises(error):
        next(Node(mock.address).events(after=0))


@pytest.mark.parametrize(
    ("after", "nothing"),
    [
        (1, Mock.SILENCE),
        (0, Mock.SILENCE),
        (0, Mock.STREAM + b": still here\n\n" + Mock.SILENCE),
        (0, Mock.STREAM),
        (0, Mock.refusal(503, "stopping", "retry-after: 3600\r\n")),
    ],
)
def test_events_time_out_whatever_the_node_does(
    mock: Mock, monkeypatch: pytest.MonkeyPatch, after: int, nothing: bytes
) -> None:
    monkeypatch.setattr(transport, "SILENCE_MAX", 3600)
    mock.play(nothing)
    with pytest.raises(TimeoutError, match=r"no event has arrived within 0\.05 s"):
        next(Node(mock.address, timeout=3600).events(after, timeout=0.05))


def test_each_event_has_its_own_time_and_none_is_lost_by_a_timeout(
    mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    mock.play(Mock.STREAM + FIRST, Mock.STREAM + SECOND + Mock.SILENCE, Mock.STREAM + THIRD)
    stream = Node(mock.address).events(after=0, timeout=1)
    assert next(stream) == {"height": 1}
    # The caller is busy for an hour.
    monotonic = time.monotonic
    monkeypatch.setattr(time, "monotonic", lambda: monotonic() + 3600)
    assert next(stream) == {"height": 2}
    with pytest.raises(TimeoutError):
        next(stream)
    assert next(stream) == {"height": 3}
    assert mock.lines[-1] == "GET /v1/events?after=b2"


def test_a_height_is_replaced_by_its_block(mock: Mock) -> None:
    mock.play(Mock.answer({"id": "b1"}), Mock.STREAM, Mock.STREAM + SECOND)
    next(Node(mock.address).events(after=1))
    assert mock.lines == ["GET /v1/blocks/1"] + ["GET /v1/events?after=b1"] * 2


def test_events_go_on_across_restarts_and_reorganisations(synod_network: Network) -> None:
    node = synod_network.node
    node.mine()
    synod_network.save("one")
    node.mine()
    steps = ((event["event"], event["height"]) for event in node.events(after=1, timeout=60))
    assert next(steps) == ("connected", 2)
    synod_network.fault("restart", "peer1")
    node.reorganise(1)
    assert list(islice(steps, 3)) == [("disconnected", 2), ("connected", 2), ("connected", 3)]
    synod_network.revert("one")
    assert list(islice(steps, 2)) == [("disconnected", 3), ("disconnected", 2)]
