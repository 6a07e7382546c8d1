"""Tests of single requests: what is sent, what is sent again, and when the client gives up."""

import os
import resource
import socket
import time
from contextlib import ExitStack
from http.client import HTTPException

import pytest
from conftest import Mock

from synod_client import ApiError, Network, Node, Wallet, simulate, transport

ALICE = Wallet.seeded(1, "alice")
STATUS = Mock.answer({"height": 3, "tip": "aa", "chain": {"id": "00" * 8, "fee_min": 1}})
COIN = {"tx": "11" * 32, "index": 0, "amount": 100, "mature": True, "spent_by_pending": False}
COINS = Mock.answer({"immature": 0, "coins": [COIN]})
MINED = Mock.answer({"blocks": []})


@pytest.mark.parametrize(
    "failure",
    [
        Mock.refusal(503, "indexing"),
        Mock.refusal(503, "stopping"),
        Mock.refusal(503, "unsettled"),
        Mock.refusal(429, "busy", "retry-after: 0\r\n"),
        Mock.answer("<html>", 502),
        Mock.answer("<html>", 503, "retry-after: Thu, 01 Jan 1970 00:00:00 GMT\r\n"),
    ],
)
def test_a_question_is_asked_again(mock: Mock, failure: bytes) -> None:
    mock.play(failure, failure, failure, STATUS)
    assert Node(mock.address).height() == 3


def test_an_answer_may_be_cut_at_any_byte(mock: Mock, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transport, "PAUSE_MIN", 0)
    for length in range(len(STATUS)):
        mock.play(STATUS[:length], STATUS)
        assert Node(mock.address).height() == 3, length


@pytest.mark.parametrize(
    "answer",
    [
        b'HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n3;a=b\r\n{"h\r\n'
        b'B\r\neight":  3}\r\n0\r\ntrailer: 1\r\n\r\n',
        b'HTTP/1.0 200 OK\r\n\r\n{"height": 3}',
        b"HTTP/1.1 103 Early Hints\r\n\r\n" + STATUS,
    ],
)
def test_a_proxy_may_frame_an_answer_in_other_ways(mock: Mock, answer: bytes) -> None:
    mock.play(answer)
    assert Node(mock.address).height() == 3
    assert len(mock.received) == 1


@pytest.mark.parametrize("answer", [b"HTTP/1.1 200 OK\r\n\r\n", b"SSH-2.0\r\n" + Mock.SILENCE])
def test_what_is_no_whole_answer_is_an_error(mock: Mock, answer: bytes) -> None:
    mock.play(answer)
    with pytest.raises(HTTPException):
        Node(mock.address).status()


@pytest.mark.parametrize("path", ["/a b", "/a HTTP/1.1\r\nx: y", "/é"])
def test_a_path_cannot_add_a_header(mock: Mock, path: str) -> None:
    mock.play(STATUS)
    with pytest.raises(HTTPException):
        Node(mock.address).get(path)
    assert not any(mock.lines)


@pytest.mark.parametrize(
    ("answer", "code"),
    [
        (Mock.refusal(503, "halted"), "halted"),
        (Mock.refusal(429, "too_many_pending"), "too_many_pending"),
        (Mock.refusal(503, "unsettled", "retry-after: 3600\r\n"), "unsettled"),
        (Mock.answer("<html>", 404), "foreign_answer"),
        (Mock.answer("", 307, "location: /other\r\n"), "foreign_answer"),
    ],
)
def test_other_refusals_are_raised_at_once(mock: Mock, answer: bytes, code: str) -> None:
    mock.play(answer, STATUS)
    with pytest.raises(ApiError) as error:
        Node(mock.address).status()
    assert (error.value.code, len(mock.received)) == (code, 1)


def test_retry_after_is_respected(mock: Mock) -> None:
    mock.play(Mock.refusal(503, "unsettled", "retry-after: 1\r\n"), STATUS)
    start = time.monotonic()
    Node(mock.address).status()
    assert time.monotonic() - start >= 1


def test_asking_again_ends_with_the_refusal(mock: Mock) -> None:
    mock.play(Mock.refusal(503, "indexing"))
    with pytest.raises(ApiError, match="indexing"):
        Node(mock.address, timeout=1).status()


@pytest.mark.parametrize("beginning", [b"", STATUS[:20], STATUS[:-5]])
def test_a_silent_node_is_given_up(mock: Mock, beginning: bytes) -> None:
    mock.play(beginning + Mock.SILENCE)
    with pytest.raises(TimeoutError):
        Node(mock.address, timeout=0.2).status()


def test_a_missing_node_is_reported() -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with pytest.raises(ConnectionRefusedError):
            Node(f"127.0.0.1:{unused.getsockname()[1]}", timeout=3600).status()


@pytest.mark.parametrize(
    "failure",
    [b"", Mock.refusal(503, "stopping"), Mock.refusal(503, "undecided"), Mock.answer("", 504)],
)
def test_blocks_that_may_exist_are_not_made_again(mock: Mock, failure: bytes) -> None:
    mock.play(Mock.refusal(503, "unsettled"), failure, MINED)
    with pytest.raises((ApiError, HTTPException)):
        Node(mock.address).mine()
    assert mock.lines == ["POST /v1/mine"] * 2


@pytest.mark.parametrize("failure", [b"", Mock.refusal(503, "unknown_result")])
def test_a_payment_whose_answer_is_lost_is_paid_once(mock: Mock, failure: bytes) -> None:
    mock.play(STATUS, COINS, failure, Mock.answer({"id": "aa", "known": True}, 202))
    Node(mock.address).pay(ALICE, ALICE.address, 5)
    first, second = mock.received[2:]
    assert (first.line, first.body) == (second.line, second.body)


def test_a_payment_in_doubt_comes_with_the_error(mock: Mock) -> None:
    mock.play(STATUS, COINS, b"", Mock.refusal(409, "tx_conflict"))
    with pytest.raises(ApiError) as error:
        Node(mock.address).pay(ALICE, ALICE.address, 5)
    assert vars(error.value)["payment"].transaction.encode() in mock.received[2].body
    assert len(mock.received) == 4


def test_every_request_has_the_token(mock: Mock, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SYNOD_API_TOKEN", "inherited\n")
    for given, sent in [(None, "Bearer inherited"), ("own", "Bearer own"), ("", None)]:
        mock.play(MINED, STATUS, Mock.STREAM, Mock.STREAM + b"data: {}\n\n")
        node = Node(mock.address, token=given)
        node.mine()
        next(node.events())
        assert [request.headers["authorization"] for request in mock.received] == [sent] * 4


def test_an_invalid_token_is_not_quoted(mock: Mock) -> None:
    with pytest.raises(ValueError, match="cannot be sent") as error:
        Node(mock.address, token="secret\nsecret")
    assert "secret" not in str(error.value)


def test_proxies_of_the_environment_are_not_used(
    mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("http_proxy", f"http://{mock.address}")
    monkeypatch.setenv("no_proxy", "")
    mock.play(STATUS)
    Node(mock.address).status()
    assert mock.lines == ["GET /v1/status"]


def test_text_stays_in_its_part_of_the_url(mock: Mock) -> None:
    answer = {"balance": 2**60 + 1, "transactions": [], "state": "done", "transaction": {}}
    mock.play(Mock.answer(answer))
    node = Node(f"http://{mock.address}/peer/")
    text = "a/b?c#d é"
    assert node.balance(text) == 2**60 + 1
    list(node.history(text))
    node.transaction(text)
    node.wait(text)
    assert [line.replace("a%2Fb%3Fc%23d%20%C3%A9", "TEXT") for line in mock.lines] == [
        "GET /peer/v1/addresses/TEXT?coins=0",
        "GET /peer/v1/addresses/TEXT/transactions",
        "GET /peer/v1/transactions/TEXT",
        "GET /peer/v1/transactions/TEXT/progress?confirmations=1",
    ]


def test_coins_are_read_from_all_pages(mock: Mock) -> None:
    pages = [range(10_000), range(9_999, 10_002)]
    mock.play(*(Mock.answer({"coins": [COIN | {"index": at} for at in page]}) for page in pages))
    assert len(Node(mock.address).coins("a")) == 10_002
    assert mock.lines[1] == "GET /v1/addresses/a?coins=10000&skip=10000"


def test_a_partial_history_says_so(mock: Mock) -> None:
    mock.play(Mock.answer({"transactions": [1], "pruned_up_to": 9}))
    history = Node(mock.address).history("a")
    assert next(history) == 1
    with pytest.raises(ApiError, match="up to 9"):
        next(history)
    assert list(Node(mock.address).history("a", partial=True)) == [1]


def test_a_process_may_have_many_open_files(synod_network: Network) -> None:
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (2048, limits[1]))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        for _ in range(1100):
            stack.enter_context(open(os.devnull))
        synod_network.node.mine()
        synod_network.node.mine()
        assert synod_network.node.height() == 2
        scenario = {"peers": 2, "topology": {"kind": "complete"}, "stop": {"time": "1 s"}}
        assert "outcome" in simulate({**scenario, "links": {"delay": "1 ms"}}, progress=False)
