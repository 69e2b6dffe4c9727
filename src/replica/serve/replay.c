/* replay.c - tells a message that comes a second time from one that is new.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/serve/replay.h"

#include <string.h>

static uint64_t *word(struct replay_window *r, uint64_t number) { return &r->seen[number % REPLAY_WINDOW / 64]; }

static uint64_t bit(uint64_t number) { return 1ull << number % 64; }

static struct replay_window *window_of(struct replay *replay, uint64_t life)
{
    struct replay_window *oldest = replay->windows;
    for (struct replay_window *window = replay->windows; window < replay->windows + REPLAY_LIVES; window++) {
        if (window->life == life) return window;
        if (window->heard < oldest->heard) oldest = window;
    }
    *oldest = (struct replay_window){.life = life};
    return oldest;
}

bool replay_first(struct replay *replay, uint64_t life, uint64_t number)
{
    if (number == 0) return false;
    struct replay_window *r = window_of(replay, life);
    r->heard = ++replay->messages;
    if (number > r->highest) {
        if (number - r->highest >= REPLAY_WINDOW) memset(r->seen, 0, sizeof r->seen);
        else
            for (uint64_t n = r->highest + 1; n < number; n++) *word(r, n) &= ~bit(n);
        r->highest = number;
        *word(r, number) |= bit(number);
        return true;
    }
    if (r->highest - number >= REPLAY_WINDOW || (*word(r, number) & bit(number)) != 0) return false;
    *word(r, number) |= bit(number);
    return true;
}
