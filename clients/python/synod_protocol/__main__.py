"""Runs a protocol's file as synod's child: `python3 -m synod_protocol FILE`.

It answers the lines of docs/reference/protocol-lines.md.
"""

import dataclasses
import gc
import io
import json
import os
import re
import sys
import time
import traceback
from collections.abc import Callable, Sequence
from functools import lru_cache
from random import Random
from types import ModuleType
from typing import Any

from synod_protocol import (
    _CLASSES,
    Chain,
    Dag,
    Invalid,
    Validator,
    Vertex,
    _decode,
    _field_names,
    _is_frozen,
    _Link,
    _parse_ref,
)

VERSION = 1
Json = dict[str, Any]
# The answer to most steps.
IDLE: Json = {"actions": []}
# What a value of another program's validator may cause when it is decoded.
MALFORMED = (KeyError, TypeError, ValueError)
# What a value of another type or shape causes in the code that uses it.
WRONG_TYPE = (AttributeError, LookupError, TypeError, ValueError)


class Child(io.TextIOBase):
    """Holds the validators, and answers synod's calls. It is also their `sys.stdout`."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.protocol: type[Validator] = Validator
        self.validators: dict[int, Validator] = {}
        self.printed: list[str] = []
        self.is_debugged = False
        self.is_loaded = False
        self.is_real = False

    def write(self, text: str) -> int:
        self.printed.append(text)
        return len(text)

    def answer(self, request: Json) -> Json:
        self.printed.clear()
        try:
            if request["call"] == "step":
                return self.step(request)
            return self.check(request) if request["call"] == "check" else self.hello(request)
        except BaseException as error:
            explanation = self.explain(error)
            if self.is_debugged and self.is_loaded and type(error).__name__ != "BdbQuit":
                import pdb

                print(explanation)
                pdb.post_mortem(error.__traceback__)
            return {"error": explanation}

    def hello(self, request: Json) -> Json:
        if request["version"] != VERSION:
            return {"version": VERSION}
        self.is_real = request["real"]
        if request["debug"]:
            try:
                os.dup2(os.open("/dev/tty", os.O_RDWR), 0)
            except OSError:
                return {"error": "the debugger needs a terminal"}
            os.dup2(0, 1)
            self.is_debugged = True
        else:
            sys.stdout = self
            sys.breakpointhook = refuse_breakpoint
        for clock in ("monotonic", "perf_counter", "process_time", "time"):
            for name in (clock, f"{clock}_ns"):
                setattr(time, name, self.guarded(name, getattr(time, name)))
        protocols = load(self.path)
        if len(protocols) != 1 or not hasattr(protocols[0], "name"):
            return {"error": "the file must define one subclass of `Chain` or `Dag`, with a `name`"}
        self.protocol = protocols[0]
        self.is_loaded = True
        return describe(self.protocol)

    def guarded(self, name: str, clock: Callable[[], float]) -> Callable[[], float]:
        """A clock that only the standard library may read during a run, for example to log."""

        def read() -> float:
            caller = sys._getframe(1).f_globals.get("__name__", "").partition(".")[0]
            if self.is_loaded and caller not in sys.stdlib_module_names:
                raise RuntimeError(
                    f"the protocol is not deterministic: it reads the clock with `time.{name}()`. "
                    "Use rounds and `on_timer` instead"
                )
            return clock()

        return read

    def check(self, request: Json) -> Json:
        try:
            vertex = vertex_of(request["vertex"])
        except MALFORMED:
            return {"valid": False}
        try:
            is_valid = self.create(request["setup"]).is_valid(vertex)
        except Invalid:
            is_valid = False
        except Exception as error:
            self.blame(vertex.author, request["setup"].get("liars", ()), error)
            is_valid = False
        if is_valid is None:
            raise TypeError("`is_valid` must return True or False")
        return {"valid": bool(is_valid), "printed": "".join(self.printed).splitlines()}

    def step(self, request: Json) -> Json:
        start = request.get("start")
        if start:
            for stopped in start["stopped"]:
                self.validators.pop(stopped, None)
            self.validators[request["id"]] = self.create(start["setup"])
        validator = self.validators[request["id"]]
        link = validator._link
        link.actions = []
        event = request.get("event")
        link.sender = event.get("sender", 0) if event else 0
        if "view" in request:
            update(validator, request["view"])
        for line in request.get("vertices", ()):
            vertex = vertex_of(line)
            link.rounds.setdefault(vertex.round, {})[vertex.ref] = vertex
        if start:
            validator.me = start["me"]
            validator.random = Random(start["seed"])
            begin(validator, _decode(start["saved"]))
        if event:
            try:
                deliver(validator, event)
            except Exception as error:
                sender = event.get("sender")
                if sender in (None, validator.me) and sender not in link.liars:
                    raise
                self.blame(sender, link.liars, error)
                link.act("reject", "its values do not fit")
        if validator.adversary:
            getattr(validator, validator.adversary.replace("-", "_"))()
        validator.advance()
        if self.printed:
            link.actions[:0] = [{"print": line} for line in "".join(self.printed).splitlines()]
        return {"actions": link.actions}

    def blame(self, sender: int, liars: Sequence[int], error: Exception) -> None:
        """A real peer or a liar must not stop this node with what it sends, or others pass on.

        In any other simulation all validators follow this file, so the mistake is its own.
        """
        is_wrong_type = isinstance(error, WRONG_TYPE)
        is_lie = sender in liars or (bool(liars) and is_wrong_type)
        if self.is_real and is_wrong_type:
            print(f"the protocol rejects a message: {self.explain(error)}", file=sys.stderr)
        elif is_lie and type(error).__name__ != "BdbQuit":
            print(f"rejects a message of p{sender}: {error!r}")
        else:
            raise error

    def create(self, setup: Json) -> Validator:
        validator = self.protocol()
        validator._link = _Link(setup["leaders"], setup["leader_rounds"])
        validator._link.liars = setup.get("liars", ())
        validator.stakes = setup["stakes"]
        validator.n = len(validator.stakes)
        validator.quorum = setup["quorum"]
        spare = sum(validator.stakes) - validator.quorum
        claimed = (validator.n - 1) // validator.resilience
        validator.f = min(claimed, spare, validator.quorum - spare - 1)
        validator.params = setup["params"]
        return validator

    def explain(self, error: BaseException) -> str:
        """The traceback without the library's frames, and what this step has printed."""
        report = traceback.TracebackException.from_exception(error)
        library = {load.__code__.co_filename, Validator.send.__code__.co_filename}
        report.stack[:] = [frame for frame in report.stack if frame.filename not in library]
        text = "it has raised an exception\n" + "".join(report.format())
        if self.printed:
            text += "In this step it has printed:\n" + "".join(self.printed)[-2000:]
        return text


def load(path: str) -> list[type[Validator]]:
    """Runs a file, notes its dataclasses, and returns the protocols that it defines."""
    module = sys.modules["__protocol__"] = ModuleType("__protocol__")
    module.__file__ = path
    sys.path.append(os.path.dirname(os.path.abspath(path)))
    with open(path, "rb") as file:
        exec(compile(file.read(), path, "exec"), vars(module))
    classes = [each for each in vars(module).values() if isinstance(each, type)]
    # A protocol may extend one of another file, and sends that one's dataclasses.
    own = [each for each in classes if issubclass(each, Chain | Dag)]
    own = [each for each in own if each.__module__ == module.__name__]
    for base in (base for protocol in own for base in reversed(protocol.__mro__)):
        for each in vars(sys.modules[base.__module__]).values():
            is_data = isinstance(each, type) and dataclasses.is_dataclass(each)
            if is_data and each.__module__ != Validator.__module__:
                _CLASSES[each.__name__] = each
    return [each for each in own if not each.__subclasses__()]


def describe(protocol: type[Validator]) -> Json:
    members = dir(protocol)
    adversaries = [name for name in members if hasattr(getattr(protocol, name), "is_adversary")]
    return {
        "version": VERSION,
        "name": protocol.name,
        "summary": (protocol.__doc__ or "").strip().partition("\n")[0].removesuffix("."),
        "shape": "dag" if issubclass(protocol, Dag) else "chain",
        "kinds": [name[3:] for name in members if name.startswith("on_") and name != "on_timer"],
        "votes": protocol.votes,
        "messages_formula": protocol.messages_formula,
        "message_delays": protocol.message_delays,
        "defaults": dict(protocol.defaults),
        "swarm_values": {name: list(values) for name, values in protocol.swarm_values.items()},
        "adversaries": [name.replace("_", "-") for name in adversaries],
        "field_names": {name: _field_names(name) for name in _CLASSES},
        "weighs_stakes": protocol.weighs_stakes,
        "is_paced": issubclass(protocol, Dag) and protocol.is_paced,
        "leaders_in_a_row": protocol.leaders_in_a_row,
        "quorum_above": protocol.quorum_above,
        "resilience": protocol.resilience,
    }


def begin(validator: Validator, saved: Any) -> None:
    """Starts a validator. A variable such as `timeouts` would be overwritten without a word."""
    ours = dict(vars(validator))
    validator.start(saved)
    for name, value in vars(validator).items():
        is_method = callable(getattr(Validator, name, None))
        if is_method or (name in ours and value != ours[name]):
            raise AttributeError(f"`self.{name}` is the library's; give your variable another name")


def update(validator: Validator, view: Json) -> None:
    link = validator._link
    if view["deleted"] != link.deleted:
        deleted = link.deleted = view["deleted"]
        last = max(deleted)
        for round, vertices in [it for it in link.rounds.items() if it[0] <= last]:
            link.rounds[round] = {r: v for r, v in vertices.items() if round > deleted[r.author]}
            if not link.rounds[round]:
                del link.rounds[round]
    link.early = [_parse_ref(text) for text in view["early"]]
    link.ordered = view["ordered"]
    link.unawaited = view["unawaited"]
    validator.adversary = view["adversary"]
    validator.has_work = view["has_work"]
    validator.last_committed = _parse_ref(view["committed"])
    validator.timeouts = view["timeouts"]
    if isinstance(validator, Dag):
        validator.may_propose = view["may_propose"]


def deliver(validator: Validator, event: Json) -> None:
    if event["type"] == "timer":
        validator.on_timer()
        return
    try:
        values = event.get("values") or values_of(event)
        getattr(validator, "on_" + event["kind"])(event["sender"], *values)
    except Invalid as error:
        validator._link.act("reject", str(error))


def values_of(message: Json) -> tuple[Any, ...]:
    """The arguments of its handler. If they cannot change, it keeps them for the next receiver."""
    try:
        vertex = vertex_of(message["vertex"]) if message["vertex"] else None
        body = tuple(_decode(message["body"]))
    except MALFORMED as error:
        raise Invalid("it is malformed") from error
    values = (vertex, *body) if vertex else body
    if _is_frozen(body) and (not vertex or _is_frozen(vertex.data)):
        message["values"] = values
    return values


def vertex_of(line: Json) -> Vertex:
    parents = tuple(map(_parse_ref, line["parents"]))
    return Vertex(_parse_ref(line["ref"]), parents, _decode(line["data"]))


def parse(line: str) -> Any:
    """Most steps bring only a message, which other validators have just received too."""
    if found := ONLY_EVENT.match(line):
        return {"call": "step", "id": int(found[1]), "event": parse_event(line[found.end() :])}
    return DECODER.raw_decode(line)[0]


@lru_cache(maxsize=64)
def parse_event(text: str) -> Any:
    return DECODER.raw_decode(text)[0]


DECODER = json.JSONDecoder()
# synod writes the event last.
ONLY_EVENT = re.compile(r'\{"call":"step","id":(\d+),"event":')


def refuse_breakpoint(*_: Any, **__: Any) -> None:
    raise RuntimeError("`breakpoint()` stops only in `synod sim replay --debug`")


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit("usage: python3 -m synod_protocol FILE; or let synod start it: --protocol FILE")
    # Steps make many objects and hardly any cycles, so a frequent search for these is wasted.
    gc.set_threshold(50_000)
    # The lines get descriptors of their own, which nothing in a protocol reads or writes by chance.
    with open(os.dup(0), "rb") as requests, open(os.dup(1), "wb") as answers:
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(2, 1)
        child = Child(sys.argv[1])
        encode = json.JSONEncoder(separators=(",", ":"), check_circular=False, default=repr).encode
        idle = encode(IDLE).encode() + b"\n"
        for line in requests:
            answer = child.answer(parse(line.decode()))
            answers.write(idle if answer == IDLE else encode(answer).encode() + b"\n")
            answers.flush()


if __name__ == "__main__":
    main()
