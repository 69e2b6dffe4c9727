/* status.h - asking all nodes of a cluster, for the commands that put together what they say.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   one node tells which others there are; then each is asked for a page of its own.
 * Ownership: free_cluster frees what load_cluster and ask_all found.
 * Threading: the main thread. */
#ifndef CAIRN_CLI_CLUSTER_STATUS_H
#define CAIRN_CLI_CLUSTER_STATUS_H

#include <jansson.h>

#include "base/map.h"
#include "cli/cli.h"
#include "node/admin/page_read.h"

#define STATUS_PATH "/status.json"

struct asked {
    struct cluster *cluster;
    uint64_t id;
    bool removed;   /* it is asked while it has copies, as it may lead them; it need not answer */
    bool refused;   /* it runs, but it turned the request away, or TLS failed: it must not be taken for down */
    json_t *status; /* the page; NULL: no answer */
    char why_not[200];
};
struct cluster {
    struct env_loop *loop;
    json_t *seen; /* the status of the node that was asked first */
    struct asked *nodes;
    size_t count, missing;
    struct map listed;  /* after index_copies: replica id → the copy, as its own node tells */
    struct map leaders; /* … partition id → the one that leads */
};
int load_cluster(const char *address, struct cluster *c); /* the exit code; an error was printed */
void ask_all(struct cluster *c, const char *path);        /* once */
/* The exit code after ask_all. A refusal is the command's failure and not the cluster's, so it prints an error. */
int report_refusals(const struct cluster *c);
const char *why_missing(const struct asked *a); /* "does not answer", or what a refusal means */
void free_cluster(struct cluster *c);
void index_copies(struct cluster *c); /* after ask_all: fills `listed` and `leaders`, until forget_copies */
void forget_copies(struct cluster *c);
bool has_parts(const json_t *table); /* round-robin or salted: each key lies in all partitions */
/* A partition's slots, 0-99, or its borders, "a"–"m". Returns how many columns that takes. */
#define INTERVAL_TEXT_MAX 64
int interval_text(const json_t *partition, char out[INTERVAL_TEXT_MAX]);
void print_nodes(const struct cluster *c);
int print_status(struct cluster *c); /* all that cairn status says; returns the exit code of --check */
/* Asks whoever decides or knows: this node, and whoever is named instead: that may move while it is asked. NULL: an error was printed. */
json_t *ask_leader(const char *first, const char *method, const char *path);

/* A node is busy from so much load on (reads a second; a write counts as several): below, a hot key is no problem. */
#define BUSY_LOAD       5000
#define HOT_KEY_PERCENT 25 /* of a busy node's load: a key that takes more is worth a word */
/* What cairn hot prints, once all nodes were asked for /hot.json. */
void hot_print(const struct cluster *c, bool json);
/* A key as /hot.json tells it, in quotes, cut to about so many characters, with its length then. out has room for 40 more. */
const char *hot_key_text(const json_t *key, size_t max, char *out);
/* How many copies could share the reads of a key that its leader alone answers now; 0: it is mostly written, or they do. */
unsigned hot_key_copies(const struct cluster *c, const json_t *key);
bool hot_key_is_spread(const struct cluster *c, const json_t *key); /* over parts, already */
/* Appends the command that salts it. False: it is mostly read, or its table can't have salted keys. */
bool hot_key_salt(const struct cluster *c, const json_t *key, struct buf *out);

#endif
