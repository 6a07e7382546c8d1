"""An uncertified DAG: Mysticeti-C (Babel et al. 2023) with one leader in each round.

A block votes for the leader's block of the round before if that is its parent. It is a certificate
if a quorum of its parents vote.
"""

from collections.abc import Callable

from synod_protocol import Dag, Ref, Vertex

SKIP = "skip"
UNDECIDED = "undecided"


class Weave(Dag):
    """A DAG in Python: all make a block in each round, and the edges are the votes."""

    name = "dag-py"
    votes = ("proposal",)
    weighs_stakes = True
    is_paced = True

    def start(self, saved: int | None) -> None:
        self.proposed = saved or 0

    def is_valid(self, block: Vertex) -> bool:
        strong = (parent.author for parent in block.parents if parent.round + 1 == block.round)
        return block.round == 1 or self.is_quorum(strong)

    def advance(self) -> None:
        self.commit_leaders()
        # It skips only rounds that no undecided leader needs.
        committed = self.last_committed.round
        round = max(self.proposed, committed + 1 if committed else 0)
        self.set_round(round)
        has_reason = self.has_work or self.highest_round > round
        is_due = self.may_propose or self.highest_round > round + 1
        if has_reason and is_due and self.may_leave(round):
            self.proposed = round + 1
            self.save(self.proposed)
            self.propose(round + 1, self.latest_before(round + 1, self.is_timely))

    def on_timer(self) -> None:
        for block in self.vertices_of(self.proposed):
            if block.author == self.me:
                self.broadcast("proposal", block)

    def may_leave(self, round: int) -> bool:
        """A round ends with the blocks of a quorum, and that of its leader or a timeout."""
        leader = self.leader(round)
        is_awaited = leader != self.me and self.waits_for(leader) and not self.leader_blocks(round)
        has_waited = not is_awaited or self.timeouts > 0 or self.most(round + 1, self.is_timely)
        return round == 0 or (has_waited and self.most(round, self.is_timely))

    def commit_leaders(self) -> None:
        """Decides from the newest round backwards, and commits up to the first undecided one."""
        decisions: dict[int, Ref | str] = {}
        for round in range(self.highest_round - 2, self.last_committed.round, -1):
            decisions[round] = self.decide(round, decisions)
        for round, decision in sorted(decisions.items()):
            if decision == UNDECIDED:
                break
            self.report_common("decision", round, decision if isinstance(decision, Ref) else None)
            if isinstance(decision, Ref):
                self.commit(decision)

    def decide(self, round: int, later: dict[int, Ref | str]) -> Ref | str:
        slot = (round, self.leader(round))
        if self.most(round + 1, lambda block: all(each[:2] != slot for each in block.parents)):
            return SKIP
        for leader in self.leader_blocks(round):
            if self.most(round + 2, self.certifies(leader)):
                return leader
        # One certificate in the history of the next committed leader is enough, because a direct
        # commit has left one in every such history.
        anchors = (later[each] for each in sorted(later) if each > round + 2)
        anchor = next((each for each in anchors if each != SKIP), UNDECIDED)
        if not isinstance(anchor, Ref):
            return UNDECIDED
        witnesses = [block for block in self.history(anchor) if block.round == round + 2]
        for leader in self.leader_blocks(round):
            if any(map(self.certifies(leader), witnesses)):
                return leader
        return SKIP

    def leader_blocks(self, round: int) -> list[Ref]:
        return [each.ref for each in self.vertices_of(round) if each.author == self.leader(round)]

    def certifies(self, leader: Ref) -> Callable[[Vertex], bool]:
        votes = {each.ref for each in self.vertices_of(leader.round + 1) if leader in each.parents}
        return lambda block: self.is_quorum(each.author for each in block.parents if each in votes)

    def most(self, round: int, counts: Callable[[Vertex], bool]) -> bool:
        """Whether a quorum of validators has such a block in a round."""
        return self.is_quorum(block.author for block in self.vertices_of(round) if counts(block))
