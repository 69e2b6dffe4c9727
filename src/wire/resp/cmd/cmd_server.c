/* cmd_server.c - INFO and CONFIG.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/release.h"
#include "data/projects.h"
#include "table/notify.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_keyspace.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/resp_role.h"
#include "wire/resp/resp_stats.h"

/* ---- INFO ---- */

#define INFO_SECTIONS_MAX 64u /* several times as many as there are */
#define KEYSPACE_HEAD     "# Keyspace\r\n"

/* Of the door: the sections that only it knows. The rest is the gate's. */
static void info_server(const struct resp_door *d, struct buf *out)
{
    uint64_t up = (env_now_ns(d->env) - d->of_default->started_ns) / NS_PER_S;
    buf_printf(out,
               "# Server\r\nredis_version:%s\r\nredis_mode:%s\r\ncairn_version:%s\r\narch_bits:64\r\ntcp_port:%u\r\n"
               "uptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
               RESP_VERSION, d->config.redirects ? "cluster" : "standalone", CAIRN_VERSION, d->config.port,
               (unsigned long long)up, (unsigned long long)(up / 86400));
}

static void info_clients(const struct resp_door *d, struct buf *out)
{
    buf_printf(out, "# Clients\r\nmaxclients:%zu\r\n", d->config.clients_max);
}

static void info_persistence(const struct resp_door *d, struct buf *out)
{
    buf_put_bytes(out,
                  BYTES_LIT("# Persistence\r\nloading:0\r\naof_enabled:1\r\n")); /* every write is logged and synced */
}

static void info_stats(const struct resp_door *d, struct buf *out)
{
    buf_printf(out, "# Stats\r\nrejected_connections:%llu\r\ncommands_under_way:%zu\r\n",
               (unsigned long long)d->stats.rejected, d->cmds_out);
}

static void info_cluster(const struct resp_door *d, struct buf *out)
{
    buf_printf(out, "# Cluster\r\ncluster_enabled:%d\r\n", d->config.redirects);
}

static const struct {
    const char *name;
    void (*put)(const struct resp_door *d, struct buf *out);
} sections[] = {
    {"server", info_server}, {"clients", info_clients}, {"persistence", info_persistence},
    {"stats", info_stats},   {"cluster", info_cluster},
};

static void info_project_replication(const struct resp_door *d, struct buf *out)
{
    buf_printf(out, "# Replication\r\n%sconnected_slaves:0\r\n", resp_role_info(d->gate));
}

/* The node's figures would tell of other projects. The counts of this one are added to these sections later. */
static void info_project_section(const struct resp_door *d, const char *name, struct buf *out)
{
    static const struct {
        const char *name, *text;
        void (*put)(const struct resp_door *d, struct buf *out);
    } all[] = {
        {"server", .put = info_server},   {"clients", "# Clients\r\n"},
        {"memory", "# Memory\r\n"},       {"persistence", .put = info_persistence},
        {"stats", "# Stats\r\n"},         {"replication", .put = info_project_replication},
        {"cluster", .put = info_cluster}, {"keyspace", KEYSPACE_HEAD},
    };
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) {
        if (name[0] != 0 && strcmp(name, all[i].name) != 0) continue;
        if (out->n != 0) buf_put_bytes(out, BYTES_LIT("\r\n"));
        if (all[i].put != NULL) all[i].put(d, out);
        else buf_put_bytes(out, bytes_str(all[i].text));
    }
}

/* The node knows more than one of its doors: where it has a section of the same name, that one is told. */
static void info_section(const struct resp_door *d, const char *name, struct buf *out)
{
    struct buf node = {0}, own = {0};
    if (d->project != PROJECT_DEFAULT) {
        info_project_section(d, name, out);
        return;
    }
    gate_info(d->gate, name, &node);
    for (size_t i = 0; i < ARRAY_COUNT(sections); i++) {
        if (name[0] != 0 && strcmp(name, sections[i].name) != 0) continue;
        buf_clear(&own);
        sections[i].put(d, &own);
        const uint8_t *head_end = memchr(own.p, '\n', own.n);
        if (node.n != 0 && memmem(node.p, node.n, own.p, (size_t)(head_end - own.p)) != NULL) continue;
        if (out->n != 0) buf_put_bytes(out, BYTES_LIT("\r\n"));
        buf_put_bytes(out, buf_view(&own));
    }
    if (node.n != 0 && out->n != 0) buf_put_bytes(out, BYTES_LIT("\r\n"));
    buf_put_bytes(out, buf_view(&node));
    buf_deinit(&node);
    buf_deinit(&own);
}

static const char *eviction_name(const struct catalog_table *t, char *text, size_t max)
{
    if (t == NULL || t->is.extra[TABLE_EXTRA_EVICTION] == EVICTION_NONE) return "noeviction";
    definition_show(&t->is, TABLE_OPTION_EVICTION, text, max);
    return text;
}

/* Adds lines at the end of the section with that head, if the text has it. */
static void extend_section(struct buf *text, const char *head, struct bytes lines)
{
    const uint8_t *begin = text->n != 0 ? memmem(text->p, text->n, head, strlen(head)) : NULL;
    if (begin == NULL || lines.n == 0) return;
    const uint8_t *gap = memmem(begin, text->n - (size_t)(begin - text->p), "\r\n\r\n", 4);
    size_t at = gap != NULL ? (size_t)(gap - text->p) + 2 : text->n, behind = text->n - at;
    buf_extend(text, lines.n);
    memmove(text->p + at + lines.n, text->p + at, behind);
    memcpy(text->p + at, lines.p, lines.n);
}

static bool names_section(struct bytes names, const char *name)
{
    for (struct reader r = reader_of(names); reader_left(&r) != 0;)
        if (bytes_equal_nocase(reader_lp(&r), name)) return true;
    return false;
}

/* names: the sections that were asked for, lp each. */
static struct buf info_text(const struct resp_conn *c, struct bytes names, struct bytes stats)
{
    struct buf text = {0}, lines = {0};
    bool all = names_section(names, "all") || names_section(names, "everything");
    bool usual = all || names.n == 0 || names_section(names, "default");
    if (usual) info_section(c->door, "", &text);
    for (struct reader r = reader_of(names); !usual && reader_left(&r) != 0;) {
        struct bytes given = reader_lp(&r);
        char name[32];
        if (given.n == 0 || given.n >= sizeof name) continue;
        for (size_t k = 0; k < given.n; k++) name[k] = (char)tolower(given.p[k]);
        name[given.n] = 0;
        if (!names_section(bytes_of(r.p, reader_left(&r)), name)) info_section(c->door, name, &text);
    }
    resp_stats_info(stats, "clients", &lines);
    extend_section(&text, "# Clients\r\n", buf_view(&lines));
    buf_clear(&lines);
    resp_stats_info(stats, "stats", &lines);
    extend_section(&text, "# Stats\r\n", buf_view(&lines));
    const struct catalog_table *t = gate_table(c->door->gate, c->table);
    char policy[32];
    buf_clear(&lines);
    buf_printf(&lines, "maxmemory:%llu\r\nmaxmemory_policy:%s\r\n", t != NULL ? (unsigned long long)t->is.bytes_max : 0,
               eviction_name(t, policy, sizeof policy));
    extend_section(&text, "# Memory\r\n", buf_view(&lines));
    if (all || names_section(names, "commandstats")) {
        buf_printf(&text, "%s# Commandstats\r\n", text.n != 0 ? "\r\n" : "");
        resp_stats_info(stats, "commandstats", &text);
    }
    if (usual || names_section(names, "errorstats")) {
        buf_printf(&text, "%s# Errorstats\r\n", text.n != 0 ? "\r\n" : "");
        resp_stats_info(stats, "errorstats", &text);
    }
    buf_deinit(&lines);
    return text;
}

static const uint8_t *find_keyspace(struct bytes text)
{
    return text.n != 0 ? memmem(text.p, text.n, KEYSPACE_HEAD, strlen(KEYSPACE_HEAD)) : NULL;
}

/* Takes the first line off `rest` if it is that database's. */
static struct bytes take_database_line(struct reader *rest, unsigned database)
{
    char front[16];
    size_t n = (size_t)snprintf(front, sizeof front, "db%u:", database), left = reader_left(rest);
    const uint8_t *end = left > n && memcmp(rest->p, front, n) == 0 ? memchr(rest->p, '\n', left) : NULL;
    return reader_bytes(rest, end != NULL ? (size_t)(end + 1 - rest->p) : 0);
}

/* The text has this node's own figures, which give way to the counts. */
static void reply_counted(const struct keyspace *counts, struct bytes text, struct buf *out, int proto)
{
    struct buf counted = {0};
    struct reader rest = reader_of(text);
    buf_put_bytes(&counted, reader_bytes(&rest, (size_t)(find_keyspace(text) - text.p) + strlen(KEYSPACE_HEAD)));
    for (unsigned i = 0; i < TABLE_DATABASES; i++) {
        struct bytes own = take_database_line(&rest, i);
        if (!counts->databases[i].asked) buf_put_bytes(&counted, own);
        else if (counts->databases[i].keys != 0)
            buf_printf(&counted, "db%u:keys=%llu,expires=%llu,avg_ttl=0\r\n", i,
                       (unsigned long long)counts->databases[i].keys, (unsigned long long)counts->databases[i].expires);
    }
    buf_put_bytes(&counted, reader_bytes(&rest, reader_left(&rest)));
    resp_put_verbatim(out, proto, buf_view(&counted));
    buf_deinit(&counted);
}

struct info {
    struct resp_cmd *cmd;
    struct buf names;
};

static void on_stats(void *ctx, struct bytes stats)
{
    struct info *info = ctx;
    struct resp_cmd *cmd = info->cmd;
    const struct resp_door *d = cmd->door;
    struct buf text = cmd->conn != NULL ? info_text(cmd->conn, buf_view(&info->names), stats) : (struct buf){0};
    buf_deinit(&info->names);
    mem_free(info);
    if (find_keyspace(buf_view(&text)) != NULL && d->of_default->config.count_keys != NULL &&
        gate_catalog(d->gate) != NULL) {
        resp_keyspace_count(cmd, buf_view(&text), reply_counted);
    } else {
        resp_put_verbatim(&cmd->reply, cmd->proto, buf_view(&text));
        resp_cmd_done(cmd);
    }
    buf_deinit(&text);
}

void cmd_info(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_cmd *cmd = resp_conn_barrier(c, c->last_command, false);
    if (cmd == NULL) return;
    struct info *info = mem_alloc(sizeof *info);
    *info = (struct info){.cmd = cmd};
    for (size_t i = 1; i < MIN(argc, INFO_SECTIONS_MAX); i++) buf_put_lp(&info->names, argv[i]);
    resp_peers_ask(c->door, PEERS_STATS, buf_view(&info->names), on_stats, info);
}

/* ---- CONFIG ---- */

static uint8_t lower(uint8_t ch) { return ch >= 'A' && ch <= 'Z' ? (uint8_t)(ch + 32) : ch; }

/* Matches the class after '[' at *at; moves *at to its last byte. */
static bool glob_class(struct bytes pattern, size_t *at, uint8_t ch)
{
    size_t i = *at + 1;
    bool negate = i < pattern.n && pattern.p[i] == '^', found = false;
    if (negate) i++;
    for (; i < pattern.n && pattern.p[i] != ']'; i++) {
        if (pattern.p[i] == '\\' && i + 1 < pattern.n) i++;
        uint8_t lo = lower(pattern.p[i]), hi = lo;
        if (i + 2 < pattern.n && pattern.p[i + 1] == '-') {
            hi = lower(pattern.p[i + 2]);
            i += 2;
        }
        found = found || (ch >= MIN(lo, hi) && ch <= MAX(lo, hi));
    }
    *at = MIN(i, pattern.n - 1);
    return found != negate;
}

bool resp_glob(struct bytes pattern, struct bytes text)
{
    size_t p = 0, t = 0, star = SIZE_MAX, star_text = 0;
    while (t < text.n || p < pattern.n) {
        if (p < pattern.n && pattern.p[p] == '*') { /* only the last star is ever tried again: linear in practice */
            star = p++;
            star_text = t;
            continue;
        }
        if (p < pattern.n && t < text.n) {
            size_t at = p;
            bool match;
            if (pattern.p[p] == '?') match = true;
            else if (pattern.p[p] == '[') match = glob_class(pattern, &at, lower(text.p[t]));
            else {
                if (pattern.p[p] == '\\' && p + 1 < pattern.n) at++;
                match = lower(pattern.p[at]) == lower(text.p[t]);
            }
            if (match) {
                p = at + 1;
                t++;
                continue;
            }
        }
        if (star == SIZE_MAX || star_text >= text.n) return false;
        p = star + 1;
        t = ++star_text;
    }
    return true;
}

/* What Redis clients ask for, and what is true here whatever the settings are. */
static const struct {
    const char *name, *value;
} fixed[] = {{"appendonly", "yes"},
             {"appendfsync", "always"},
             {"save", ""},
             {"databases", "16"},
             {"timeout", "0"},
             {"lua-time-limit", "5000"},
             {"busy-reply-threshold", "5000"},
             {"replicaof", ""},
             {"slaveof", ""},
             {"daemonize", "no"}};

/* Redis's names for what is a table's option or belongs to the front end. */
enum own_setting {
    MAXMEMORY,
    MAXMEMORY_POLICY,
    NOTIFY_EVENTS,
    SLOWLOG_THRESHOLD,
    SLOWLOG_LENGTH,
    TRACKED_KEYS,
    OWN_SETTINGS
};
static const char *const own_names[OWN_SETTINGS] = {
    "maxmemory",       "maxmemory-policy",       "notify-keyspace-events", "slowlog-log-slower-than",
    "slowlog-max-len", "tracking-table-max-keys"};

static enum own_setting own_setting_named(struct bytes name)
{
    enum own_setting which = 0;
    while (which < OWN_SETTINGS && !bytes_equal_nocase(name, own_names[which])) which++;
    return which;
}

/* Notifications are set for all databases; a size and a policy for the connection's. */
static const struct catalog_table *table_of_setting(const struct resp_conn *c, enum own_setting which)
{
    return gate_table(c->door->gate, which == NOTIFY_EVENTS ? c->door->config.table : c->table);
}

static void own_setting_show(const struct resp_conn *c, enum own_setting which, char *out, size_t max)
{
    const struct catalog_table *t = table_of_setting(c, which);
    struct slowlog_settings slowlog = resp_stats_slowlog_settings(c->door);
    char policy[32];
    if (which == MAXMEMORY) snprintf(out, max, "%llu", t != NULL ? (unsigned long long)t->is.bytes_max : 0);
    else if (which == MAXMEMORY_POLICY) snprintf(out, max, "%s", eviction_name(t, policy, sizeof policy));
    else if (which == TRACKED_KEYS) snprintf(out, max, "%llu", (unsigned long long)c->door->tracked_keys_max);
    else if (which == NOTIFY_EVENTS) notify_show(t != NULL ? t->is.extra[TABLE_EXTRA_NOTIFY] : 0, out);
    else snprintf(out, max, "%lld", (long long)(which == SLOWLOG_LENGTH ? slowlog.length_max : slowlog.slower_than_us));
}

static bool is_fixed(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(fixed); i++)
        if (bytes_equal_nocase(name, fixed[i].name)) return true;
    return false;
}

/* Of the node's settings, a project sees only the limits that its clients meet. */
static bool is_shown(const struct resp_door *d, const char *name)
{
    return d->project == PROJECT_DEFAULT || strcmp(name, "maxclients") == 0 || strcmp(name, "proto-max-bulk-len") == 0;
}

void cmd_config_get(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf pairs = {0};
    uint64_t count = 0;
    char value[1024];
    const char *name;
    for (size_t at = 0;; at++) {
        size_t own = at < ARRAY_COUNT(fixed) ? 0 : at - ARRAY_COUNT(fixed);
        if (at < ARRAY_COUNT(fixed)) {
            name = fixed[at].name;
            snprintf(value, sizeof value, "%s", fixed[at].value);
        } else if (own < OWN_SETTINGS) {
            name = own_names[own];
            own_setting_show(c, (enum own_setting)own, value, sizeof value);
        } else if (!gate_config_get(c->door->gate, own - OWN_SETTINGS, &name, value, sizeof value)) {
            break;
        } else if (!is_shown(c->door, name)) {
            continue;
        }
        for (size_t i = 2; i < argc; i++) {
            if (!resp_glob(argv[i], bytes_str(name))) continue;
            resp_put_bulk_str(&pairs, name);
            resp_put_bulk_str(&pairs, value);
            count++;
            break;
        }
    }
    resp_put_map(resp_conn_out(c), c->proto, count);
    buf_put_bytes(resp_conn_out(c), buf_view(&pairs));
    buf_deinit(&pairs);
}

static void text_of(struct bytes in, char *out, size_t max)
{
    size_t n = MIN(in.n, max - 1);
    if (n != 0) memcpy(out, in.p, n);
    out[n] = 0;
}

/* The options of one table that a CONFIG SET changes, as the arguments of TABLE ALTER. */
struct alteration {
    const struct catalog_table *table;
    struct bytes argv[3 + 2 * OWN_SETTINGS];
    size_t argc;
    char size[24];
};

/* A number with one of Redis's units: k is 1000 and kb 1024, and so on. */
static bool parse_memory(struct bytes text, uint64_t *out)
{
    static const char *const units[] = {"", "b", "k", "kb", "m", "mb", "g", "gb"};
    size_t digits = 0, unit = 0;
    while (digits < text.n && isdigit(text.p[digits])) digits++;
    while (unit < ARRAY_COUNT(units) && !bytes_equal_nocase(bytes_of(text.p + digits, text.n - digits), units[unit]))
        unit++;
    bool valid = unit < ARRAY_COUNT(units) && bytes_to_u64(bytes_of(text.p, digits), out);
    for (size_t i = 0; valid && i < unit / 2; i++)
        valid = !__builtin_mul_overflow(*out, unit % 2 != 0 ? 1024u : 1000u, out);
    return valid;
}

static enum status set_tracked_keys_max(struct resp_door *d, struct bytes value, struct error *err)
{
    uint8_t body[sizeof d->tracked_keys_max];
    uint64_t count;
    if (!bytes_to_u64(value, &count)) return error_set(err, ST_INVALID, "argument couldn't be parsed into an integer");
    d->tracked_keys_max = count;
    put_u64(body, count);
    resp_peers_ask(d, PEERS_TRACKED_KEYS_MAX, bytes_of(body, sizeof body), NULL, NULL);
    return ST_OK;
}

static enum status own_setting_change(struct resp_conn *c, enum own_setting which, struct bytes value,
                                      struct alteration *a, struct error *err)
{
    static const char *const options[] = {
        [MAXMEMORY] = "bytes-max", [MAXMEMORY_POLICY] = "eviction", [NOTIFY_EVENTS] = "notify"};
    struct slowlog_settings slowlog = resp_stats_slowlog_settings(c->door);
    uint64_t bytes = 1;
    if (which == TRACKED_KEYS) return set_tracked_keys_max(c->door, value, err);
    if (which == SLOWLOG_THRESHOLD || which == SLOWLOG_LENGTH) {
        if (!bytes_to_i64(value, which == SLOWLOG_LENGTH ? &slowlog.length_max : &slowlog.slower_than_us))
            return error_set(err, ST_INVALID, "argument couldn't be parsed into an integer");
        if (slowlog.length_max < 0 || slowlog.length_max > SLOWLOG_LENGTH_MAX)
            return error_set(err, ST_INVALID, "argument must be between 0 and %d inclusive", SLOWLOG_LENGTH_MAX);
        resp_stats_set_slowlog(c->door, slowlog);
        return ST_OK;
    }
    const struct catalog_table *t = table_of_setting(c, which);
    if (t == NULL || (a->table != NULL && a->table != t))
        return error_set(err, ST_INVALID, "set it in a command of its own");
    if (which == MAXMEMORY && !parse_memory(value, &bytes))
        return error_set(err, ST_INVALID, "argument must be a memory value");
    if (which == MAXMEMORY) value = bytes_of(a->size, u64_to_text(bytes, a->size));
    bool none = bytes == 0 || value.n == 0 || bytes_equal_nocase(value, "noeviction");
    a->table = t;
    a->argv[2] = bytes_str(t->is.name);
    a->argv[a->argc++] = bytes_str(options[which]);
    a->argv[a->argc++] = none ? BYTES_LIT("none") : value;
    return ST_OK;
}

void cmd_config_set(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    char name[128], value[1024], known_value[1024];
    const char *known;
    if (argc % 2 != 0) {
        resp_put_errorf(out, "ERR syntax error");
        return;
    }
    for (size_t i = 2; i < argc; i += 2) { /* all names are checked before any is set */
        bool found = own_setting_named(argv[i]) != OWN_SETTINGS;
        for (size_t at = 0; !found && gate_config_get(c->door->gate, at, &known, known_value, sizeof known_value); at++)
            found = bytes_equal_nocase(argv[i], known);
        text_of(argv[i], name, sizeof name);
        for (char *s = name; found && *s != 0; s++) *s = (char)lower((uint8_t)*s);
        if (is_fixed(argv[i])) {
            resp_put_errorf(
                out, "ERR CONFIG SET failed (possibly related to argument '%s') - can't set immutable config", name);
            return;
        }
        if (!found) {
            resp_put_errorf(out, "ERR Unknown option or number of arguments for CONFIG SET - '%s'", name);
            return;
        }
        struct error err;
        if (own_setting_named(argv[i]) == OWN_SETTINGS &&
            data_refuse_in_project(c->door->config.data, name, &err) != ST_OK) {
            resp_put_errorf(out, "ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, err.text);
            return;
        }
        for (size_t k = 2; k < i; k += 2) {
            if (!bytes_equal_nocase(argv[k], name)) continue;
            resp_put_errorf(out, "ERR CONFIG SET failed (possibly related to argument '%s') - duplicate parameter",
                            name);
            return;
        }
    }
    struct alteration alteration = {.argc = 3};
    for (size_t i = 2; i < argc; i += 2) {
        struct error err = {0};
        text_of(argv[i], name, sizeof name);
        for (char *s = name; *s != 0; s++) *s = (char)lower((uint8_t)*s);
        enum status st = ST_INVALID;
        if (own_setting_named(argv[i]) != OWN_SETTINGS) {
            st = own_setting_change(c, own_setting_named(argv[i]), argv[i + 1], &alteration, &err);
        } else if (argv[i + 1].n < sizeof value && memchr(argv[i + 1].p, 0, argv[i + 1].n) == NULL) {
            text_of(argv[i + 1], value, sizeof value);
            st = gate_config_set(c->door->gate, name, value, &err);
        } else {
            error_set(&err, ST_INVALID, "the value is too long or not text");
        }
        if (st == ST_OK) continue;
        resp_put_errorf(out, "ERR CONFIG SET failed (possibly related to argument '%s') - %s", name,
                        err.text[0] != 0 ? err.text : status_name(st));
        return;
    }
    if (alteration.table != NULL) cmd_table_alter(c, alteration.argv, alteration.argc);
    else resp_put_ok(out);
}

void cmd_config_resetstat(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_peers_command(c, PEERS_STATS_RESET, BYTES_LIT(""), peers_reply_ok);
}

void cmd_config_rewrite(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_errorf(resp_conn_out(c), "ERR The server is running without a config file");
}
