"""A simplified Streamlet (Chan and Shi 2020). There is no clock, so a certificate ends an epoch.

Three notarized blocks of consecutive epochs make the second final. With the parameter
`flaw = "two"`, two make the first final, and `synod attack search` can fork the chain.
"""

from dataclasses import dataclass
from typing import Any, ClassVar

from synod_protocol import GENESIS, Chain, Invalid, Ref, Signed, Tally, Vertex


@dataclass(frozen=True)
class Vote:
    block: Ref
    length: int
    streak: int  # How many blocks of consecutive epochs end in this one, up to 3.


@dataclass(frozen=True)
class Tick:
    """The signer's timer has run out in this epoch."""

    epoch: int


Certificate = Signed[Any]  # The votes or the ticks of a quorum. Either ends an epoch.
ROOT = Signed(Vote(GENESIS, 0, 1))


def epoch_of(statement: Vote | Tick) -> int:
    return statement.epoch if isinstance(statement, Tick) else statement.block.round


class Streamlet(Chain):
    """Streamlet: all vote for the leader's block if it extends a longest notarized chain."""

    name = "streamlet"
    votes = ("proposal", "vote")
    defaults: ClassVar = {"flaw": "none"}
    leaders_in_a_row = 3

    longest: Signed[Vote]  # Notarizes the tip of a longest chain.
    ended: Certificate  # Has ended the last epoch.

    def start(self, saved: tuple[int, int, Signed[Vote], Certificate] | None) -> None:
        if self.params["flaw"] not in ("none", "two"):
            raise ValueError("`flaw` must be none or two")
        self.final_streak = 2 if self.params["flaw"] == "two" else 3
        self.proposed, self.voted, self.longest, self.ended = saved or (0, 0, ROOT, ROOT)
        self.ballots: Tally[Vote] = Tally(self)
        self.ticks: Tally[Tick] = Tally(self)

    def persist(self) -> None:
        self.save((self.proposed, self.voted, self.longest, self.ended))

    @property
    def epoch(self) -> int:
        return epoch_of(self.ended.statement) + 1

    def is_notarization(self, certificate: Certificate) -> bool:
        return certificate == ROOT or self.is_certificate(certificate, of=Vote)

    def is_valid(self, block: Vertex) -> bool:
        follows = self.is_notarization(block.data) and block.parent == block.data.statement.block
        return follows and block.author == self.leader(block.round)

    def learn(self, certificate: Certificate) -> None:
        if self.is_notarization(certificate):
            if certificate.statement.length > self.longest.statement.length:
                self.longest = certificate
        elif not self.is_certificate(certificate, of=Tick):
            raise Invalid("too few signatures")
        if epoch_of(certificate.statement) >= self.epoch:
            self.ended = certificate

    def on_proposal(self, sender: int, block: Vertex) -> None:
        self.learn(block.data)

    def on_vote(self, sender: int, vote: Signed[Vote]) -> None:
        if notarization := self.ballots.add(vote):
            self.learn(notarization)

    def on_tick(
        self, sender: int, tick: Signed[Tick], longest: Signed[Vote], ended: Certificate
    ) -> None:
        self.learn(longest)
        self.learn(self.ticks.add(tick) or ended)

    def on_timer(self) -> None:
        self.persist()
        self.broadcast("tick", self.sign(Tick(self.epoch)), self.longest, self.ended)

    def advance(self) -> None:
        epoch = self.epoch
        tip = self.longest.statement
        self.set_round(epoch)
        if self.obtain(tip.block):
            if tip.streak >= self.final_streak and (notarized := self.vertex(tip.block)):
                self.commit(notarized.parent)
            if self.leader(epoch) == self.me and self.proposed < epoch and self.has_work:
                self.proposed = epoch
                self.persist()
                self.propose(epoch, [tip.block], self.longest)
        for block in self.vertices_of(epoch):
            parent: Vote = block.data.statement
            if self.voted < epoch and parent.length >= tip.length and self.is_timely(block):
                self.learn(block.data)
                self.voted = epoch
                self.persist()
                streak = min(parent.streak + 1, 3) if block.parent.round + 1 == epoch else 1
                self.broadcast("vote", self.sign(Vote(block.ref, parent.length + 1, streak)))
