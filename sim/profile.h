/* profile.h - named kinds of runs, each of which makes certain bugs likely to show.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an ordinary run draws faults and operations evenly, so a bug that needs one fault right after another shows once in
 *            thousands of seeds. A profile sets the clients, the limits and the faults for one kind of trouble, and adds moves
 *            (moves.h): sequences of faults that aim at a leader or at what a node has just reported. A move does nothing that
 *            faults drawn by chance could not do as well.
 * Use:       `--profile NAME`; without it, some runs draw one from their seed. */
#ifndef CAIRN_SIM_PROFILE_H
#define CAIRN_SIM_PROFILE_H

#include "sim/cluster.h"
#include "sim/workload/client.h"
#include "sim/workload/levels.h"

enum sim_profile {
    PROFILE_NONE,
    PROFILE_LEASES,       /* leaders cut off while their leases run, with fast readers on each node */
    PROFILE_RESTARTS,     /* a leader cut off while all others restart within its lease */
    PROFILE_PAUSES,       /* leaders stand still for longer than their leases */
    PROFILE_CLOCKS,       /* a leader's clock runs ahead, and leadership changes; keys that expire */
    PROFILE_EXPIRY,       /* right clocks, keys that expire and are read long after */
    PROFILE_ELECTIONS,    /* voters lose power as they vote */
    PROFILE_REPEATS,      /* five voters cut in two while messages come twice */
    PROFILE_CHURN,        /* each leader is cut off soon after its election, and the one before comes back */
    PROFILE_TRANSFERS,    /* leaders do not hear of what became of their transfer */
    PROFILE_MEMBERS,      /* members change while the cluster is cut in two */
    PROFILE_DAMAGE,       /* the end of a log rots while the only other copy is out of reach */
    PROFILE_POWER,        /* everything loses power, again and again */
    PROFILE_CACHES,       /* next to nothing is kept in memory, and disks are slow */
    PROFILE_HASHES,       /* hashes that are deleted and made again */
    PROFILE_WATCHES,      /* keys that come and go while they are watched */
    PROFILE_COPIES,       /* every other message comes twice, requests long after their first copy */
    PROFILE_FIGURE8,      /* leaders cut off after partial replication, again and again: figure 8 of the Raft paper */
    PROFILE_CATALOGS,     /* members change while a node can't write what it hears of that, and is killed */
    PROFILE_SNAPSHOTS,    /* who was away gets a snapshot and is killed */
    PROFILE_REPARTITIONS, /* the clients' table changes between hash, range, directory and single all the time */
    PROFILE_SPLITS,       /* partitions are split all the time, while nodes end, come back, join and are cut off */
    PROFILE_STREAMS,      /* producers, readers and a group of consumers beside the other clients (streams.h) */
    PROFILE_TABLES,       /* tables made, altered and dropped all the time, under the same names */
    PROFILE_MERGES,       /* partitions are split and merged all the time, while nodes lose power and are cut off */
    PROFILE_LEVELS, /* reads at every level of consistency (levels.h), copies that fall behind, clocks that are wrong */
    PROFILE_REPLICATION, /* which disks answers wait for changes all the time, while followers are cut off and killed */
    PROFILE_CHANGES, /* a table whose changes are followed (followers.h), and which is split and merged all the time */
    PROFILE_LOSSES,  /* logs or engines of a majority, or of all nodes, are damaged; then people give up what is lost */
    PROFILE_ASYNC, /* the default table is asynchronous, and leaders are lost: so are writes, and all are accounted for */
    PROFILE_LOCKS,     /* holders of locks that vanish, rest and write late, beside the other clients (locks.h) */
    PROFILE_MULTI,     /* a table whose replicas all take writes (multis.h), while they are cut off from each other */
    PROFILE_PAXOS,     /* the clients work in a table whose replicas agree on each write first */
    PROFILE_PAIRS,     /* the default table has a primary and one secondary, which take over from each other */
    PROFILE_SURVIVORS, /* the default table is primary:sync, and two of its three replicas are lost or cut off together */
    PROFILE_SALTS,     /* as streams, with a counter, a set and a stream that are salted and unsalted all the time */
    PROFILE_DEALS,     /* as streams, in a table that becomes round-robin and something else all the time */
    PROFILE_TRANSACTIONS, /* transactions at one isolation level (transactions.h), on tables that are split and merged */
    PROFILE_QUEUES,       /* workers that share a list and a sorted set, and run scripts (queues.h) */
    PROFILE_REGIONS, /* three distant regions are lost and cut off, while the default table's home and goal change */
    PROFILE_CALM,    /* pauses, stalled disks and deaths of leaders, which must cause no error (calm.h) */
    PROFILE_COUNT
};
const char *sim_profile_name(enum sim_profile p);
/* False: there is none of that name. */
bool sim_profile_find(const char *name, enum sim_profile *out);
/* What the seed draws for a run that was not given one: none, half of the time. */
enum sim_profile sim_profile_of_seed(uint64_t seed);

/* A run of the matrix (matrix.h). Mode and level are of the profile `levels`. */
struct sim_cell {
    enum sim_profile profile;
    enum sim_mode mode;
    unsigned level;
};

/* Changes what the run has drawn. cell NULL: mode and level are drawn, too. */
void sim_profile_apply(enum sim_profile p, const struct sim_cell *cell, struct world *w, struct sim_cluster_options *c,
                       struct sim_clients_options *k);
/* After the limits were shrunk. */
struct host_limits;
void sim_profile_limits(enum sim_profile p, struct rng *rng, struct host_limits *l);

#endif
