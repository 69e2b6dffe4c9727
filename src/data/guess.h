/* guess.h - lets data_run take a key for absent without reading it, where keys like it have been absent.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A queue's scripts build keys from job ids, and most of those keys do not exist. Reading each costs a round trip, while the script
 * holds the queue's locks. The commit validates a guess like any read, so a wrong one costs an attempt and nothing else. */
#ifndef CAIRN_DATA_GUESS_H
#define CAIRN_DATA_GUESS_H

#include "data/data.h"

/* Names the program, by any hash, that makes the transaction's next calls of data_run. Their reads add to what the shard knows of that
 * program's keys. Keys given to data_run_lock are never guessed. Does not block. */
void txn_name_program(struct data_session *s, uint64_t program, bool may_guess);
/* Whether a key that was taken for absent exists. Ask before reporting an error without a commit, as a wrong guess may have caused
 * it. False if the keys cannot be read. */
bool txn_guessed_wrong(struct data_session *s);

/* ---- for remote_view.c ---- */

struct key_habits;
bool habits_expect_absent(const struct key_habits *h, uint64_t program, struct bytes key); /* `h` may be NULL */
/* Allocates *h at the first call. Free it with mem_free. */
void habits_note(struct key_habits **h, uint64_t program, struct bytes key, bool found);

#endif
