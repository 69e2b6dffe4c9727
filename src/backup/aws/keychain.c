/* keychain.c - keeps the process's keys, and decides when to look for new ones.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Keys are renewed five minutes before they expire, or after half their life if that is later. The old ones stay in use
 * meanwhile, and while the renewal fails. Keys without an expiry are looked for again every five minutes, because their file may
 * have been replaced. A refusal also starts a search, which covers keys that were revoked, and clocks that differ. */
#include "backup/aws/keychain.h"

#include "backup/aws/providers_internal.h"
#include "base/mem.h"
#include "env/fiber.h"
#include "env/tls.h"

#define MARGIN_NS    (300 * NS_PER_S)
#define PAUSE_NS_MIN NS_PER_S /* between two searches for the same reason */
#define RETRY_NS     (10 * NS_PER_S)
#define POLL_NS      (10 * NS_PER_MS)
#define LIFE_MS_MAX  (86400 * (uint64_t)1000) /* keys that last longer are renewed as if they did not */

struct aws_keychain {
    struct env_loop *loop;
    struct env_worker *worker;
    struct tls_context *tls; /* once a source has needed it */
    struct aws_keys keys;
    struct error failure; /* of the last search */
    uint64_t search_due_ns, refusal_heeded_from_ns;
    bool has_searched, is_searching;
};

static uint64_t now_ns(const struct aws_keychain *keychain) { return env_now_ns(env_loop_env(keychain->loop)); }

static uint64_t life_left_ns(const struct aws_keychain *keychain)
{
    uint64_t wall_ms = env_wall_ms(env_loop_env(keychain->loop)), expires_ms = keychain->keys.expires_ms;
    if (expires_ms == 0) return keychain->keys.id != NULL ? 2 * MARGIN_NS : 0;
    return MIN(expires_ms - MIN(wall_ms, expires_ms), LIFE_MS_MAX) * NS_PER_MS;
}

/* Keys that a source has just given are used even if they seem to have expired: an instance's service gives such keys during
 * an outage of AWS, which then goes on accepting them. */
static bool has_answer(const struct aws_keychain *keychain)
{
    return keychain->has_searched && (keychain->failure.status == ST_OK || life_left_ns(keychain) != 0);
}

static uint64_t next_search_ns(const struct aws_keychain *keychain)
{
    uint64_t left_ns = life_left_ns(keychain);
    uint64_t wait_ns = left_ns - MIN(left_ns / 2, MARGIN_NS);
    if (keychain->failure.status != ST_OK) wait_ns = MIN(wait_ns, RETRY_NS);
    else if (keychain->keys.id == NULL) return UINT64_MAX; /* until a service wants keys */
    return now_ns(keychain) + MAX(wait_ns, PAUSE_NS_MIN);
}

static void search_keys(struct aws_keychain *keychain, struct http_stop stop)
{
    struct error err = {0};
    struct aws_keys found = {0};
    struct key_search search = {keychain->loop, keychain->worker, &keychain->tls, stop, &err};
    ASSERT(!keychain->is_searching);
    keychain->is_searching = true;
    enum status st = providers_find(&search, &found);
    keychain->is_searching = false;
    if (st == ST_CANCELLED) return; /* the next caller searches */

    if (st == ST_NOT_FOUND && keychain->keys.id == NULL) st = ST_OK;
    if (st == ST_NOT_FOUND || st == ST_TIMEOUT) st = ST_UNAVAILABLE;
    keychain->failure = (struct error){0};
    if (st == ST_OK) {
        aws_keys_deinit(&keychain->keys);
        keychain->keys = found;
    } else {
        error_set(&keychain->failure, st, "%s: %s",
                  keychain->keys.id != NULL ? "the keys for S3 can't be renewed" : "no keys for S3", err.text);
    }
    keychain->has_searched = true;
    keychain->search_due_ns = next_search_ns(keychain);
}

enum status aws_keychain_copy(struct aws_keychain *keychain, struct http_stop stop, struct aws_keys *out,
                              struct error *err)
{
    while (keychain->is_searching && !has_answer(keychain) && !http_stop_is_due(stop)) fiber_sleep(POLL_NS);
    if (!keychain->is_searching && now_ns(keychain) >= keychain->search_due_ns) search_keys(keychain, stop);
    if (has_answer(keychain)) {
        *out = aws_keys_copy(&keychain->keys);
        return ST_OK;
    }
    if (keychain->failure.status == ST_OK) return error_set(err, ST_UNAVAILABLE, "the search for keys was cancelled");
    return error_set(err, keychain->failure.status, "%s", keychain->failure.text);
}

bool aws_keychain_replace(struct aws_keychain *keychain, struct http_stop stop, const struct aws_keys *refused)
{
    while (keychain->is_searching && !http_stop_is_due(stop)) fiber_sleep(POLL_NS);
    if (!keychain->is_searching && aws_keys_equal(&keychain->keys, refused) &&
        now_ns(keychain) >= keychain->refusal_heeded_from_ns) {
        search_keys(keychain, stop);
        keychain->refusal_heeded_from_ns = now_ns(keychain) + PAUSE_NS_MIN;
    }
    return !aws_keys_equal(&keychain->keys, refused) || !has_answer(keychain);
}

struct aws_keychain *aws_keychain_new(struct env_loop *loop, struct env_worker *worker)
{
    struct aws_keychain *keychain = mem_alloc(sizeof *keychain);
    ASSERT(worker != NULL);
    *keychain = (struct aws_keychain){loop, worker};
    return keychain;
}

void aws_keychain_free(struct aws_keychain *keychain)
{
    if (keychain == NULL) return;
    aws_keys_deinit(&keychain->keys);
    tls_context_close(keychain->tls);
    mem_free(keychain);
}
