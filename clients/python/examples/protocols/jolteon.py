"""Jolteon (Gelashvili et al., "Jolteon and Ditto", 2021, section 3)."""

from dataclasses import dataclass

from synod_protocol import GENESIS, Chain, Invalid, Ref, Signed, Tally, Vertex, adversary


@dataclass(frozen=True)
class Timeout:
    """The signer votes no more in this round."""

    round: int
    high_qc_round: int


QC = Signed[Ref]
TC = tuple[Signed[Timeout], ...]  # The timeouts of a quorum, or none.


def round_after(qc: QC, tc: TC) -> int:
    return max(qc.statement.round, tc[0].statement.round if tc else 0) + 1


class Jolteon(Chain):
    """Jolteon in Python: leaders collect the votes, and two certificates in a row commit."""

    name = "jolteon-py"
    votes = ("proposal", "vote")
    messages_formula = "2(n - 1) a round"
    message_delays = 6
    leaders_in_a_row = 3
    weighs_stakes = True

    def start(self, saved: tuple[int, int, QC, TC] | None) -> None:
        self.proposed, self.voted, self.qc, self.tc = saved or (0, 0, Signed(GENESIS), ())
        self.round = round_after(self.qc, self.tc)
        self.ballots: Tally[Ref] = Tally(self)
        self.given_up: dict[int, Signed[Timeout]] = {}

    def persist(self) -> None:
        self.save((self.proposed, self.voted, self.qc, self.tc))

    def is_valid(self, block: Vertex) -> bool:
        qc, tc = block.data
        follows = block.parent == qc.statement and block.round == round_after(qc, tc)
        return block.author == self.leader(block.round) and follows and self.is_safe(qc, tc)

    def is_safe(self, qc: QC, tc: TC) -> bool:
        """The QC is at least as high as every one that the TC reports."""
        rounds = {each.statement.round for each in tc}
        is_tc = len(rounds) == 1 and self.is_quorum(by for each in tc for by in each.signers)
        is_highest = all(each.statement.high_qc_round <= qc.statement.round for each in tc)
        return self.is_certificate(qc) and (is_tc or not tc) and is_highest

    def learn(self, qc: QC, tc: TC = ()) -> None:
        if round_after(qc, tc) > self.round:
            self.round = round_after(qc, tc)
            self.tc = tc
            self.given_up = {}
        if qc.statement.round > self.qc.statement.round:
            self.qc = qc
        if self.qc.statement.round + 1 == self.round:
            self.tc = ()

    def on_proposal(self, sender: int, block: Vertex) -> None:
        self.learn(*block.data)

    def on_vote(self, sender: int, vote: Signed[Ref]) -> None:
        if qc := self.ballots.add(vote):
            self.learn(qc)

    def on_timeout(self, sender: int, timeout: Signed[Timeout], qc: QC, tc: TC) -> None:
        expected = Timeout(round_after(qc, tc), qc.statement.round)
        if (
            timeout.statement != expected
            or timeout.signers != (sender,)
            or not self.is_safe(qc, tc)
        ):
            raise Invalid("its certificates do not justify the timeout")
        self.learn(qc, tc)
        if expected.round == self.round:
            self.given_up[sender] = timeout
            if self.is_quorum(self.given_up):
                self.learn(self.qc, tuple(self.given_up.values()))

    def on_timer(self) -> None:
        self.voted = self.round
        self.persist()
        timeout = self.sign(Timeout(self.round, self.qc.statement.round))
        self.broadcast("timeout", timeout, self.qc, self.tc)

    def advance(self) -> None:
        self.set_round(self.round)
        # The two-chain rule: a certified block commits its parent of the round just before.
        if self.obtain(self.qc.statement) and (certified := self.vertex(self.qc.statement)):
            self.report_certified(certified)
            if certified.parent.round + 1 == certified.round:
                self.commit(certified.parent)
        self.lead(self.qc)
        for block in self.vertices_of(self.round):
            if self.voted < block.round and self.is_timely(block):
                self.learn(*block.data)
                self.voted = block.round
                self.persist()
                self.report_own("vote", block.round, block.ref)
                self.send(self.leader(block.round + 1), "vote", self.sign(block.ref))
                self.depend_on(self.leader(block.round + 1))

    def lead(self, qc: QC) -> None:
        is_due = self.leader(self.round) == self.me and self.proposed < self.round
        if is_due and self.has_work and self.obtain(qc.statement):
            self.proposed = self.round
            self.persist()
            self.propose(self.round, [qc.statement], (qc, self.tc))

    @adversary
    def forker(self) -> None:
        """Proposes on an old block. The gap in the rounds gives that away."""
        if history := self.history(self.qc.statement):
            self.lead(history[0].data[0])
