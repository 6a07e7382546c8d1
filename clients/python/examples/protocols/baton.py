"""A small consensus protocol after PaLa (Chan, Pass and Shi 2018), which you can change into yours.

Leaders take turns, all send their votes to all, and certified blocks of two rounds in a row commit
the first. synod does the rest: transactions, signatures, fetching, timers and the ledger.

    synod --protocol baton.py swarm --consensus baton --seeds 50
"""

from dataclasses import dataclass

from synod_protocol import GENESIS, Chain, Invalid, Ref, Signed, Tally, Vertex


@dataclass(frozen=True)
class Complaint:
    """This round takes too long."""

    round: int


@dataclass
class State:
    """What a validator saves before it sends anything."""

    freshest: Signed[Ref]  # The freshest certified block. It votes for none on an older parent.
    failed: Signed[Complaint]  # The last round that a quorum has given up.
    proposed_round: int = 0
    voted_round: int = 0


class Baton(Chain):
    """Leaders take turns, and two certified blocks in a row commit."""

    name = "baton"
    votes = ("proposal", "vote")

    def start(self, saved: State | None) -> None:
        self.state = saved or State(Signed(GENESIS), Signed(Complaint(0)))
        self.ballots: Tally[Ref] = Tally(self)
        self.complaints: Tally[Complaint] = Tally(self)

    @property
    def round(self) -> int:
        return max(self.state.freshest.statement.round, self.state.failed.statement.round) + 1

    def is_valid(self, block: Vertex) -> bool:
        """A block comes from its round's leader, and carries the certificate of its parent."""
        return (
            block.author == self.leader(block.round)
            and block.parent == block.data.statement
            and self.is_certificate(block.data)
        )

    # Each kind of message has a handler, which only takes note of it.

    def on_proposal(self, sender: int, block: Vertex) -> None:
        self.note_certified(block.data)

    def on_vote(self, sender: int, vote: Signed[Ref]) -> None:
        if certificate := self.ballots.add(vote):
            self.note_certified(certificate)

    def on_complaint(
        self, sender: int, vote: Signed[Complaint], freshest: Signed[Ref], failed: Signed[Complaint]
    ) -> None:
        self.note_certified(freshest)
        failed = self.complaints.add(vote) or failed
        if failed.statement.round > self.state.failed.statement.round:
            if not self.is_certificate(failed, of=Complaint):
                raise Invalid("too few complaints")
            self.state.failed = failed

    def note_certified(self, certificate: Signed[Ref]) -> None:
        if not self.is_certificate(certificate):
            raise Invalid("too few votes")
        if certificate.statement.round > self.state.freshest.statement.round:
            self.state.freshest = certificate

    # The rules. `advance` follows every change.

    def advance(self) -> None:
        self.set_round(self.round)
        if self.obtain(self.state.freshest.statement):
            self.commit_rule()
            self.propose_rule()
        self.vote_rule()

    def commit_rule(self) -> None:
        if block := self.vertex(self.state.freshest.statement):
            self.report_certified(block)
            if block.parent.round + 1 == block.round:
                self.commit(block.parent)

    def propose_rule(self) -> None:
        state = self.state
        is_leader = self.leader(self.round) == self.me
        if is_leader and state.proposed_round < self.round and self.has_work:
            state.proposed_round = self.round
            self.save(state)
            self.propose(self.round, [state.freshest.statement], state.freshest)

    def vote_rule(self) -> None:
        state = self.state
        for block in self.vertices_of(self.round):
            is_fresh = block.parent.round >= state.freshest.statement.round
            if state.voted_round < block.round and is_fresh and self.is_timely(block):
                self.note_certified(block.data)
                state.voted_round = block.round
                self.save(state)
                self.report_own("vote", block.round, block.ref)
                self.broadcast("vote", self.sign(block.ref))

    def on_timer(self) -> None:
        """Complains, with the certificates that bring others to this round."""
        state = self.state
        self.save(state)
        self.broadcast("complaint", self.sign(Complaint(self.round)), state.freshest, state.failed)
