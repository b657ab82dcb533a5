/*
 * Founding, voter replacement and recovery of a quorum of three (docs/protocols/raft.md, section 4).
 *
 * Any enabled step may come next, so every delay and partition is covered. A vote or an append reaches one node in one
 * step, and an append carries the leader's whole log. Every entry stands for data, and names the voters' disks.
 *
 * Properties, each a named assertion:
 *   leaderIsComplete   a leader has every entry that was committed in an earlier term of its history
 *   foundedOnce        no quorum is founded while a disk holds a committed entry
 *   committedIsKept    no append overwrites a committed entry
 *
 * Each of these definitions breaks one rule:
 *   DERIVED_IDS        an empty disk starts as the initial voter with its node id, as in release 0.2.0
 *   MAJORITY_FOUNDS    a majority of empty disks founds a quorum
 *   SWAP_VOTER         one entry gives the former disk's vote to the new disk, before that has the log
 *   MIXED_HISTORIES    nodes of different histories connect
 */
#define NODES 3
#define ALL 7
/* main.ts defines the bounds TERMS and ENTRIES. */
/* Lost disks and recoveries, together. */
#define DISASTERS 2

/* A configuration has two bits per node: the id of its voting disk, or 0. */
#define FIRST_DISKS 21
#define diskIn(voters, n) (((voters) >> (2 * (n))) & 3)
#define withDisk(voters, n, d) (((voters) & ~(3 << (2 * (n)))) | ((d) << (2 * (n))))
#define count(set) (((set) & 1) + (((set) >> 1) & 1) + (((set) >> 2) & 1))
#define size(voters) ((diskIn(voters, 0) > 0) + (diskIn(voters, 1) > 0) + (diskIn(voters, 2) > 0))
#define votesAt(n, at) (diskIn(node[at].voters, n) == node[n].disk)
#define hasMajority(n) (2 * count(node[n].acks) > size(node[n].voters))
#define lastTerm(n) node[n].log[node[n].length]
#define isUpToDate(n, than) \
  (lastTerm(n) > lastTerm(than) || (lastTerm(n) == lastTerm(than) && node[n].length >= node[than].length))
#define sameHistory(a, b) (node[a].history == node[b].history)
#define holds(n, other, index) (sameHistory(n, other) && node[n].log[index] == node[other].log[index])
#define hasCommittedOf(n, other) (node[other].committed == 0 || holds(n, other, node[other].committed))

#ifdef DERIVED_IDS
#define FORMATTED_VOTERS FIRST_DISKS
#define nextDisk(n) 1
#define isFounding(n) false
#else
#define FORMATTED_VOTERS 0
#define nextDisk(n) (node[n].disk + 1)
#define isFounding(n) (node[n].length == 0)
#endif

#ifdef MAJORITY_FOUNDS
#define hasWon(n) hasMajority(n)
#else
#define hasWon(n) (isFounding(n) -> node[n].acks == ALL : hasMajority(n))
#endif

#ifdef MIXED_HISTORIES
#define connects(a, b) true
#else
#define connects(a, b) (node[a].length == 0 || node[b].length == 0 || sameHistory(a, b))
#endif

#define FOLLOWER 0
#define CANDIDATE 1
#define LEADER 2

typedef Node {
  byte disk = 1;
  byte history;
  byte term;
  byte role;
  byte voters = FORMATTED_VOTERS;
  /* The nodes that have voted for this candidate, or have stored this leader's last entry. */
  byte acks;
  byte length;
  /* Only for the checks: the prefix that is committed, whether or not this node knows it. */
  byte committed;
  /* The terms of the entries, from index 1. */
  byte log[ENTRIES + 1]
};

Node node[NODES];
byte disasters;
hidden byte i;
hidden byte leaderIsComplete;
hidden byte foundedOnce;
hidden byte committedIsKept;

inline follow(n, newTerm) {
  node[n].term = newTerm;
  node[n].role = FOLLOWER;
  node[n].acks = 0;
  node[n].voters = (isFounding(n) -> 0 : node[n].voters)
}

inline append(n) {
  node[n].length++;
  lastTerm(n) = node[n].term;
  node[n].acks = 1 << n
}

inline campaign(n) {
  node[n].term++;
  node[n].role = CANDIDATE;
  node[n].acks = 1 << n;
  node[n].voters = (isFounding(n) -> node[0].disk | (node[1].disk << 2) | (node[2].disk << 4) : node[n].voters)
}

inline lead(n) {
  for (i : 0 .. NODES - 1) {
    foundedOnce = !isFounding(n) || node[i].committed == 0;
    assert(foundedOnce);
    leaderIsComplete = !sameHistory(n, i) || node[i].log[node[i].committed] > node[n].term || hasCommittedOf(n, i);
    assert(leaderIsComplete)
  }
  node[n].role = LEADER;
  append(n)
}

inline commit(n) {
  for (i : 0 .. NODES - 1) {
    node[i].committed =
      (holds(i, n, node[n].length) && node[i].committed < node[n].length -> node[n].length : node[i].committed)
  }
  skip
}

inline replicate(n, to) {
  committedIsKept = hasCommittedOf(n, to);
  assert(committedIsKept);
  for (i : 1 .. ENTRIES) { node[to].log[i] = node[n].log[i] }
  follow(to, node[n].term);
  node[to].length = node[n].length;
  node[to].history = node[n].history;
  node[to].voters = node[n].voters;
  node[to].committed = (node[n].committed > node[to].committed -> node[n].committed : node[to].committed);
  node[n].acks = node[n].acks | (votesAt(to, n) << to)
}

inline loseDisk(n) {
  disasters++;
  for (i : 1 .. ENTRIES) { node[n].log[i] = 0 }
  node[n].disk = nextDisk(n);
  node[n].length = 0;
  node[n].committed = 0;
  node[n].history = 0;
  node[n].voters = FORMATTED_VOTERS;
  follow(n, 0)
}

/* At any moment, even beside a working quorum. The command keeps the previous log, which the model leaves out. */
inline recover(n) {
  disasters++;
  node[n].disk++;
  node[n].history = disasters;
  node[n].voters = withDisk(0, n, node[n].disk);
  node[n].committed = node[n].length;
  follow(n, node[n].term)
}

#define isSettled(n) (node[n].role == LEADER && hasMajority(n) && node[n].committed == node[n].length)
#define canAppend(n) (isSettled(n) && node[n].length < ENTRIES)

#ifdef SWAP_VOTER
#define successorOf(n) node[n].disk
#else
#define successorOf(n) 0
#endif

inline withPeer(n, peer) {
  if
  :: d_step { /* Vote. */
       node[n].role == CANDIDATE && node[peer].term < node[n].term &&
       votesAt(peer, n) && connects(n, peer) && isUpToDate(n, peer) ->
       follow(peer, node[n].term);
       node[n].acks = node[n].acks | (1 << peer)
     }
  :: d_step { node[n].role == LEADER && node[peer].term <= node[n].term && connects(n, peer) -> replicate(n, peer) }
  :: d_step { /* Remove the peer's former disk. */
       canAppend(n) && diskIn(node[n].voters, peer) != 0 && !votesAt(peer, n) ->
       node[n].voters = withDisk(node[n].voters, peer, successorOf(peer));
       append(n)
     }
  :: d_step { /* Promote the peer once it has caught up. */
       canAppend(n) && diskIn(node[n].voters, peer) == 0 && holds(peer, n, node[n].length) ->
       node[n].voters = withDisk(node[n].voters, peer, node[peer].disk);
       append(n)
     }
  fi
}

inline step(n) {
  if
  :: d_step { node[n].term < TERMS && (isFounding(n) || votesAt(n, n)) -> campaign(n) }
  :: d_step { node[n].role == CANDIDATE && hasWon(n) && node[n].length < ENTRIES -> lead(n) }
  :: d_step { node[n].role == LEADER && hasMajority(n) -> commit(n) }
  :: d_step { disasters < DISASTERS -> loseDisk(n) }
  :: d_step { disasters < DISASTERS && node[n].length > 0 -> recover(n) }
  :: withPeer(n, (n + 1) % NODES)
  :: withPeer(n, (n + 2) % NODES)
  fi
}

init {
  /* By symmetry, node 0 campaigns first. */
  d_step { campaign(0) }
end:
  do
  :: step(0)
  :: step(1)
  :: step(2)
  od
}
