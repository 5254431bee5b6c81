------------------------------- MODULE Fence -------------------------------
\* The fence model of fence.go, with the same states. Check it with `make tla`.
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    MaxOwnerships,
    MaxProposals, \* per epoch
    Disabled       \* names of the FenceRules fields that are set

VARIABLES
    proposed, \* last sequence number proposed in each epoch; proposals are pipelined
    lost,     \* whether each owner has learned of a rejection
    waiting,  \* proposals in flight, per epoch
    effects   \* applied entries in order, as <<epoch, n>>; an Open entry has n = 0

Ownerships == 1..MaxOwnerships

Init ==
    /\ proposed = [i \in Ownerships |-> 0]
    /\ lost = [i \in Ownerships |-> FALSE]
    /\ waiting = [i \in Ownerships |-> {}]
    /\ effects = <<>>

\* The fence: the latest epoch and its last sequence number.
Last    == IF effects = <<>> THEN <<0, 0>> ELSE effects[Len(effects)]
Current == Last[1]
Applied == Last[2]

-----------------------------------------------------------------------------
\* The next epoch may open while proposals of the previous one are in flight.
Open(i) ==
    /\ i = Current + 1
    /\ effects' = Append(effects, <<i, 0>>)
    /\ UNCHANGED <<proposed, lost, waiting>>

\* During a transfer that later fails, Raft rejects one entry and accepts the next in the same term.
\* The owner finds out asynchronously.
Propose(i) ==
    /\ i <= Current /\ proposed[i] < MaxProposals
    /\ ~lost[i] \/ "KeepProposing" \in Disabled
    /\ proposed' = [proposed EXCEPT ![i] = @ + 1]
    /\ waiting' \in {waiting, [waiting EXCEPT ![i] = @ \cup {proposed[i] + 1}]}
    /\ UNCHANGED <<lost, effects>>

Learn(i) ==
    /\ i <= Current /\ ~lost[i]
    /\ Cardinality({k \in DOMAIN effects : effects[k][1] = i /\ effects[k][2] > 0}) + Cardinality(waiting[i]) < proposed[i]
    /\ lost' = [lost EXCEPT ![i] = TRUE]
    /\ UNCHANGED <<proposed, waiting, effects>>

\* Whether the fence admits entry n of epoch i.
Fence(i, n) ==
    /\ i = Current \/ "IgnoreEpoch" \in Disabled
    /\ i = Current => n = Applied + 1 \/ "IgnoreSequence" \in Disabled

\* An entry commits. The log preserves the order of each owner's entries.
Apply(i, n) ==
    /\ \A earlier \in waiting[i] : n <= earlier
    /\ waiting' = [waiting EXCEPT ![i] = @ \ {n}]
    /\ effects' = IF Fence(i, n) THEN Append(effects, <<i, n>>) ELSE effects
    /\ UNCHANGED <<proposed, lost>>

Next == \E i \in Ownerships : Open(i) \/ Propose(i) \/ Learn(i) \/ \E n \in waiting[i] : Apply(i, n)

-----------------------------------------------------------------------------
\* No write is applied after a later epoch has opened.
EpochsInOrder == \A k \in 2..Len(effects) : effects[k - 1][1] <= effects[k][1]

\* No write is applied after a lost write of the same epoch.
NothingMissing == \A k \in 2..Len(effects) : effects[k - 1][1] = effects[k][1] => effects[k][2] = effects[k - 1][2] + 1
=============================================================================
