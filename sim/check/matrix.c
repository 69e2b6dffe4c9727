/* matrix.c - see matrix.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/check/matrix.h"

#include <inttypes.h>

/* Drawn by chance, some cells would get no run at all. A run is judged for linearizability at one level, so it takes many to fill that column;
 * the two levels that promise it get twice as many. Half of the asynchronous runs lose writes, and count elsewhere. */
struct sim_cell sim_matrix_cell(uint64_t seed)
{
    static const uint8_t modes[] = {MODE_RAFT,      MODE_SYNC,  MODE_ASYNC, MODE_MULTI,
                                    MODE_SEMI_SYNC, MODE_ASYNC, MODE_PAXOS};
    enum { COLUMNS = ARRAY_COUNT(modes) + 1, ROWS = SIM_LEVELS + 2 };
    uint64_t column = seed % COLUMNS, row = (seed / COLUMNS + column) % ROWS;
    if (column == ARRAY_COUNT(modes)) return (struct sim_cell){.profile = PROFILE_MULTI}; /* accounts for conflicts */
    return (struct sim_cell){PROFILE_LEVELS, (enum sim_mode)modes[column], (unsigned)(row % SIM_LEVELS)};
}

static void put_name(FILE *out, const char *name) { fprintf(out, "\n| %-19s |", name); }
static void put_text(FILE *out, const char *text) { fprintf(out, " %-17s |", text); }

static void put_cell(FILE *out, bool promised, uint64_t failed, uint64_t checked)
{
    char cell[56];
    snprintf(cell, sizeof cell, "%s %" PRIu64 "/%" PRIu64, promised ? "**kept**" : "no:", failed, checked);
    put_text(out, checked != 0 ? cell : "-");
}

static void put_head(FILE *out, const char *title, const char *const *columns, size_t count)
{
    put_name(out, title);
    for (size_t i = 0; i < count; i++) put_text(out, columns[i]);
    put_name(out, "---");
    for (size_t i = 0; i < count; i++) put_text(out, "---");
}

static void print_mode(enum sim_mode mode, const struct sim_levels_counters *c, FILE *out)
{
    const char *columns[1 + SIM_CHECKS] = {"linearizable"};
    for (unsigned k = 0; k < SIM_CHECKS; k++) columns[1 + k] = sim_check_name((enum sim_check)k);
    put_head(out, sim_mode_name(mode), columns, ARRAY_COUNT(columns));
    bool multi = mode == MODE_MULTI;
    for (unsigned l = 0; l < SIM_LEVELS_ALL; l++) {
        if (!sim_level_given(mode, l)) continue;
        struct sim_levels_runs runs = multi ? (struct sim_levels_runs){0} : c->runs[l];
        put_name(out, sim_level_name(l));
        put_cell(out, sim_level_linearizable(mode, l), runs.not_linearizable, runs.judged);
        for (unsigned k = 0; k < SIM_CHECKS; k++) {
            if (k == CHECK_DURABLE && mode < MODE_MULTI && c->checked[l][k] == 0) put_text(out, "= mode");
            else put_cell(out, sim_level_promises(mode, l, (enum sim_check)k), c->failed[l][k], c->checked[l][k]);
        }
    }
    fprintf(out,
            "\n\nsessions %" PRIu64 ", rows of writes %" PRIu64 ", written %" PRIu64 ", weakly %" PRIu64
            ", read %" PRIu64 "\n",
            c->sessions, c->rows, c->writes, c->weak, c->reads);
}

void sim_matrix_print_levels(const struct sim_levels_counters levels[SIM_MODES], FILE *out)
{
    for (unsigned i = 0; i < SIM_MODES; i++)
        if (levels[i].reads != 0) print_mode((enum sim_mode)i, &levels[i], out);
}

static void print_durability(const struct raft_answers *a, FILE *out)
{
    static const char *const columns[] = {"as the mode says", "all in sync"};
    static const enum raft_acks acks[] = {[MODE_RAFT] = RAFT_ACKS_MAJORITY,
                                          [MODE_SYNC] = RAFT_ACKS_IN_SYNC,
                                          [MODE_SEMI_SYNC] = RAFT_ACKS_COPIES,
                                          [MODE_ASYNC] = RAFT_ACKS_LEADER};
    put_head(out, "durable copies", columns, ARRAY_COUNT(columns));
    for (unsigned mode = 0; mode < ARRAY_COUNT(acks); mode++) {
        put_name(out, sim_mode_name((enum sim_mode)mode));
        put_cell(out, true, a->too_few[acks[mode]], a->checked[acks[mode]]);
        put_cell(out, mode == MODE_SYNC, a->not_all_in_sync[acks[mode]], a->checked[acks[mode]]);
    }
    fprintf(out, "\n");
}

static void print_accounting(const struct sim_multis_counters *c, FILE *out)
{
    static const char *const columns[] = {"with the record", "without it"};
    put_head(out, "conflict accounting", columns, ARRAY_COUNT(columns));
    for (unsigned i = 0; i < SIM_QUORUMS; i++) {
        char name[32];
        snprintf(name, sizeof name, "multi, %s", sim_level_name(SIM_LEVELS + i));
        put_name(out, name);
        put_cell(out, true, c->values[i].lost, c->values[i].checked);
        put_cell(out, false, c->values[i].lost_without_record, c->values[i].checked);
    }
    put_name(out, "other modes");
    put_text(out, "= agreement");
    put_text(out, "= agreement");
    fprintf(out, "\n");
}

void sim_matrix_print(const struct sim_matrix *m, FILE *out)
{
    sim_matrix_print_levels(m->levels, out);
    print_durability(m->answers, out);
    print_accounting(m->multis, out);
}

/* Runs that lost writes do not count: they fail every checker, but only by chance. */
static bool is_silent(const struct sim_matrix *m, enum sim_check k)
{
    bool weaker = false;
    for (unsigned mode = 0; mode < SIM_MODES; mode++)
        for (unsigned l = 0; l < SIM_LEVELS_ALL && mode != MODE_ASYNC_LOST; l++) {
            if (m->levels[mode].failed[l][k] != 0) return false;
            weaker = weaker || !sim_level_promises((enum sim_mode)mode, l, k);
        }
    return weaker && k != CHECK_PREFIX; /* multi tables can't read two keys; its weaker setting is CHECK_ACROSS */
}

const char *sim_matrix_silent(const struct sim_matrix *m)
{
    uint64_t not_linearizable = 0, lost = 0;
    for (unsigned l = 0; l < SIM_LEVELS; l++) not_linearizable += m->levels[MODE_RAFT].runs[l].not_linearizable;
    if (not_linearizable == 0) return "linearizable";
    for (unsigned k = 0; k < SIM_CHECKS; k++)
        if (is_silent(m, (enum sim_check)k)) return sim_check_name((enum sim_check)k);
    if (m->answers->not_all_in_sync[RAFT_ACKS_MAJORITY] == 0) return "durable copies";
    for (unsigned i = 0; i < SIM_QUORUMS; i++) lost += m->multis->values[i].lost_without_record;
    return lost == 0 ? "conflict accounting" : NULL;
}
