/* founding.h - decides whether a node may found a cluster, and whether one that did was wrong to.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `cairn init` makes one node ask every node of its --join list whether it is empty, in two rounds. It founds only if
 *            all say so both times, each from the same data directory. No two clusters arise among nodes that list each other:
 *            1. Two inits at once. A node answers FOUNDING from its first question until it has founded or given up, and MEMBER
 *               afterwards. Each of two founders would have had to ask the other before that one began.
 *            2. A cluster that moves while it is looked for: A answers, then joins B; then B loses its disk and answers. But a
 *               directory never becomes empty again and keeps its uuid. So between the rounds there was a moment at which all
 *               were empty at once.
 *            3. An admission that is still on its way from a cluster that has vanished since. A node that has told a founder
 *               that it is empty ignores the answers to its earlier requests to join (init.c).
 *            Nothing is promised beyond the answer, so nothing is stored, and an init that is cut short blocks no later one.
 * Threading: pure. */
#ifndef CAIRN_NODE_FOUNDING_H
#define CAIRN_NODE_FOUNDING_H

#include "base/bytes.h"
#include "env/env.h"
#include "node/address_list.h"

#define FOUNDING_DOUBT_NS \
    (60 * NS_PER_S) /* for so long a lone founder stops if another cluster expects a member there */

/* These numbers are sent. */
enum founding_state {
    FOUNDING_EMPTY,
    FOUNDING_MEMBER,    /* of some cluster */
    FOUNDING_UNDER_WAY, /* it is empty, and is asking the others itself */
    FOUNDING_EXPECTED,  /* it is empty, but members of a cluster look for one of theirs at its address */
};

struct founding_question {
    bool founds;                 /* the caller wants to found; else it only wants to know who is there */
    char address[ADDRESS_BYTES]; /* the caller's */
};
struct founding_answer {
    enum founding_state state;
    bool lists_caller; /* the caller's address is in this node's --join */
    uint8_t uuid[16];  /* of its data directory */
};
void founding_question_encode(const struct founding_question *question, struct buf *out);
bool founding_question_decode(struct bytes body, struct founding_question *out);
void founding_answer_encode(const struct founding_answer *answer, struct buf *out);
bool founding_answer_decode(struct bytes body, struct founding_answer *out);

/* Of two obstacles the later one is reported, as it says more. */
enum founding_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_CHANGED, /* a node has another directory than in the first round */
    OBSTACLE_OTHER_INIT,
    OBSTACLE_SILENT,
    OBSTACLE_NOT_LISTED, /* the others would never ask this node, neither before they found nor to join */
    OBSTACLE_EXPECTED,
    OBSTACLE_MEMBER,
};

struct founding {
    uint8_t own_uuid[16];
    uint8_t uuids[ADDRESS_LIST_MAX][16]; /* from the first round */
    size_t count, missing;               /* of the list's entries; answers still to come in this round */
    unsigned round;                      /* 1 or 2 */
    bool lists_itself, all_list_it;
    enum founding_obstacle obstacle;
    size_t obstacle_at; /* the entry that raised it */
};

enum founding_step { FOUNDING_WAIT, FOUNDING_ASK_AGAIN, FOUNDING_GO, FOUNDING_REFUSE };

/* The caller then asks all `count` entries, and again after FOUNDING_ASK_AGAIN. */
void founding_init(struct founding *f, const uint8_t own_uuid[16], size_t count);
enum founding_step founding_hear(struct founding *f, size_t entry,
                                 const struct founding_answer *answer /* NULL: none */);
/* After FOUNDING_GO: how many different nodes have answered, with this one. Two entries may name the same node. */
size_t founding_node_count(const struct founding *f);

/* Members of another cluster have reached this node as one of theirs. founded_ns is when this process founded the node's cluster,
 * or 0. Returns true if the node is most likely that member without its disk, and must stop serving. */
bool founding_was_mistaken(uint64_t founded_ns, uint64_t now_ns, bool has_peers);

#endif
