------------------------------- MODULE Lease -------------------------------
\* The lease model of lease.go, with the same states. Check it with `make tla`.
EXTENDS Integers, FiniteSets, Bags

CONSTANTS
    MaxTerm,     \* one leader, its successor, and one more
    MaxMessages, \* in flight at a time
    Timeout,     \* heartbeat timeout and lease duration, in ticks
    Follower,    \* whether there is a non-voter
    Disabled      \* names of the LeaseRules fields that are set

VARIABLES
    replicas, \* state of each replica; ages are in ticks and saturate at Timeout
    messages  \* a bag, because messages can be equal

Voters   == 0..2
Replicas == IF Follower THEN 0..3 ELSE Voters
Majority(set) == 2 * Cardinality(set) > Cardinality(Voters)

NoAcks == [i \in Replicas |-> Timeout]

Init ==
    /\ replicas = [i \in Replicas |->
         [term |-> 0, leader |-> FALSE,
          ended |-> FALSE,      \* the lease was given up for this term
          heard |-> Timeout,    \* age of the last leader contact
          up    |-> Timeout,    \* uptime
          acked |-> NoAcks]] \* age of the last append that each replica acknowledged
    /\ messages = EmptyBag

\* Sets the next state, clearing irrelevant fields so that equivalent states are equal.
Then(to, left) ==
    /\ replicas' = [i \in Replicas |->
         IF to[i].leader THEN [to[i] EXCEPT !.heard = Timeout]
                         ELSE [to[i] EXCEPT !.ended = FALSE, !.acked = NoAcks]]
    /\ LET matters(m) == CASE m.kind = "append" -> m.term >= to[m.to].term
                           [] m.kind = "response" -> to[m.to].leader /\ to[m.to].term = m.term
                           [] m.kind = "timeout now" -> TRUE
       IN messages' = [m \in {n \in BagToSet(left) : matters(n)} |-> left[m]]

-----------------------------------------------------------------------------
\* i may serve reads: a quorum, including i, has acknowledged a recent append.
Leased(i) ==
    LET asked == IF "NonVotersCount" \in Disabled THEN Replicas ELSE Voters
    IN /\ replicas[i].leader /\ ~replicas[i].ended
       /\ Majority({i} \cup {j \in asked : replicas[i].acked[j] < Timeout})

\* A response is in flight that i would accept as proof of leadership, as VerifyLeader does.
Proved(i) == "TrustLateResponse" \in Disabled /\ \E m \in BagToSet(messages) : m.kind = "response" /\ m.to = i

\* i is free to vote for a new leader.
Votes(i) ==
    /\ ~replicas[i].leader /\ replicas[i].heard = Timeout
    /\ replicas[i].up = Timeout \/ "VoteAfterRestart" \in Disabled

\* A quorum elects i. In a leadership transfer (told), voters ignore their current leader.
Elect(i, told, left) ==
    LET term == replicas[i].term + 1 IN
    /\ term <= MaxTerm
    /\ \E ballot \in SUBSET Voters :
         /\ i \in ballot /\ Majority(ballot)
         /\ \A j \in ballot \ {i} : replicas[j].term < term /\ (told \/ Votes(j))
         /\ Then([j \in Replicas |-> IF j \notin ballot THEN replicas[j] ELSE
                   [replicas[j] EXCEPT !.term = term, !.leader = j = i, !.ended = FALSE, !.acked = NoAcks]], left)

-----------------------------------------------------------------------------
Older(age) == IF age < Timeout THEN age + 1 ELSE age

Tick == Then([i \in Replicas |-> [replicas[i] EXCEPT !.heard = Older(@), !.up = Older(@), !.acked = [j \in Replicas |-> Older(@[j])]]],
             BagOfAll(LAMBDA m : IF m.kind = "timeout now" THEN m ELSE [m EXCEPT !.age = Older(@)], messages))

Campaign(i) ==
    /\ Votes(i)
    /\ i = 0 \/ replicas[i].term > 0 \* by symmetry, replica 0 leads first
    /\ Elect(i, FALSE, messages)

Restart(i) ==
    /\ replicas[i].up = Timeout \* one restart at a time is enough
    /\ Then([replicas EXCEPT ![i] = [term |-> @.term, leader |-> FALSE, ended |-> FALSE, heard |-> Timeout, up |-> 0, acked |-> NoAcks]],
            messages)

StepDown(i) ==
    /\ replicas[i].leader /\ ~Leased(i)
    /\ Then([replicas EXCEPT ![i].leader = FALSE], messages)

Append(i, j) ==
    /\ replicas[i].leader /\ i # j /\ BagCardinality(messages) < MaxMessages
    /\ Then(replicas, messages (+) SetToBag({[kind |-> "append", from |-> i, to |-> j, term |-> replicas[i].term, age |-> 0]}))

\* A leader ends its lease before a transfer.
HandOver(i, j) ==
    /\ replicas[i].leader /\ i # j /\ BagCardinality(messages) < MaxMessages
    /\ Then([replicas EXCEPT ![i].ended = "LeaseInHandover" \notin Disabled],
            messages (+) SetToBag({[kind |-> "timeout now", to |-> j, term |-> replicas[i].term]}))

Without(m) == messages (-) SetToBag({m})

Lose(m) == Then(replicas, Without(m))

GetAppend(m) ==
    /\ m.kind = "append" /\ m.term >= replicas[m.to].term
    /\ Then([replicas EXCEPT ![m.to] = IF m.term > @.term THEN [@ EXCEPT !.term = m.term, !.leader = FALSE, !.heard = 0]
                                                          ELSE [@ EXCEPT !.heard = 0]],
            Without(m) (+) SetToBag({[kind |-> "response", from |-> m.to, to |-> m.from, term |-> m.term, age |-> m.age]}))

\* A lease starts when the acknowledged append was sent.
GetResponse(m) ==
    /\ m.kind = "response" /\ replicas[m.to].leader /\ m.term = replicas[m.to].term
    /\ Then([replicas EXCEPT ![m.to].acked[m.from] = IF "LeaseFromReceipt" \in Disabled THEN 0 ELSE m.age], Without(m))

\* TimeoutNow is valid only in the term in which it was sent.
GetTimeoutNow(m) ==
    /\ m.kind = "timeout now" /\ ~replicas[m.to].leader
    /\ m.term = replicas[m.to].term \/ "TimeoutNowAnyTerm" \in Disabled
    /\ Elect(m.to, TRUE, Without(m))

Next ==
    \/ Tick
    \/ \E i \in Voters : Campaign(i)
    \/ \E i \in Replicas : Restart(i) \/ StepDown(i)
    \/ \E i \in Replicas, j \in Replicas : Append(i, j)
    \/ \E i \in Replicas, j \in Voters : HandOver(i, j)
    \/ \E m \in BagToSet(messages) : Lose(m) \/ GetAppend(m) \/ GetResponse(m) \/ GetTimeoutNow(m)

-----------------------------------------------------------------------------
\* No replica serves reads while another leads in a later term.
NoStaleRead == \A i, j \in Voters :
    (Leased(i) \/ Proved(i)) => ~(replicas[j].leader /\ replicas[j].term > replicas[i].term)
=============================================================================
