------------------------------- MODULE Lease -------------------------------
\* Who may answer reads: the machine of lease.go for TLC, with the same states. `make tla` runs it.
EXTENDS Integers, FiniteSets, Bags

CONSTANTS
    MaxTerm,     \* one leader, its successor, and one more
    MaxMessages, \* under way at a time
    Timeout,     \* for how many ticks a follower stands by its leader, and a lease lasts
    Follower,    \* whether there is a replica without a vote
    LeftOut      \* the rules that are left out, by their names in LeaseRules

VARIABLES
    replicas, \* what each one knows. Ages are in ticks, and stop at Timeout
    messages  \* a bag: two may be equal

Voters   == 0..2
Replicas == IF Follower THEN 0..3 ELSE Voters
Majority(set) == 2 * Cardinality(set) > Cardinality(Voters)

NoAnswers == [i \in Replicas |-> Timeout]

Init ==
    /\ replicas = [i \in Replicas |->
         [term |-> 0, leader |-> FALSE,
          ended |-> FALSE,      \* the lease, for the rest of the term
          heard |-> Timeout,    \* since it last heard from a leader
          up    |-> Timeout,    \* since it started
          acked |-> NoAnswers]] \* since the send of the last append that each has answered
    /\ messages = EmptyBag

\* Then says what comes next, without what nobody looks at any more: states that differ only in that are one.
Then(to, left) ==
    /\ replicas' = [i \in Replicas |->
         IF to[i].leader THEN [to[i] EXCEPT !.heard = Timeout]
                         ELSE [to[i] EXCEPT !.ended = FALSE, !.acked = NoAnswers]]
    /\ LET matters(m) == CASE m.kind = "append" -> m.term >= to[m.to].term
                           [] m.kind = "answer" -> to[m.to].leader /\ to[m.to].term = m.term
                           [] m.kind = "timeout now" -> TRUE
       IN messages' = [m \in {n \in BagToSet(left) : matters(n)} |-> left[m]]

-----------------------------------------------------------------------------
\* Leased: i may answer reads, since a majority, itself included, has answered what it sent not long ago.
Leased(i) ==
    LET asked == IF "NonVotersCount" \in LeftOut THEN Replicas ELSE Voters
    IN /\ replicas[i].leader /\ ~replicas[i].ended
       /\ Majority({i} \cup {j \in asked : replicas[i].acked[j] < Timeout})

\* Proved: an answer is on its way to i, for a proof that it leads at the moment when it comes, as VerifyLeader takes it.
Proved(i) == "LateAnswerProves" \in LeftOut /\ \E m \in BagToSet(messages) : m.kind = "answer" /\ m.to = i

\* Votes: i knows of no leader that it must stand by.
Votes(i) ==
    /\ ~replicas[i].leader /\ replicas[i].heard = Timeout
    /\ replicas[i].up = Timeout \/ "VoteAfterRestart" \in LeftOut

\* Elect: i has the votes of a majority. One that was told to stand asks the others not to mind their leader.
Elect(i, told, left) ==
    LET term == replicas[i].term + 1 IN
    /\ term <= MaxTerm
    /\ \E ballot \in SUBSET Voters :
         /\ i \in ballot /\ Majority(ballot)
         /\ \A j \in ballot \ {i} : replicas[j].term < term /\ (told \/ Votes(j))
         /\ Then([j \in Replicas |-> IF j \notin ballot THEN replicas[j] ELSE
                   [replicas[j] EXCEPT !.term = term, !.leader = j = i, !.ended = FALSE, !.acked = NoAnswers]], left)

-----------------------------------------------------------------------------
Older(age) == IF age < Timeout THEN age + 1 ELSE age

Tick == Then([i \in Replicas |-> [replicas[i] EXCEPT !.heard = Older(@), !.up = Older(@), !.acked = [j \in Replicas |-> Older(@[j])]]],
             BagOfAll(LAMBDA m : IF m.kind = "timeout now" THEN m ELSE [m EXCEPT !.age = Older(@)], messages))

Stand(i) ==
    /\ Votes(i)
    /\ i = 0 \/ replicas[i].term > 0 \* who is first makes no difference
    /\ Elect(i, FALSE, messages)

Restart(i) ==
    /\ replicas[i].up = Timeout \* one restart at a time is enough
    /\ Then([replicas EXCEPT ![i] = [term |-> @.term, leader |-> FALSE, ended |-> FALSE, heard |-> Timeout, up |-> 0, acked |-> NoAnswers]],
            messages)

GiveUp(i) ==
    /\ replicas[i].leader /\ ~Leased(i)
    /\ Then([replicas EXCEPT ![i].leader = FALSE], messages)

Append(i, j) ==
    /\ replicas[i].leader /\ i # j /\ BagCardinality(messages) < MaxMessages
    /\ Then(replicas, messages (+) SetToBag({[kind |-> "append", from |-> i, to |-> j, term |-> replicas[i].term, age |-> 0]}))

\* A leader that hands over ends its lease first.
HandOver(i, j) ==
    /\ replicas[i].leader /\ i # j /\ BagCardinality(messages) < MaxMessages
    /\ Then([replicas EXCEPT ![i].ended = "LeaseInHandover" \notin LeftOut],
            messages (+) SetToBag({[kind |-> "timeout now", to |-> j, term |-> replicas[i].term]}))

Without(m) == messages (-) SetToBag({m})

Lose(m) == Then(replicas, Without(m))

GetAppend(m) ==
    /\ m.kind = "append" /\ m.term >= replicas[m.to].term
    /\ Then([replicas EXCEPT ![m.to] = IF m.term > @.term THEN [@ EXCEPT !.term = m.term, !.leader = FALSE, !.heard = 0]
                                                          ELSE [@ EXCEPT !.heard = 0]],
            Without(m) (+) SetToBag({[kind |-> "answer", from |-> m.to, to |-> m.from, term |-> m.term, age |-> m.age]}))

\* A lease counts from when the append was sent that was answered.
GetAnswer(m) ==
    /\ m.kind = "answer" /\ replicas[m.to].leader /\ m.term = replicas[m.to].term
    /\ Then([replicas EXCEPT ![m.to].acked[m.from] = IF "LeaseFromReceipt" \in LeftOut THEN 0 ELSE m.age], Without(m))

\* A request to stand holds for the term in which it was made.
GetTimeoutNow(m) ==
    /\ m.kind = "timeout now" /\ ~replicas[m.to].leader
    /\ m.term = replicas[m.to].term \/ "TimeoutNowAnyTerm" \in LeftOut
    /\ Elect(m.to, TRUE, Without(m))

Next ==
    \/ Tick
    \/ \E i \in Voters : Stand(i)
    \/ \E i \in Replicas : Restart(i) \/ GiveUp(i)
    \/ \E i \in Replicas, j \in Replicas : Append(i, j)
    \/ \E i \in Replicas, j \in Voters : HandOver(i, j)
    \/ \E m \in BagToSet(messages) : Lose(m) \/ GetAppend(m) \/ GetAnswer(m) \/ GetTimeoutNow(m)

-----------------------------------------------------------------------------
\* Nobody answers reads while another leads in a later term, and may have written.
NoStaleAnswer == \A i, j \in Voters :
    (Leased(i) \/ Proved(i)) => ~(replicas[j].leader /\ replicas[j].term > replicas[i].term)
=============================================================================
