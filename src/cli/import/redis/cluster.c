/* cluster.c - finds the masters of a source that is a Redis Cluster, and connects to each.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A cluster is copied by SCAN and is not followed, because the replication streams of two masters have no common order: the DEL of a key
 * whose slot moves could be applied after its RESTORE. The cutover compares every key, and fails if slots or masters change meanwhile. */
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "cli/import/redis/redis_internal.h"
#include "table/place.h"

enum { FIELD_ID, FIELD_ADDRESS, FIELD_FLAGS, FIELD_FIRST_SLOTS = 8 }; /* of a line of CLUSTER NODES */
enum { NO_MASTER = UINT16_MAX };

static bool read_nodes(struct redis_link *link, char **out)
{
    struct bytes reply;
    if (!redis_ask(link, &reply, "CLUSTER NODES")) return false;
    *out = arena_string(&link->run->arena, redis_next(&reply).text);
    return true;
}

/* The field is "ip:port@bus[,hostname]". A certificate has the host's name rather than its address. */
static const char *address_of(struct redis_import *im, const char *field)
{
    const char *end = field + strcspn(field, "@"), *port = end, *name = strchr(field, ',');
    while (port > field && *port != ':') port--;
    int name_length = name != NULL && im->source_server.tls != NULL ? (int)strcspn(name + 1, ",") : 0;
    if (name_length != 0)
        return arena_printf(&im->run->arena, "%.*s%.*s", name_length, name + 1, (int)(end - port), port);
    bool is_ipv6 = memchr(field, ':', (size_t)(port - field)) != NULL;
    return arena_printf(&im->run->arena, is_ipv6 ? "[%.*s]%.*s" : "%.*s%.*s", (int)(port - field), field,
                        (int)(end - port), port);
}

/* The field is "slot" or "first-last", or in brackets a slot that is moving. */
static bool take_slots(struct redis_import *im, const char *field)
{
    char *end;
    unsigned long first = strtoul(field, &end, 10), last = *end == '-' ? strtoul(end + 1, &end, 10) : first;
    if (*end != 0 || first > last || last >= SLOTS) return false;
    while (first <= last) im->slot_masters[first++] = (uint16_t)im->master_count;
    return true;
}

static void take_node(struct redis_import *im, char *line)
{
    const char *fields[FIELD_FIRST_SLOTS];
    size_t count = 0;
    bool has_slots = false;
    for (char *rest, *field = strtok_r(line, " ", &rest); field != NULL; field = strtok_r(NULL, " ", &rest)) {
        if (count < FIELD_FIRST_SLOTS) fields[count++] = field;
        else has_slots |= take_slots(im, field);
    }
    if (!has_slots) return;
    im->masters = mem_realloc(im->masters, (im->master_count + 1) * sizeof *im->masters);
    struct redis_master *master = &im->masters[im->master_count++];
    *master = (struct redis_master){im->source_server, .id_hash = hash64(bytes_str(fields[FIELD_ID]), 0)};
    if (strstr(fields[FIELD_FLAGS], "myself") == NULL) master->server.address = address_of(im, fields[FIELD_ADDRESS]);
}

/* Only a node itself lists the slots that it is giving or taking. */
static bool open_master(struct redis_import *im, struct redis_master *master)
{
    char *nodes;
    if (!redis_link_open(&master->link, im->run, im->loop, &master->server) || !read_nodes(&master->link, &nodes))
        return false;
    if (strstr(nodes, "myself,master") == NULL)
        return import_retry(im->run, "%s is no longer a master of the source", master->server.address);
    return strstr(nodes, " [") == NULL ||
           import_fail(im->run, "slots of the source are moving at %s: finish that resharding first",
                       master->server.address);
}

bool redis_open_masters(struct redis_import *im)
{
    char *nodes;
    if (!read_nodes(&im->source, &nodes)) return false;
    im->slot_masters = memset(mem_alloc(SLOTS * sizeof *im->slot_masters), 0xff, SLOTS * sizeof *im->slot_masters);
    for (char *rest, *line = strtok_r(nodes, "\r\n", &rest); line != NULL && im->master_count < SLOTS;
         line = strtok_r(NULL, "\r\n", &rest))
        take_node(im, line);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (im->slot_masters[slot] == NO_MASTER)
            return import_fail(im->run, "slot %u of the source has no master", slot);
    for (size_t i = 0; i < im->master_count; i++)
        if (!open_master(im, &im->masters[i])) return false;
    return true;
}

void redis_close_masters(struct redis_import *im)
{
    for (size_t i = 0; i < im->master_count; i++) redis_link_close(&im->masters[i].link);
    mem_free(im->masters);
    mem_free(im->slot_masters);
    im->masters = NULL;
    im->slot_masters = NULL;
    im->master_count = 0;
}

static struct redis_link *shard_of_key(struct redis_import *im, struct bytes key)
{
    return redis_shard(im, im->masters != NULL ? im->slot_masters[key_slot(key)] : 0);
}

bool redis_find_keys(struct redis_import *im, uint64_t database, struct redis_page *page)
{
    for (size_t i = 0; i < redis_shard_count(im); i++)
        if (!redis_ask(redis_shard(im, i), NULL, "SELECT %u", database)) return false;
    for (size_t i = 0; i < page->count; i++) redis_send(shard_of_key(im, page->names[i]), "EXISTS %b", page->names[i]);
    for (size_t i = 0; i < page->count; i++) {
        struct redis_link *link = shard_of_key(im, page->names[i]);
        struct bytes reply;
        if (!redis_link_reply(link, &reply) || !redis_link_accepts(link, reply)) return false;
        page->numbers[i] = redis_number(reply);
    }
    return true;
}
