/* cmd_tracking.c - CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/tracking/tracking_internal.h"

#define PREFIX_BYTES_MAX (1u << 20) /* of a connection */
#define PREFIX_OVERHEAD  64u
#define NO_SUCH_TARGET   "ERR The client ID you want redirect to does not exist"

/* A CLIENT TRACKING that has been parsed. With REDIRECT it goes round the shards to find its target. */
struct change {
    struct resp_round round;
    struct resp_cmd *cmd;
    struct tracking_mode mode;
    struct buf prefixes; /* lp each */
    size_t prefix_bytes;
    uint64_t role_id;
    const char *target_error; /* NULL once it has been found */
};

/* Returns the error, or NULL. */
static const char *parse_options(struct change *change, const struct bytes *argv, size_t argc)
{
    struct tracking_mode *mode = &change->mode;
    for (size_t i = 3; i < argc; i++) {
        int64_t id;
        if (bytes_equal_nocase(argv[i], "redirect") && i + 1 < argc) {
            if (mode->redirect != 0) return "ERR A client can only redirect to a single other client";
            if (!bytes_to_i64(argv[++i], &id)) return "ERR value is not an integer or out of range";
            if (id <= 0) return NO_SUCH_TARGET;
            mode->redirect = (uint64_t)id;
        } else if (bytes_equal_nocase(argv[i], "prefix") && i + 1 < argc) {
            change->prefix_bytes += PREFIX_OVERHEAD + argv[++i].n;
            if (change->prefix_bytes > PREFIX_BYTES_MAX) return "ERR a client's prefixes may take at most 1 MiB";
            buf_put_lp(&change->prefixes, argv[i]);
        } else {
            bool *flag = bytes_equal_nocase(argv[i], "bcast")    ? &mode->broadcasts
                         : bytes_equal_nocase(argv[i], "optin")  ? &mode->opts_in
                         : bytes_equal_nocase(argv[i], "optout") ? &mode->opts_out
                         : bytes_equal_nocase(argv[i], "noloop") ? &mode->hides_own_writes
                                                                 : NULL;
            if (flag == NULL) return "ERR syntax error";
            *flag = true;
        }
    }
    return bytes_equal_nocase(argv[2], "on") || bytes_equal_nocase(argv[2], "off") ? NULL : "ERR syntax error";
}

static const char *mode_error(const struct change *change, const struct tracker *t)
{
    const struct tracking_mode *mode = &change->mode;
    if (!mode->broadcasts && change->prefixes.n != 0) return "ERR PREFIX option requires BCAST mode to be enabled";
    if (t != NULL && t->mode.broadcasts != mode->broadcasts)
        return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then "
               "re-enabling it with a different mode.";
    if (mode->broadcasts && (mode->opts_in || mode->opts_out))
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    if (mode->opts_in && mode->opts_out) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
    if (t != NULL && ((mode->opts_in && t->mode.opts_out) || (mode->opts_out && t->mode.opts_in)))
        return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then "
               "re-enabling it with a different mode.";
    return NULL;
}

static const struct row_node *find_overlap(const struct row_tree *prefixes, struct bytes prefix)
{
    const struct row_node *below = row_tree_below(prefixes, prefix), *from = row_tree_from(prefixes, prefix);
    if (below != NULL && has_prefix(prefix, below->key)) return below;
    return from != NULL && has_prefix(from->key, prefix) ? from : NULL;
}

static void put_overlap(struct buf *out, struct bytes prefix, const char *which, struct bytes other)
{
    resp_put_errorf(out,
                    "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single client must not overlap.",
                    (int)MIN(prefix.n, 64), prefix.n != 0 ? (const char *)prefix.p : "", which, (int)MIN(other.n, 64),
                    other.n != 0 ? (const char *)other.p : "");
}

/* False: the error is written. */
static bool check_prefixes(const struct change *change, const struct tracker *t, struct buf *out)
{
    struct row_tree earlier = {0};
    bool overlaps = false;
    for (struct reader in = reader_of(buf_view(&change->prefixes)); reader_left(&in) != 0 && !overlaps;) {
        struct bytes prefix = reader_lp(&in);
        const struct row_node *existing = t != NULL ? find_overlap(&t->prefixes, prefix) : NULL;
        const struct row_node *provided = find_overlap(&earlier, prefix);
        if (existing != NULL) put_overlap(out, prefix, "an existing", existing->key);
        else if (provided != NULL) put_overlap(out, provided->key, "another provided", prefix);
        else row_tree_put(&earlier, prefix, BYTES_LIT(""));
        overlaps = existing != NULL || provided != NULL;
    }
    row_tree_deinit(&earlier);
    return !overlaps;
}

/* False: the error is written. A user may turn tracking on before it selects a table that it may read, as clients do. */
static bool may_turn_on(struct resp_conn *c, const struct change *change, struct buf *out)
{
    struct error err;
    const struct catalog_table *table = gate_table(c->door->gate, c->table);
    enum status st = ST_OK;
    if (table != NULL && is_dealt(table->is.by))
        st = error_set(&err, ST_UNSUPPORTED, "round-robin, salted and multi-master tables do not have CLIENT TRACKING");
    if (st != ST_OK) resp_put_status(out, true, st, err.text);
    return st == ST_OK && check_prefixes(change, c->tracker, out);
}

static void turn_on(struct resp_conn *c, const struct change *change, struct buf *out)
{
    struct tracker *t = c->tracker;
    if (t == NULL) {
        t = c->tracker = mem_zalloc(sizeof *t);
        t->conn = c;
        map_set(&tracking_of(c->door)->trackers, c->id, t);
    }
    t->mode = change->mode;
    t->redirect_is_broken = t->said_caching = false;
    t->prefix_bytes = change->prefix_bytes;
    for (struct reader in = reader_of(buf_view(&change->prefixes)); reader_left(&in) != 0;)
        row_tree_put(&t->prefixes, reader_lp(&in), BYTES_LIT(""));
    if (t->mode.broadcasts && change->prefixes.n == 0) {
        row_tree_deinit(&t->prefixes);
        row_tree_put(&t->prefixes, BYTES_LIT(""), BYTES_LIT(""));
    }
    tables_follow_all(t);
    if (c->steps != NULL) t->drops_all_at = last_position(c); /* the reads of this EXEC may have run already */
    resp_put_ok(out);
}

/* The names of keys go only to a connection of the user who may read them. */
static void find_target(struct resp_round *round, struct resp_door *d)
{
    struct change *change = CONTAINER_OF(round, struct change, round);
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        if (c->id != change->mode.redirect) continue;
        bool is_own = c->identity.principal.role_id == change->role_id;
        change->target_error = is_own ? NULL : "NOPERM REDIRECT needs a connection of the same user";
        if (is_own) map_set(&tracking_of(d)->targets, c->id, c);
    }
}

static void end_search(struct resp_round *round)
{
    struct change *change = CONTAINER_OF(round, struct change, round);
    struct resp_cmd *cmd = change->cmd;
    if (change->target_error != NULL) resp_put_errorf(&cmd->reply, "%s", change->target_error);
    else if (cmd->conn != NULL) turn_on(cmd->conn, change, &cmd->reply);
    buf_deinit(&change->prefixes);
    mem_free(change);
    resp_cmd_done(cmd);
}

static void search_target(struct resp_conn *c, struct change *parsed)
{
    parsed->cmd = resp_conn_barrier(c, c->last_command, false);
    if (parsed->cmd == NULL) return;
    struct change *change = mem_copy(parsed, sizeof *parsed);
    parsed->prefixes = (struct buf){0};
    change->round = (struct resp_round){find_target, end_search};
    change->role_id = c->identity.principal.role_id;
    change->target_error = NO_SUCH_TARGET;
    resp_door_go_round(c->door, &change->round);
}

void cmd_client_tracking(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct change change = {.prefix_bytes = c->tracker != NULL ? c->tracker->prefix_bytes : 0};
    struct buf *out = resp_conn_out(c);
    bool turns_on = bytes_equal_nocase(argv[2], "on");
    const char *error = parse_options(&change, argv, argc);
    if (error == NULL && turns_on) error = mode_error(&change, c->tracker);
    if (error != NULL) {
        resp_put_errorf(out, "%s", error);
    } else if (!turns_on) {
        tracking_stop(c);
        resp_put_ok(out);
    } else if (may_turn_on(c, &change, out)) {
        if (change.mode.redirect != 0) search_target(c, &change);
        else turn_on(c, &change, out);
    }
    buf_deinit(&change.prefixes);
}

void cmd_client_caching(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct tracker *t = c->tracker;
    struct buf *out = resp_conn_out(c);
    bool yes = bytes_equal_nocase(argv[2], "yes");
    if (t == NULL) {
        resp_put_errorf(out, "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN "
                             "or OPTOUT mode enabled");
    } else if (!yes && !bytes_equal_nocase(argv[2], "no")) {
        resp_put_errorf(out, "ERR syntax error");
    } else if (yes ? !t->mode.opts_in : !t->mode.opts_out) {
        resp_put_errorf(out, "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
                        yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT");
    } else {
        t->said_caching = c->out_elsewhere == NULL; /* inside EXEC it was meant for that */
        resp_put_ok(out);
    }
}

int64_t tracking_redirect(const struct resp_conn *c)
{
    return c->tracker != NULL ? (int64_t)c->tracker->mode.redirect : -1;
}

const char *tracking_flags(const struct resp_conn *c)
{
    const struct tracker *t = c->tracker;
    if (t == NULL) return "";
    if (t->redirect_is_broken) return t->mode.broadcasts ? "tRB" : "tR";
    return t->mode.broadcasts ? "tB" : "t";
}

void cmd_client_getredir(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_int(resp_conn_out(c), tracking_redirect(c));
}

void cmd_client_trackinginfo(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    static const struct tracker off;
    const struct tracker *t = c->tracker != NULL ? c->tracker : &off;
    struct buf *out = resp_conn_out(c);
    const char *flags[6] = {t != &off ? "on" : "off"};
    size_t count = 1;
    if (t->mode.broadcasts) flags[count++] = "bcast";
    if (t->mode.opts_in || t->mode.opts_out) flags[count++] = t->mode.opts_in ? "optin" : "optout";
    if (t->said_caching) flags[count++] = t->mode.opts_in ? "caching-yes" : "caching-no";
    if (t->mode.hides_own_writes) flags[count++] = "noloop";
    if (t->redirect_is_broken) flags[count++] = "broken_redirect";
    resp_put_map(out, c->proto, 3);
    resp_put_bulk_str(out, "flags");
    resp_put_set(out, c->proto, count);
    for (size_t i = 0; i < count; i++) resp_put_bulk_str(out, flags[i]);
    resp_put_bulk_str(out, "redirect");
    resp_put_int(out, tracking_redirect(c));
    resp_put_bulk_str(out, "prefixes");
    resp_put_array(out, t->prefixes.count);
    for (struct row_node *n = row_tree_first(&t->prefixes); n != NULL; n = row_tree_next(n)) resp_put_bulk(out, n->key);
}
