/* detect.h - how soon a fault is known, and how often a healthy node is taken for faulty: clusters of detectors alone.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each machine runs the mesh and the detector as a node does, and nothing else, so that hundreds fit into a second of
 *             processor time. One fault at a time; what counts is when another machine, the observer, knows: it stands for the one
 *             where meta leads. No leases are there to give hints: in a cluster with data a crash is known sooner. */
#ifndef CAIRN_SIM_DETECT_H
#define CAIRN_SIM_DETECT_H

#include <stdint.h>
#include <stdio.h>

enum detect_fault {
    DETECT_POWER,    /* the machine is gone without a word */
    DETECT_KILL,     /* the process ends, its connections with it */
    DETECT_CUT,      /* from all others, both ways */
    DETECT_CUT_OUT,  /* nobody hears it; it hears all */
    DETECT_CUT_IN,   /* it hears nobody; all hear it */
    DETECT_CUT_LINK, /* one way, from one other node */
    DETECT_SLOW,     /* its loop gets the processor a third of the time */
    DETECT_DISK,     /* syncs hang */
    DETECT_CLOCK,    /* three seconds ahead */
    DETECT_FAULTS
};
const char *detect_fault_name(enum detect_fault f);

enum { DETECT_SEEDS_MAX = 100, DETECT_TRIALS_MAX = 4 * DETECT_SEEDS_MAX };

struct detect_times { /* virtual */
    unsigned count;
    uint64_t ns[DETECT_TRIALS_MAX];
};

struct detect_report {
    unsigned nodes, seeds;
    unsigned trials; /* of each fault */
    struct {
        struct detect_times known; /* until the observer knows that something is wrong: suspect, slow, or the reason */
        struct detect_times down;
        uint64_t others_suspected,
            others_down; /* healthy nodes that the observer called so, until all was well again */
    } faults[DETECT_FAULTS];
    uint64_t recovered;        /* trials after which the observer called all well again */
    double node_hours;         /* without faults, but with lost segments and pauses: */
    uint64_t suspected, downs; /* … nodes called so by the observer */
    double bytes, messages;    /* of a node in a second, when all is well; the sum over the seeds */
};

/* Adds a cluster's trials to the report, which begins as zeroes. calm_s: of virtual time, for false alarms. */
void detect_run(uint64_t seed, unsigned nodes, unsigned trials, uint64_t calm_s, struct detect_report *out);
/* Likewise only bytes and messages: for so many seconds, after as many. */
void detect_traffic(uint64_t seed, unsigned nodes, uint64_t seconds, struct detect_report *out);
void detect_print(struct detect_report *reports, unsigned count,
                  FILE *out); /* as a table in Markdown; sorts the times */
/* `cairn sim --detect`; at most DETECT_SEEDS_MAX seeds */
int detect_main(uint64_t seed, unsigned seeds);

#endif
