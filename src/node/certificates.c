/* certificates.c - makes a running node use its renewed certificates and files for tokens.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/certificates.h"

#include "base/diag.h"
#include "base/mem.h"

struct certificate_watch {
    struct tls_context *context;
    struct watched_file *token_keys, *token_users;
    struct env_worker *worker; /* NULL: stopped */
    struct env_timer timer;
    struct env_job job;
};

static void reload_tls(struct tls_context *context)
{
    struct error err = {0};
    bool changed = false;
    if (context == NULL) return;
    if (tls_context_reload(context, &changed, &err) != ST_OK) diag(DIAG_WARN, "tls.not_reloaded why=\"%s\"", err.text);
    if (changed) diag(DIAG_INFO, "tls.reloaded expires_ms=%llu", (unsigned long long)tls_context_expiry_ms(context));
    reload_tls(tls_context_public(context));
}

static void reload(struct env_job *job)
{
    struct certificate_watch *watch = CONTAINER_OF(job, struct certificate_watch, job);
    struct error err = {0};
    bool keys_changed = false, users_changed = false;
    if (watch->token_keys != NULL && watched_file_reload(watch->token_keys, &keys_changed, &err) != ST_OK)
        diag(DIAG_WARN, "token_keys.not_reloaded why=\"%s\"", err.text);
    if (keys_changed) diag(DIAG_INFO, "token_keys.reloaded");
    if (watch->token_users != NULL && watched_file_reload(watch->token_users, &users_changed, &err) != ST_OK)
        diag(DIAG_WARN, "token_users.not_reloaded why=\"%s\"", err.text);
    if (users_changed) diag(DIAG_INFO, "token_users.reloaded");
    reload_tls(watch->context);
}

static void reloaded(struct env_job *job)
{
    struct certificate_watch *watch = CONTAINER_OF(job, struct certificate_watch, job);
    if (watch->worker != NULL) env_timer_start(&watch->timer, NS_PER_S);
}

static void on_timer(struct env_timer *timer)
{
    struct certificate_watch *watch = CONTAINER_OF(timer, struct certificate_watch, timer);
    watch->job = (struct env_job){.run = reload, .done = reloaded};
    env_worker_submit(watch->worker, timer->loop, &watch->job);
}

struct certificate_watch *certificate_watch_new(struct env_loop *loop, struct tls_context *context,
                                                const struct external_logins *logins)
{
    if (context == NULL && logins->token_keys == NULL) return NULL;
    struct certificate_watch *watch = mem_zalloc(sizeof *watch);
    watch->context = context;
    watch->token_keys = logins->token_keys;
    watch->token_users = logins->token_users;
    watch->worker = env_worker_new(env_loop_env(loop), "certificates", 1);
    env_timer_init(loop, &watch->timer, on_timer);
    env_timer_start(&watch->timer, NS_PER_S);
    return watch;
}

void certificate_watch_stop(struct certificate_watch *watch)
{
    if (watch == NULL) return;
    struct env_worker *worker = watch->worker;
    watch->worker = NULL;
    env_timer_stop(&watch->timer);
    env_worker_free(worker);
}

void certificate_watch_free(struct certificate_watch *watch)
{
    ASSERT(watch == NULL || watch->worker == NULL);
    mem_free(watch);
}
