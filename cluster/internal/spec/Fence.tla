------------------------------- MODULE Fence -------------------------------
\* Which proposals take effect: the machine of fence.go for TLC, with the same states. `make tla` runs it.
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    MaxOwnerships,
    MaxProposals, \* of an ownership
    LeftOut       \* the rules that are left out, by their names in FenceRules

VARIABLES
    proposed, \* n of the last proposal of each ownership. An owner does not wait for what it has proposed
    lost,     \* whether its owner knows that one was turned down
    waiting,  \* the proposals of each that may still get into the log
    effects   \* what took effect, in order: <<ownership, n>>; the Open entry has n = 0

Ownerships == 1..MaxOwnerships

Init ==
    /\ proposed = [i \in Ownerships |-> 0]
    /\ lost = [i \in Ownerships |-> FALSE]
    /\ waiting = [i \in Ownerships |-> {}]
    /\ effects = <<>>

\* What every replica knows of the log: the ownership that was opened last, and its last n.
Last    == IF effects = <<>> THEN <<0, 0>> ELSE effects[Len(effects)]
Current == Last[1]
Applied == Last[2]

-----------------------------------------------------------------------------
\* The next owner may open while proposals of the last are on their way into the log.
Open(i) ==
    /\ i = Current + 1
    /\ effects' = Append(effects, <<i, 0>>)
    /\ UNCHANGED <<proposed, lost, waiting>>

\* The library turns an entry down after a transfer that failed, and takes the next one of the same term. The owner learns
\* of it later.
Propose(i) ==
    /\ i <= Current /\ proposed[i] < MaxProposals
    /\ ~lost[i] \/ "GoOn" \in LeftOut
    /\ proposed' = [proposed EXCEPT ![i] = @ + 1]
    /\ waiting' \in {waiting, [waiting EXCEPT ![i] = @ \cup {proposed[i] + 1}]}
    /\ UNCHANGED <<lost, effects>>

Learn(i) ==
    /\ i <= Current /\ ~lost[i]
    /\ Cardinality({k \in DOMAIN effects : effects[k][1] = i /\ effects[k][2] > 0}) + Cardinality(waiting[i]) < proposed[i]
    /\ lost' = [lost EXCEPT ![i] = TRUE]
    /\ UNCHANGED <<proposed, waiting, effects>>

\* Fence: entry n of i takes effect, on every replica alike.
Fence(i, n) ==
    /\ i = Current \/ "AnyOwnership" \in LeftOut
    /\ i = Current => n = Applied + 1 \/ "AnyNumber" \in LeftOut

\* An entry comes out of the log, which keeps the order of those of one owner.
Apply(i, n) ==
    /\ \A earlier \in waiting[i] : n <= earlier
    /\ waiting' = [waiting EXCEPT ![i] = @ \ {n}]
    /\ effects' = IF Fence(i, n) THEN Append(effects, <<i, n>>) ELSE effects
    /\ UNCHANGED <<proposed, lost>>

Next == \E i \in Ownerships : Open(i) \/ Propose(i) \/ Learn(i) \/ \E n \in waiting[i] : Apply(i, n)

-----------------------------------------------------------------------------
\* No write of an ownership takes effect after the next was opened, whose owner does not know it.
OwnersInTurn == \A k \in 2..Len(effects) : effects[k - 1][1] <= effects[k][1]

\* No write takes effect on top of one that is lost.
NothingMissing == \A k \in 2..Len(effects) : effects[k - 1][1] = effects[k][1] => effects[k][2] = effects[k - 1][2] + 1
=============================================================================
