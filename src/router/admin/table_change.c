/* table_change.c - makes, alters and drops tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * propose ──► CREATE: ask the new partitions of which no leader is known yet, one after another ──► done
 *        └──► else:   ask the catalog, once this node has it as of the change ──► done
 *
 * A guarded DROP first looks the table up, as TABLE_LOOK does, and has its users counted; a SALT that does not say what its key
 * is looks it up likewise, and asks the key. Each DROP and ALTER ends by asking all
 * nodes until they have the catalog with the change. */
#include "router/admin/table_change.h"

#include <stdio.h>

#include "base/audit.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "router/gate/gate_role.h"

static void submit(struct table_change *t, void (*done)(struct request *r))
{
    t->request.done = done;
    gate_submit(t->gate, &t->request);
}

static void end(struct table_change *t)
{
    buf_deinit(&t->request.body);
    borders_deinit(&t->borders);
    buf_deinit(&t->tenants);
    t->done(t);
}

static bool guarded(const struct table_change *t)
{
    return t->verb == TABLE_DROP && t->guard.count_users != NULL && !t->guard.forced;
}
static bool asks_type(const struct table_change *t) { return t->verb == TABLE_SALT && t->parts.kind == 0; }
static bool looks(const struct table_change *t) { return t->verb == TABLE_LOOK || guarded(t) || asks_type(t); }

static void confirmed(struct table_users *u) { end(CONTAINER_OF(u, struct table_change, users)); }

bool table_change_warning(const struct table_change *t, char *out, size_t max)
{
    const struct table_users *u = &t->users;
    char ids[TABLE_SILENT_MAX * 22 + 1] = "";
    for (size_t i = 0, n = 0; i < MIN(u->silent, TABLE_SILENT_MAX); i++)
        n += (size_t)snprintf(ids + n, sizeof ids - n, "%s%llu", i != 0 ? ", " : "",
                              (unsigned long long)u->silent_ids[i]);
    snprintf(out, max, "not confirmed by node%s %s%s: what needs no other node may still be served there%s",
             u->silent > 1 ? "s" : "", ids, u->silent > TABLE_SILENT_MAX ? " and more" : "",
             t->verb == TABLE_DROP ? ", and what is written so is lost" : " under the former options");
    return u->silent != 0;
}

static void counted(struct table_users *u)
{
    struct table_change *t = CONTAINER_OF(u, struct table_change, users);
    uint64_t others = u->count - (u->count != 0 && t->guard.own_table == u->table);
    if (others != 0) {
        t->status = error_set(
            &t->err, ST_DENIED,
            "table '%s' is in use by %llu connection%s: nothing was dropped (the option 'force' drops it anyway)",
            t->definition.name, (unsigned long long)others, others == 1 ? "" : "s");
        end(t);
        return;
    }
    t->guard.forced = true;
    buf_deinit(&t->request.body);
    table_change_submit(t->gate, t);
}

enum status table_change_key(struct table_change *t, struct bytes key, uint64_t parts, struct bytes kind,
                             struct error *err)
{
    enum status st = salt_check(key, parts, err);
    if (st == ST_OK && kind.n != 0) st = salt_kind_parse(kind, &t->parts.kind, err);
    if (st != ST_OK) return st;
    t->parts.argument = (uint16_t)parts;
    t->salt.key_n = (uint8_t)key.n;
    memcpy(t->salt.key, key.p, key.n);
    return ST_OK;
}

static void salt_as(struct table_change *t, struct bytes type)
{
    if (bytes_equal(type, BYTES_LIT("none")))
        t->status = error_set(
            &t->err, ST_INVALID,
            "there is no such key yet: specify what it is to be salted as (--as, AS): counter, set or stream");
    else
        t->status = salt_kind_parse(bytes_equal(type, BYTES_LIT("string")) ? BYTES_LIT("counter") : type,
                                    &t->parts.kind, &t->err);
    buf_deinit(&t->request.body);
    if (t->status == ST_OK) table_change_submit(t->gate, t);
    else end(t);
}

static void type_answered(struct request *r)
{
    struct table_change *t = CONTAINER_OF(r, struct table_change, request);
    struct reader in = reader_of(r->result);
    struct result type;
    if (r->status == ST_OK && result_next(&in, &type)) {
        salt_as(t, type.bytes);
        return;
    }
    t->status = error_set(&t->err, ST_UNAVAILABLE, "the key can't be asked for its type: %.300s", r->err.text);
    end(t);
}

static void ask_type(struct table_change *t)
{
    const struct catalog_table *table = gate_any_table_named(t->gate, definition_project(&t->definition),
                                                             bytes_str(t->definition.name));
    struct bytes key = salt_key(&t->salt);
    if (table == NULL || is_dealt(table->is.by) || gate_parts_of(t->gate, table, key) != NULL) {
        salt_as(t, BYTES_LIT("counter")); /* the catalog says why not */
        return;
    }
    buf_clear(&t->request.body);
    t->request = (struct request){
        .kind = REQUEST_READ, .table = table->id, .opcode = KV_TYPE, .op_flags = OP_READ, .body = t->request.body};
    place_of(table->is.by, key, &t->request.at);
    kv_build_key(&t->request.body, key);
    submit(t, type_answered);
}

/* This node knows what the catalog has answered, unless t->status says otherwise. */
static void caught_up(struct table_change *t)
{
    if (t->status == ST_OK && asks_type(t)) {
        ask_type(t);
        return;
    }
    if (t->status != ST_OK || t->guard.count_users == NULL) {
        end(t);
        return;
    }
    if (!guarded(t)) {
        t->guard.count_users(t->guard.ctx, &t->users);
        return;
    }
    const struct catalog_table *table = gate_any_table_named(t->gate, definition_project(&t->definition),
                                                             bytes_str(t->definition.name));
    t->users = (struct table_users){.table = table != NULL ? table->id : 0, .done = counted};
    if (table == NULL || table->id == TABLE_DEFAULT) counted(&t->users); /* the catalog has a better reason */
    else t->guard.count_users(t->guard.ctx, &t->users);
}

/* A change is made: whether it can be used already is not its outcome. */
static void settled(struct request *r)
{
    struct table_change *t = CONTAINER_OF(r, struct table_change, request);
    if (looks(t) && r->status != ST_OK) t->status = error_set(&t->err, r->status, "%s", r->err.text);
    caught_up(t);
}

static void wait_for_epoch(struct table_change *t, uint64_t epoch)
{
    buf_clear(&t->request.body);
    t->request = (struct request){.kind = REQUEST_READ,
                                  .table = TABLE_CATALOG,
                                  .opcode = CATALOG_READ,
                                  .op_flags = OP_READ,
                                  .body = t->request.body,
                                  .epoch = epoch};
    submit(t, settled);
}

/* Where partition i of the new table begins. */
static struct point border(const struct table_change *t, const struct catalog_table *table)
{
    struct point at, end;
    place_all(t->definition.by, &at, &end);
    if (t->partition != 0 && !place_ordered(t->definition.by))
        return point_of_slot(t->partition * SLOTS / (table != NULL ? table->is.partitions : 1));
    return t->partition != 0 && t->partition <= t->borders.count ? t->borders.at[t->partition - 1] : at;
}

static void ask_partition(struct table_change *t);

static void partition_answered(struct request *r)
{
    struct table_change *t = CONTAINER_OF(r, struct table_change, request);
    const struct catalog_table *table = gate_table(t->gate, t->id);
    bool known = r->status == ST_OK && table != NULL;
    while (known && ++t->partition < table->is.partitions) {
        struct point at = border(t, table);
        known = gate_knows_leader(t->gate, t->id, &at);
    }
    if (known || r->status != ST_OK || table == NULL) end(t);
    else ask_partition(t);
}

static void ask_partition(struct table_change *t)
{
    const struct catalog_table *table = gate_table(t->gate, t->id);
    struct point at = border(t, table);
    /* Without OP_PLACED the router would take this for a read of a Paxos register, and hold it until its deadline. */
    uint8_t flags = definition_agrees(&t->definition) ? OP_READ | OP_PLACED : OP_READ;
    buf_clear(&t->request.body);
    t->request = (struct request){.kind = REQUEST_READ,
                                  .table = t->id,
                                  .at = at,
                                  .of_rows = table != NULL ? table->rows : t->id,
                                  .opcode = KV_DBSIZE,
                                  .op_flags = flags,
                                  .body = t->request.body};
    submit(t, partition_answered);
}

/* The catalog quotes the full name that it was given, but a client knows only the part before the project's id. */
static void shorten_name(const struct table_definition *d, char *text)
{
    struct table_full_name room;
    const char *full = definition_full_name(d, &room);
    char *found = strstr(text, full);
    if (found != NULL) memmove(found + strlen(d->name), found + strlen(full), strlen(found + strlen(full)) + 1);
}

/* "CODE text" of the catalog. */
static enum status refusal(struct table_change *t, struct bytes error)
{
    static const struct {
        const char *code;
        enum status status;
    } codes[] = {{"EXISTS ", ST_EXISTS}, {"NOTFOUND ", ST_NOT_FOUND}, {"STALE ", ST_STALE},
                 {"DENIED ", ST_DENIED}, {"INVALID ", ST_INVALID},    {"UNAVAILABLE not executed: ", ST_UNAVAILABLE}};
    enum status st = ST_INVALID;
    size_t skip = 0;
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++) {
        size_t n = strlen(codes[i].code);
        if (error.n < n || memcmp(error.p, codes[i].code, n) != 0) continue;
        st = codes[i].status;
        skip = n;
    }
    error_set(&t->err, st, "%.*s", (int)MIN(error.n - skip, sizeof t->err.text - 1), (const char *)error.p + skip);
    shorten_name(&t->definition, t->err.text);
    return st;
}

static void proposed(struct request *r)
{
    struct table_change *t = CONTAINER_OF(r, struct table_change, request);
    struct reader in = reader_of(r->result);
    struct result result = {0};
    t->status = r->status;
    if (r->status != ST_OK) error_set(&t->err, r->status, "%s", r->err.text);
    else if (!result_next(&in, &result)) t->status = error_set(&t->err, ST_CORRUPT, "the catalog answered nothing");
    else if (result.tag == 'e') t->status = refusal(t, result.bytes);
    bool known = looks(t) && (gate_epoch(t->gate) >= (uint64_t)result.number || MUTATION("table_by_old_map"));
    if (t->status != ST_OK || known) {
        caught_up(t);
    } else if (t->verb == TABLE_CREATE) {
        t->id = (uint32_t)result.number;
        ask_partition(t);
    } else {
        uint64_t epoch = MUTATION("drop_confirmed_unseen") ? 0 : (uint64_t)result.number;
        if (!looks(t)) t->users = (struct table_users){.epoch = epoch, .done = confirmed};
        wait_for_epoch(t, (uint64_t)result.number);
    }
}

static void end_refused(struct request *r) { end(CONTAINER_OF(r, struct table_change, request)); }

/* The change ends after a read, as `done` must not run inside the call. */
void table_change_refuse(struct gate *g, struct table_change *t)
{
    t->gate = g;
    t->request = (struct request){
        .kind = REQUEST_READ, .table = TABLE_CATALOG, .opcode = CATALOG_READ, .op_flags = OP_READ};
    submit(t, end_refused);
}

/* To clients, a project's table `default` is always there. Their drops have a guard; the purge of a project has none. */
static enum status check_keeps_default(const struct table_change *t, struct error *err)
{
    if (definition_project(&t->definition) == PROJECT_DEFAULT || strcmp(t->definition.name, "default") != 0)
        return ST_OK;
    if (t->verb == TABLE_CREATE && t->definition.database != 0)
        return error_set(err, ST_EXISTS, "table 'default' already exists");
    if (t->verb == TABLE_DROP && t->guard.count_users != NULL)
        return error_set(err, ST_DENIED, "the default table can't be dropped: FLUSHDB empties it");
    return ST_OK;
}

static enum status check_fits_project(const struct table_change *t, struct error *err)
{
    const struct table_definition *d = &t->definition;
    const char *what = NULL;
    if (definition_project(d) == PROJECT_DEFAULT || t->verb == TABLE_DROP || t->verb == TABLE_LOOK) return ST_OK;
    if (t->verb == TABLE_SALT) what = "salted keys";
    else if (d->by.kind == EVERYWHERE) what = "multi-master tables";
    else if (keys_have_parts(d->by)) what = "round-robin or salted tables";
    else if (definition_replication(d) == REPLICATION_PRIMARY) what = "tables with primary replication";
    if (what == NULL) return ST_OK;
    return error_set(err, ST_UNSUPPORTED,
                     "a project can't have %s, because it must be able to copy all its data at one moment", what);
}

bool definition_is_implied(const struct table_definition *d)
{
    return definition_is_internal(d) || (d->database == 0 && strcmp(d->name, "default") == 0);
}

/* Where a table's replicas lie is each cluster's own choice. A table that its first reader creates stays empty. */
static enum status check_writable(const struct table_change *t, struct error *err)
{
    const uint32_t placement = 1u << TABLE_OPTION_REPLICAS | 1u << TABLE_OPTION_HOME | 1u << TABLE_OPTION_SURVIVE |
                               1u << TABLE_OPTION_READ_REPLICAS;
    bool only_places = t->verb == TABLE_ALTER && t->given != 0 && (t->given & ~placement) == 0;
    bool is_implied = t->verb == TABLE_CREATE && definition_is_implied(&t->definition);
    if (t->passes_read_only || t->verb == TABLE_LOOK || only_places || is_implied) return ST_OK;
    return cluster_role_check_writable(gate_role(t->gate), err);
}

/* True: the options need the default project, or a cluster that takes writes. The change then ends. */
static bool refuse_options(struct table_change *t)
{
    t->status = check_writable(t, &t->err);
    if (t->status == ST_OK) t->status = check_fits_project(t, &t->err);
    if (t->status == ST_OK) t->status = check_keeps_default(t, &t->err);
    if (t->status == ST_OK) return false;
    table_change_refuse(t->gate, t);
    return true;
}

void table_change_submit(struct gate *g, struct table_change *t)
{
    struct table_full_name full_name;
    struct table_definition named = t->definition;
    if (t->former_name != NULL) snprintf(named.name, sizeof named.name, "%s", t->former_name);
    struct bytes name = bytes_str(definition_full_name(&named, &full_name));
    ASSERT(t->guard.count_users == NULL || t->verb == TABLE_DROP || t->verb == TABLE_ALTER);
    t->gate = g;
    t->partition = 0;
    if (refuse_options(t)) return;
    t->request = (struct request){.kind = REQUEST_WRITE, .table = TABLE_CATALOG};
    switch (looks(t) ? TABLE_LOOK : t->verb) {
    case TABLE_CREATE:
        t->request.opcode = t->home_ranges.n != 0 ? CATALOG_HOMED_CREATE : CATALOG_TABLE_CREATE;
        if (t->home_ranges.n != 0) buf_put_lp(&t->request.body, t->home_ranges);
        catalog_op_table_create(&t->request.body, &t->definition, t->borders.at, t->borders.count);
        break;
    case TABLE_ALTER:
        t->request.opcode = CATALOG_TABLE_ALTER;
        catalog_op_table_alter(&t->request.body, name, t->if_epoch, t->given, &t->definition);
        break;
    case TABLE_REPARTITION:
        t->request.opcode = CATALOG_REPARTITION;
        catalog_op_repartition(&t->request.body, name, t->if_epoch, t->given == 1u << TABLE_OPTION_PARTITIONS,
                               &t->definition, t->borders.at, t->borders.count);
        break;
    case TABLE_ASSIGN:
    case TABLE_UNASSIGN:
        t->request.opcode = CATALOG_ASSIGN;
        catalog_op_assign(&t->request.body, name, t->if_epoch, t->verb == TABLE_ASSIGN, t->on, t->tenant_count,
                          buf_view(&t->tenants));
        break;
    case TABLE_SALT:
        t->request.opcode = CATALOG_SALT;
        catalog_op_salt(&t->request.body, name, t->if_epoch, salt_key(&t->salt), t->parts);
        break;
    case TABLE_UNSALT:
        t->request.opcode = CATALOG_UNSALT;
        catalog_op_unsalt(&t->request.body, name, t->if_epoch, salt_key(&t->salt));
        break;
    case TABLE_CANCEL:
        t->request.opcode = CATALOG_REPARTITION_CANCEL;
        catalog_op_table_drop(&t->request.body, name, t->if_epoch);
        break;
    case TABLE_DROP:
        t->request.opcode = CATALOG_TABLE_DROP;
        catalog_op_table_drop(&t->request.body, name, t->if_epoch);
        break;
    default:
        t->request.kind = REQUEST_READ;
        t->request.opcode = CATALOG_READ;
        t->request.op_flags = OP_READ;
        break;
    }
    submit(t, proposed);
}

void table_change_set_user(struct table_change *t, const char *user)
{
    snprintf(t->user, sizeof t->user, "%s", user != NULL ? user : "");
}

void table_change_audit(const struct table_change *t)
{
    const char *action = t->verb == TABLE_CREATE ? "create" : t->verb == TABLE_DROP ? "drop" : "alter";
    if (t->verb != TABLE_LOOK)
        audit_object((struct audit_user){t->user[0] != 0 ? t->user : NULL, definition_project(&t->definition)},
                     t->status, action, "key-value table", t->definition.name);
}
