/* regex_automaton.h - matches a regular expression in time that is linear in the text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   takes over from PCRE2 where that would backtrack too much. It finds where matches begin and end;
 *            regex_groups.c finds the groups from that.
 * Ownership: a machine and its automata lie in one arena, which their sources must outlive.
 * Errors:    a cancel or a lack of memory fills the context's error, and automaton_has_failed is true until the next
 *            automaton_begin. Nothing matches meanwhile. */
#ifndef CAIRN_SCALAR_FUNC_REGEX_REGEX_AUTOMATON_H
#define CAIRN_SCALAR_FUNC_REGEX_REGEX_AUTOMATON_H

#include "scalar/value/context.h"

struct regex_machine; /* what the automata of one pattern share */
struct automaton;

struct regex_machine *automaton_machine_new(struct arena *arena, uint32_t pcre2_options);
/* Before each search, and before automata are made for it. */
void automaton_begin(struct regex_machine *machine, struct sql_context *context, struct bytes text);
bool automaton_has_failed(const struct regex_machine *machine);

enum automaton_direction { READS_FORWARD, READS_BACKWARD };

/* The source is in PCRE2's syntax. NULL after a failure, and if the source is too large, has a back reference, or has
 * syntax that only PCRE2 knows. */
struct automaton *automaton_new(struct regex_machine *machine, struct bytes source, enum automaton_direction direction);

enum automaton_goal { FIND_ANY, FIND_LONGEST, FIND_SHORTEST };

/* Of the matches that begin at `from` or later, finds one of those that begin first; with FIND_ANY, any. */
bool automaton_find(struct automaton *automaton, size_t from, enum automaton_goal goal, size_t *out_start,
                    size_t *out_end);
/* Reads from `from` toward `limit`, and sets a bit for the length of each match. `out_lengths` starts empty. */
void automaton_lengths(struct automaton *automaton, size_t from, size_t limit, struct buf *out_lengths);

static inline bool has_bit(const struct buf *bits, size_t i)
{
    return i / 8 < bits->n && (bits->p[i / 8] >> i % 8 & 1) != 0;
}

static inline void set_bit(struct buf *bits, size_t i)
{
    size_t more = i / 8 >= bits->n ? i / 8 + 1 - bits->n : 0;
    if (more != 0) memset(buf_extend(bits, more), 0, more);
    bits->p[i / 8] |= (uint8_t)(1u << i % 8);
}

#endif
