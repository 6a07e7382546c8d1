"""A simplified Istanbul BFT (EIP 650). Its rounds count on across heights.

The parameter `flaw` brings back a rule for `synod attack search` to break. They are modelled on
the flaws that Saltini and Hyland-Wood have published (2019, arXiv 1901.07160):

- "quorum": a quorum is 2f + 1 for any n.
- "lock": a lock never yields to a later one.
- "seal": commit seals are checked only when the block is inserted, and a bad one unlocks.
"""

from dataclasses import dataclass
from typing import ClassVar

from synod_protocol import GENESIS, Chain, Invalid, Ref, Signed, Tally, Vertex


@dataclass(frozen=True)
class Vote:
    phase: str  # "prepare", "seal" (IBFT's COMMIT) or "leave" (its ROUND-CHANGE).
    height: int = 0
    round: int = 0
    block: Ref = GENESIS


Certificate = Signed[Vote]


@dataclass
class State:
    """What survives a crash. The numbers are the last rounds in which the validator did so."""

    head: Certificate  # The seals that have decided the last height.
    failed: Certificate  # The last round that a quorum has left.
    lock: Certificate | None = None  # The prepares of the only block that it may vote for.
    led: int = 0
    prepared: int = 0
    sealed: int = 0
    left: int = 0


class Ibft(Chain):
    """IBFT: one block at a time is proposed, prepared and locked, and sealed."""

    name = "ibft"
    votes = ("proposal", "prepare", "seal")
    defaults: ClassVar = {"flaw": "none"}

    def start(self, saved: State | None) -> None:
        if self.params["flaw"] not in ("none", "quorum", "lock", "seal"):
            raise ValueError("`flaw` must be none, quorum, lock or seal")
        self.state = saved or State(Signed(Vote("seal")), Signed(Vote("leave")))
        self.ballots: Tally[Vote] = Tally(self, needed=self.needed)
        # Both by height and round.
        self.offers: dict[tuple[int, int], Ref] = {}
        self.prepares: dict[tuple[int, int], Certificate] = {}
        self.badly_sealed: set[Vote] = set()

    @property
    def needed(self) -> int:
        return 2 * self.f + 1 if self.params["flaw"] == "quorum" else self.quorum

    @property
    def height(self) -> int:
        return self.state.head.statement.height + 1

    @property
    def round(self) -> int:
        return max(self.state.head.statement.round, self.state.failed.statement.round) + 1

    def checked(self, certificate: Certificate, phase: str) -> Vote:
        """The statement of a certificate. Those of the genesis need no signatures."""
        is_enough = len(certificate.signers) >= self.needed or certificate.statement == Vote(phase)
        if certificate.statement.phase != phase or not is_enough:
            raise Invalid(f"no certificate of the phase {phase}")
        return certificate.statement

    def is_valid(self, block: Vertex) -> bool:
        parent = self.checked(block.data, "seal").block
        return block.author == self.leader(block.round) and block.parent == parent

    def learn_head(self, head: Certificate) -> None:
        state = self.state
        new = self.checked(head, "seal")
        old = state.head.statement
        if new.height > old.height:
            self.state = State(head, state.failed, led=state.led, left=state.left)
            self.offers = {at: it for at, it in self.offers.items() if at[0] > new.height}
            self.prepares = {at: it for at, it in self.prepares.items() if at[0] > new.height}
        elif new.block == old.block and new.round > old.round:
            state.head = head

    def learn_lock(self, lock: Certificate) -> None:
        """The prepares of a later round replace the lock."""
        if self.checked(lock, "prepare").height != self.height or self.params["flaw"] == "lock":
            return
        if not self.state.lock or lock.statement.round > self.state.lock.statement.round:
            self.state.lock = lock

    def on_proposal(self, sender: int, block: Vertex) -> None:
        self.learn_head(block.data)
        self.offers.setdefault((block.data.statement.height + 1, block.round), block.ref)

    def on_again(self, sender: int, round: int, lock: Certificate) -> None:
        """A locked leader offers its old block."""
        if sender == self.leader(round):
            self.learn_lock(lock)
            self.offers.setdefault((lock.statement.height, round), lock.statement.block)

    def on_prepare(self, sender: int, vote: Signed[Vote]) -> None:
        if certificate := self.ballots.add(vote):
            prepared = self.checked(certificate, "prepare")
            self.prepares[prepared.height, prepared.round] = certificate

    def on_seal(self, sender: int, vote: Signed[Vote], seal: Ref) -> None:
        """`seal` stands for IBFT's second signature, which must be over the block."""
        if seal != vote.statement.block:
            if self.params["flaw"] != "seal":
                raise Invalid("a bad seal")
            self.badly_sealed.add(vote.statement)
        if certificate := self.ballots.add(vote):
            if certificate.statement not in self.badly_sealed:
                self.learn_head(certificate)
            elif certificate.statement.height == self.height:
                self.state.lock = None
                self.on_timer()

    def on_leave(
        self,
        sender: int,
        vote: Signed[Vote],
        head: Certificate,
        failed: Certificate,
        lock: Certificate | None,
    ) -> None:
        self.learn_head(head)
        if lock:
            self.learn_lock(lock)
        failed = self.ballots.add(vote) or failed
        if self.checked(failed, "leave").round > self.state.failed.statement.round:
            self.state.failed = failed

    def on_timer(self) -> None:
        state = self.state
        state.left = self.round
        self.save(state)
        vote = self.sign(Vote("leave", round=state.left))
        self.broadcast("leave", vote, state.head, state.failed, state.lock)

    def advance(self) -> None:
        state = self.state
        round = self.round
        tip = state.head.statement.block
        self.set_round(round)
        if not self.obtain(tip):
            return
        self.commit(tip)
        if state.left >= round:
            return
        if self.leader(round) == self.me and state.led < round and self.has_work:
            state.led = round
            self.save(state)
            if state.lock:
                self.broadcast("again", round, state.lock)
            else:
                self.propose(round, [tip], state.head)
        offer = self.offers.get((self.height, round))
        if offer and (not state.lock or state.lock.statement.block == offer):
            self.prepare(offer, round)
            self.seal(offer, round)

    def prepare(self, offer: Ref, round: int) -> None:
        state = self.state
        if state.prepared >= round or not self.obtain(offer):
            return
        block = self.vertex(offer)
        if block and block.parent == state.head.statement.block and self.is_timely(block):
            state.prepared = round
            self.save(state)
            self.broadcast("prepare", self.sign(Vote("prepare", self.height, round, offer)))

    def seal(self, offer: Ref, round: int) -> None:
        state = self.state
        lock = self.prepares.get((self.height, round))
        if lock and lock.statement.block == offer and state.sealed < round:
            self.learn_lock(lock)
            state.lock = state.lock or lock
            state.sealed = round
            self.save(state)
            self.broadcast("seal", self.sign(Vote("seal", self.height, round, offer)), offer)
