"""Write a consensus protocol for synod in one Python file.

The file defines one subclass of `Chain` or `Dag`, and `synod --protocol FILE` runs it. An object of
that class is a validator. It has no clock, keys or disk: its methods ask synod to act once the step
is over. docs/reference/protocol-library.md is the reference.
"""

import dataclasses
from collections import deque
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from random import Random
from typing import Any, ClassVar, Generic, NamedTuple, TypeVar

__all__ = [
    "GENESIS",
    "Chain",
    "Dag",
    "Invalid",
    "Ref",
    "Signed",
    "Tally",
    "Validator",
    "Vertex",
    "adversary",
]

S = TypeVar("S", bound=Hashable)
F = TypeVar("F", bound=Callable[..., None])


class Ref(NamedTuple):
    """Names a vertex. References are ordered by round first."""

    round: int
    author: int
    id: str

    def __repr__(self) -> str:
        return f"r{self.round}/v{self.author}/{self.id[:4]}"


GENESIS = Ref(0, 0, "0" * 64)
"""The root of a chain. It is committed from the start."""


@dataclass(frozen=True)
class Vertex:
    """A block of the protocol, signed by its author. synod fills it with transactions."""

    ref: Ref
    parents: tuple[Ref, ...] = field(compare=False)
    data: Any = field(compare=False)

    @property
    def round(self) -> int:
        return self.ref.round

    @property
    def author(self) -> int:
        return self.ref.author

    @property
    def parent(self) -> Ref:
        """Its parent in a chain."""
        return self.parents[0] if self.parents else GENESIS


@dataclass(frozen=True)
class Signed(Generic[S]):
    """A statement with signatures: a vote has one, and a certificate those of a quorum.

    synod has verified all that a validator receives. `Signed(GENESIS)` certifies the genesis.
    """

    statement: S
    signers: tuple[int, ...] = ()
    _signatures: tuple[str | None, ...] = field(default=(), compare=False, repr=False)


class Invalid(Exception):  # noqa: N818
    """Raise it in a handler to reject the message and blame its sender."""


def adversary(method: F) -> F:
    """Makes a method a way to misbehave. Such a validator calls it before each `advance`."""
    vars(method)["is_adversary"] = True
    return method


class Validator:
    """What `Chain` and `Dag` share.

    A method `on_KIND(self, sender, *values)` handles the messages of that kind.
    """

    name: ClassVar[str]
    """The engine's name in commands: lower-case letters, digits and `-`."""
    votes: ClassVar[Sequence[str]] = ()
    """The kinds of messages that decide a block, for reports."""
    messages_formula: ClassVar[str] = ""
    """The number of those messages as a short formula, for tables."""
    message_delays: ClassVar[int | None] = None
    """How many message delays a transaction takes in theory. Figures draw it as a line."""
    defaults: ClassVar[Mapping[str, int | float | str]] = {}
    """The protocol's own parameters, and perhaps another default for `timeout_ms`."""
    swarm_values: ClassVar[Mapping[str, Sequence[int | float | str]]] = {}
    """The values of its own parameters that the swarm tries."""
    leaders_in_a_row: ClassVar[int] = 1
    """How many rounds in a row must have live leaders for a commit."""
    quorum_above: ClassVar[tuple[int, int] | None] = None
    """The fraction of the validators that a quorum must exceed: (4, 5) for 4f + 1 of 5f + 1."""
    resilience: ClassVar[int] = 3
    """It tolerates f Byzantine validators if n > resilience * f, and its quorums allow it."""
    weighs_stakes: ClassVar[bool] = False
    """Whether it never counts validators, but asks `is_quorum` and `is_blocking`."""

    me: int
    """This validator, from 0 to n - 1."""
    n: int
    f: int
    quorum: int
    """The least number of validators, or the least stake, that `is_quorum`."""
    stakes: Sequence[int]
    params: Mapping[str, Any]
    random: Random
    """The only source of random numbers that a run can repeat."""
    has_work: bool
    """Whether transactions wait for a commit. Propose only then."""
    timeouts: int
    """How often this round has timed out."""
    last_committed: Ref
    """It leaps ahead when the validator catches up, and is a little behind after a restart."""
    adversary: str | None
    """The name of this validator's adversary, if it is one of the protocol's own."""

    _link: "_Link"

    # What a protocol defines.

    def start(self, saved: Any) -> None:
        """Sets the variables. `saved` is the last value of `save`, or None at the first start."""

    def is_valid(self, vertex: Vertex) -> bool:
        """Checks the rules for a vertex that need no state. No other method sees one that fails.

        It runs on an object that has not started, and knows only the validators and parameters.
        """
        return True

    def advance(self) -> None:
        """Applies each rule whose condition holds. It follows every message, timer and change."""

    def on_timer(self) -> None:
        """The round takes too long. This is repeated until it ends, so resend what may be lost."""

    def on_proposal(self, sender: int, vertex: Vertex, /) -> None:
        """Takes note of a vertex. It may not be available yet, so vote in `advance`."""

    # The validators.

    def leader(self, turn: int) -> int:
        """The validator whose turn has this number."""
        link = self._link
        return link.leaders[turn // link.leader_rounds % len(link.leaders)]

    def is_quorum(self, validators: Iterable[int]) -> bool:
        """Whether these are enough to decide: by default 2f + 1 of 3f + 1."""
        stake = 0
        for validator in set(validators):
            stake += self.stakes[validator]
        return stake >= self.quorum

    def is_blocking(self, validators: Iterable[int]) -> bool:
        """Whether every quorum has one of these: f + 1 of 3f + 1."""
        return not self.is_quorum(set(range(self.n)).difference(validators))

    def waits_for(self, leader: int) -> bool:
        """Whether a leader is connected, or the parameter `wait_for_disconnected` is set."""
        return leader not in self._link.unawaited

    # Messages, signatures and records.

    def send(self, to: int, kind: str, *values: Any) -> None:
        """Sends a message, also to oneself. It may be lost. Its first value may be a vertex."""
        self._send(to, kind, values)

    def broadcast(self, kind: str, *values: Any) -> None:
        """Sends a message to all validators, and to this one too."""
        self._send(None, kind, values)

    def sign(self, statement: S) -> Signed[S]:
        """This validator's vote. Give each kind of statement a frozen dataclass of its own."""
        return Signed(statement, (self.me,), (None,))

    def is_certificate(self, signed: Signed[Any], of: type = Ref) -> bool:
        """Whether a quorum has signed a statement of this type, or it is `Signed(GENESIS)`."""
        is_enough = signed.statement == GENESIS or self.is_quorum(signed.signers)
        return isinstance(signed.statement, of) and is_enough

    def save(self, value: Any) -> None:
        """Replaces what `start` gets after a crash. It is on disk before this step's messages."""
        self._link.act("save", _encode(value))

    def set_round(self, round: int, leader: int | None = None) -> None:
        """Says which round this validator is in. A new round starts the timer again."""
        link = self._link
        leader = self.leader(round) if leader is None else leader
        if link.round == (round, leader):
            return
        if link.round is None or link.round[0] != round:
            self.timeouts = 0
        link.round = (round, leader)
        link.act("round", {"number": round, "leader": leader})

    # Vertices. One is available once its transactions and ancestors are on this validator's disk.

    def propose(self, round: int, parents: Iterable[Ref], data: Any = None) -> None:
        """Makes a vertex on available parents, and broadcasts it as the message `proposal`."""
        refs = [_ref_text(parent) for parent in parents]
        proposal = {"kind": "proposal", "round": round, "parents": refs, "data": _encode(data)}
        self._link.act("propose", proposal)

    def commit(self, ref: Ref) -> None:
        """Commits a vertex with its ancestors. If it is not available, call this again later."""
        if ref == self.last_committed and self.is_ordered(ref):
            return
        text = _ref_text(ref)
        # synod checks that an old vertex of a chain is an ancestor of the last commit.
        if not self.is_ordered(ref) or isinstance(self, Chain):
            self._link.act("commit", text)

    def obtain(self, ref: Ref) -> bool:
        """Whether a vertex is available, or so old that it is not needed. Otherwise fetches it."""
        if self.vertex(ref) is not None or ref.round <= self._link.deleted[ref.author]:
            return True
        self._link.act("fetch", _ref_text(ref))
        return False

    def vertex(self, ref: Ref) -> Vertex | None:
        """A vertex, if it is available. Committed ones disappear."""
        return self._link.rounds.get(ref.round, {}).get(ref)

    def vertices_of(self, round: int) -> list[Vertex]:
        """The available vertices of a round, by author. Only an equivocator has several."""
        vertices = self._link.rounds.get(round, {})
        if len(vertices) < 2:
            return [*vertices.values()]
        return [vertices[ref] for ref in sorted(vertices)]

    def history(self, ref: Ref) -> list[Vertex]:
        """A vertex and its ancestors, as far as they are not ordered, the oldest first."""
        found: dict[Ref, Vertex] = {}
        open_refs = [ref]
        while open_refs:
            ref = open_refs.pop()
            if ref not in found and not self.is_ordered(ref) and (vertex := self.vertex(ref)):
                found[ref] = vertex
                open_refs.extend(vertex.parents)
        return [found[ref] for ref in sorted(found)]

    def is_ordered(self, ref: Ref) -> bool:
        """Whether a vertex was ordered before this step, or is so old that it never will be."""
        return ref.round <= self._link.ordered[ref.author]

    def is_timely(self, vertex: Vertex) -> bool:
        """Whether an available vertex is not from the future. Vote for no other."""
        return vertex.ref not in self._link.early

    # Claims that the swarm checks, and counters.

    def report_own(self, what: str, round: int, choice: Ref | None, author: int = 0) -> None:
        """Claims that this validator never chooses otherwise, not even after a restart."""
        self._report(what, round, choice, author, common=False)

    def report_common(self, what: str, round: int, choice: Ref | None, author: int = 0) -> None:
        """Claims that all validators find the same for this round and author."""
        self._report(what, round, choice, author, common=True)

    def count(self, what: str) -> None:
        """Counts an event for the reports of simulations and the metrics of nodes."""
        self._link.act("count", what)

    def _report(self, what: str, round: int, choice: Ref | None, author: int, common: bool) -> None:
        text = None if choice is None else _ref_text(choice)
        claim = {"what": what, "round": round, "author": author, "choice": text, "common": common}
        self._link.act("report", claim)

    def _send(self, to: int | None, kind: str, values: tuple[Any, ...]) -> None:
        if to is not None and to not in range(self.n):
            raise ValueError(f"cannot send to {to!r}: the validators are 0 to {self.n - 1}")
        if kind == "timer" or not hasattr(self, f"on_{kind}"):
            raise ValueError(f"cannot send `{kind}`: no method `on_{kind}(self, sender, ...)`")
        vertex = None
        if values and isinstance(values[0], Vertex):
            vertex = _ref_text(values[0].ref)
            values = values[1:]
        self._link.act("send", {"to": to, "kind": kind, "vertex": vertex, "body": _encode(values)})


class Chain(Validator):
    """A protocol whose vertices have one parent each, from `GENESIS` on."""

    def depend_on(self, validator: int) -> None:
        """Says that this round also needs that validator, for example to collect the votes."""
        self._link.act("depend_on", validator)

    def report_certified(self, vertex: Vertex) -> None:
        """Claims that no other of its round is certified, and that it extends earlier commits."""
        if self._link.certified != vertex.ref:
            self._link.certified = vertex.ref
            self._link.act("certified", _ref_text(vertex.ref))


class Dag(Validator):
    """A protocol in which all validators make vertices. A commit orders a vertex's history."""

    is_paced: ClassVar[bool] = False
    """Whether it asks `may_propose` before it proposes, and `waits_for` before it waits."""
    may_propose: bool
    """Whether the parameters `header_batches` and `header_delay_ms` let the next vertex leave."""

    @property
    def highest_round(self) -> int:
        """The highest round of an available vertex."""
        return max(self._link.rounds, default=0)

    def latest_before(self, round: int, is_eligible: Callable[[Vertex], bool]) -> list[Ref]:
        """The parents for a vertex: each author's latest eligible one, unless that is ordered."""
        latest = {}
        for earlier in sorted(each for each in self._link.rounds if each < round):
            for vertex in self.vertices_of(earlier):
                if not self.is_ordered(vertex.ref) and is_eligible(vertex):
                    latest[vertex.author] = vertex.ref
        return list(latest.values())


class Tally(Generic[S]):
    """Collects votes into certificates. It keeps the last 32 statements from each sender."""

    def __init__(self, validator: Validator, needed: int | None = None) -> None:
        """A certificate takes `needed` votes, or by default a quorum."""
        self._validator = validator
        self._needed = needed
        # By statement, sender and signer. A sender that passes on old votes of others can thus
        # push out only what it has sent itself.
        self._votes: dict[str, dict[int, dict[int, str | None]]] = {}
        self._latest: dict[int, deque[str]] = {}

    def add(self, vote: Signed[S]) -> Signed[S] | None:
        """Returns the certificate if this is its last vote. Later votes are ignored."""
        key = _key(vote.statement)
        signatures = self._signatures(key)
        if not vote.signers or self._is_enough(signatures):
            return None
        new = dict(zip(vote.signers, vote._signatures, strict=True))
        sender = self._validator._link.sender
        if sender not in self._votes.get(key, ()):
            self._make_room(sender, key)
        self._votes.setdefault(key, {}).setdefault(sender, {}).update(new)
        signatures.update(new)
        if not self._is_enough(signatures):
            return None
        return _signed(vote.statement, sorted(signatures.items()))

    def voters(self, statement: S) -> tuple[int, ...]:
        """The validators that have voted for a statement."""
        return tuple(sorted(self._signatures(_key(statement))))

    def _signatures(self, key: str) -> dict[int, str | None]:
        signatures: dict[int, str | None] = {}
        for sent in self._votes.get(key, {}).values():
            signatures |= sent
        return signatures

    def _is_enough(self, signers: Collection[int]) -> bool:
        if self._needed is None:
            return self._validator.is_quorum(signers)
        return len(signers) >= self._needed

    def _make_room(self, sender: int, key: str) -> None:
        latest = self._latest.setdefault(sender, deque())
        latest.append(key)
        if len(latest) > _VOTES_KEPT:
            oldest = latest.popleft()
            del self._votes[oldest][sender]
            if not self._votes[oldest]:
                del self._votes[oldest]


def _key(statement: Any) -> str:
    """What was signed. Statements that Python finds equal may differ in it, as 1 and True do."""
    known = _STATEMENTS_BY_ID.get(id(statement))
    return known.key if known else repr(_encode(statement))


_VOTES_KEPT = 32


@dataclass
class _Link:
    """What a validator knows from synod's lines, and its actions in this step."""

    leaders: list[int]
    leader_rounds: int
    actions: list[dict[str, Any]] = field(default_factory=list)
    rounds: dict[int, dict[Ref, Vertex]] = field(default_factory=dict)
    deleted: Sequence[int] = ()
    ordered: Sequence[int] = ()
    early: Sequence[Ref] = ()
    unawaited: Sequence[int] = ()
    liars: Sequence[int] = ()
    round: tuple[int, int] | None = None
    certified: Ref | None = None
    sender: int = 0

    def act(self, name: str, argument: Any) -> None:
        self.actions.append({name: argument})


_CLASSES: dict[str, type] = {}
"""The dataclasses that values may have, by name."""


def _ref_text(ref: Ref) -> str:
    if not isinstance(ref, Ref):
        raise TypeError(f"expected a Ref, such as `vertex.ref`, but got {ref!r}")
    return f"@{ref.round}/{ref.author}/{ref.id}"


@lru_cache(maxsize=4096)
def _parse_ref(text: str) -> Ref:
    round, author, id = text[1:].split("/")
    return Ref(int(round), int(author), id)


def _encode(value: Any) -> Any:
    """A value as JSON, from which `_decode` makes an equal one of the same types."""
    kind = type(value)
    if value is None or kind is int or kind is bool:
        return value
    if kind is Ref:
        return _ref_text(value)
    if kind is tuple:
        return list(map(_encode, value))
    if kind is Signed:
        known = _STATEMENTS_BY_ID.get(id(value.statement))
        statement = known.json if known else _encode(value.statement)
        by = list(map(list, zip(value.signers, value._signatures, strict=True)))
        return {"signed": statement, "by": by}
    if _CLASSES.get(kind.__name__) is kind:
        names = _field_names(kind.__name__)
        return {kind.__name__: [_encode(getattr(value, name)) for name in names]}
    if kind is str:
        return {"str": "'" + value} if value.startswith("@") else value
    if kind is list:
        return {"list": [_encode(item) for item in value]}
    if kind is dict:
        return {"dict": [_encode(item) for item in value.items()]}
    if kind is set or kind is frozenset:
        return {kind.__name__: sorted((_encode(item) for item in value), key=repr)}
    if kind is Vertex:
        raise TypeError("a vertex can only be the first value of a message; use its `ref` here")
    raise TypeError(
        f"cannot send or save {value!r}; use None, bool, int, str, Ref, Signed, tuple, list, set, "
        "dict, or a dataclass at the top level of the protocol's file"
    )


def _decode(json: Any) -> Any:
    kind = type(json)
    if kind is str:
        return _parse_ref(json) if json.startswith("@") else json
    if kind is list:
        return tuple(map(_decode, json))
    if kind is not dict:
        return json
    if "signed" in json:
        return _decode_signed(json)
    [(name, content)] = json.items()
    if name == "str":
        return content[1:]
    if name in _CONTAINERS:
        return _CONTAINERS[name](_decode(content))
    value: Any = object.__new__(_CLASSES[name])
    for key, item in zip(_field_names(name), content, strict=True):
        object.__setattr__(value, key, _decode(item))
    return value


class _Statement(NamedTuple):
    """A statement that cannot change, so that all its votes and certificates can share it."""

    value: Any
    json: Any
    key: str


_STATEMENTS: dict[str, _Statement] = {}
"""The latest ones, by the text of their JSON."""
_STATEMENTS_BY_ID: dict[int, _Statement] = {}
"""The same by the identity of their values, which these entries keep alive."""
_STATEMENTS_MAX = 1024


def _decode_signed(json: Any) -> Signed[Any]:
    text = repr(json["signed"])
    if known := _STATEMENTS.get(text):
        return _signed(known.value, json["by"])
    statement = _decode(json["signed"])
    encoded = _encode(statement)
    if encoded != json["signed"]:
        raise ValueError("the signatures would not fit the statement when it is passed on")
    if _is_frozen(statement):
        if len(_STATEMENTS) == _STATEMENTS_MAX:
            _STATEMENTS.clear()
            _STATEMENTS_BY_ID.clear()
        _STATEMENTS[text] = _Statement(statement, encoded, repr(encoded))
        _STATEMENTS_BY_ID[id(statement)] = _STATEMENTS[text]
    return _signed(statement, json["by"])


def _signed(statement: S, by: Sequence[Any]) -> Signed[S]:
    """`by` has pairs of a signer and its signature."""
    return Signed(statement, *zip(*by, strict=True))


def _is_frozen(value: Any) -> bool:
    """Whether no validator can change a value, or tell it from an equal one."""
    kind = type(value)
    if value is None or kind in (Ref, int, str, bool):
        return True
    if kind is Signed:
        return id(value.statement) in _STATEMENTS_BY_ID
    if kind is tuple:
        return all(map(_is_frozen, value))
    if kind.__name__ not in _CLASSES or not _is_frozen_class(kind.__name__):
        return False
    return all(_is_frozen(getattr(value, name)) for name in _field_names(kind.__name__))


@lru_cache(maxsize=256)
def _is_frozen_class(class_name: str) -> bool:
    kind: Any = _CLASSES[class_name]
    members = (member for base in kind.__mro__ for member in vars(base).values())
    has_cache = any(isinstance(member, cached_property) for member in members)
    return kind.__dataclass_params__.frozen and kind.__dataclass_params__.eq and not has_cache


_CONTAINERS: dict[str, type] = {"dict": dict, "frozenset": frozenset, "list": list, "set": set}


@lru_cache(maxsize=256)
def _field_names(class_name: str) -> tuple[str, ...]:
    return tuple(each.name for each in dataclasses.fields(_CLASSES[class_name]))
