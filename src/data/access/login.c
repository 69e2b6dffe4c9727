/* login.c - checks passwords and tokens, and slows those who guess.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A client host may fail FAILURES_FREE times for a user, and then once a second. Beyond that rate its attempts are
 * refused without a look at the password. Every failure is answered after the same delay, which hides whether the user
 * exists. */
#include <openssl/crypto.h>

#include "base/audit.h"
#include "base/base64.h"
#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "data/access/access_internal.h"
#include "data/access/logged_out.h"
#include "data/access/saslprep.h"
#include "data/data.h"

enum { FAILURES_FREE = 10, DELAYED_MAX = 256 };
enum { NEW_SALT_BYTES = 28 }; /* libmongoc, on which the C++ and PHP drivers build, refuses any other length */
#define FAILURE_NS NS_PER_S
#define DELAY_NS   (250 * NS_PER_MS)

uint64_t access_failed_logins(const struct access *access) { return access->failures; }

void access_forget_passwords(struct access *access)
{
    uint64_t role_id;
    void *digest;
    for (size_t at = 0; map_each(&access->verified, &at, &role_id, &digest);) mem_free(digest);
    map_deinit(&access->verified);
    access->verified = (struct map){0};
}

/* Of the client's host and the user. */
static uint64_t client_hash(const struct access *access, const struct login *login)
{
    const char *colon = strrchr(login->peer, ':');
    struct bytes host = bytes_of(login->peer, colon != NULL ? (size_t)(colon - login->peer) : 0);
    return hash64(login->user, hash64(host, get_u64(access->secret)));
}

/* ---- the audit log ---- */

const char *access_audited_name(const struct access *access, struct principal principal)
{
    struct principal login = principal_login(principal);
    const char *name = access_name(access, login);
    const struct role *role = name != NULL ? policy_role(&access->policy, login.role_id) : NULL;
    if (role != NULL && access->project != PROJECT_DEFAULT) return role->login_name;
    return name != NULL || !login.is_node ? name : "(certificate)";
}

/* NULL: it is no user of an open project. */
static const char *login_name(const struct access *access, struct principal principal)
{
    const struct role *role = access_role_of(access, principal);
    return role != NULL && role->can_log_in ? role->login_name : NULL;
}

static void audit_login(const char *event, const struct login *login, const char *user, const char *method,
                        uint64_t more_like_it)
{
    struct audit audit;
    if (!audit_is_on() || !audit_begin(&audit, event, (struct audit_user){user}, ST_OK)) return;
    json_put_text(&audit.json, "protocol", login->protocol);
    json_put_text(&audit.json, "client", login->peer);
    if (method != NULL) json_put_text(&audit.json, "method", method);
    if (more_like_it != 0) json_put_u64(&audit.json, "more_like_it", more_like_it);
    audit_end(&audit);
}

/* The protocols on HTTP log in with every request, so a client of theirs is recorded once a minute. */
void access_audit_login(struct access *access, const struct login *login, struct principal principal,
                        const char *method)
{
    const char *protocol = login->protocol;
    if (!audit_is_on()) return;
    if (strcmp(protocol, "http") == 0 || strcmp(protocol, "s3") == 0 || strcmp(protocol, "dynamodb") == 0) {
        uint64_t minute = env_now_ns(access->env) / (60 * NS_PER_S);
        uint64_t mark = hash64(bytes_str(protocol), client_hash(access, login) + minute);
        if (method != NULL) mark = hash64(bytes_str(method), mark);
        if (access->audited[mark % AUDITED_SLOTS] == mark) return;
        access->audited[mark % AUDITED_SLOTS] = mark;
    }
    audit_login("login", login, login_name(access, principal), method, 0);
}

/* ---- failures ---- */

static uint64_t *failure_slot(struct access *access, const struct login *login, struct principal principal)
{
    return &access->forgiven_ns[principal.role_id != 0][client_hash(access, login) % FAILURE_SLOTS];
}

static bool is_throttled(struct access *access, const struct login *login, struct principal principal)
{
    return *failure_slot(access, login, principal) > env_now_ns(access->env) + FAILURES_FREE * FAILURE_NS;
}

/* An unknown name is not logged: it may be a password that was typed into the wrong field. */
static void log_failure(struct access *access, const struct login *login, struct principal principal, const char *why)
{
    uint64_t now = env_now_ns(access->env);
    const char *name = login_name(access, principal);
    access->failures++;
    if (access->logged_ns != 0 && now - access->logged_ns < NS_PER_S / 10) return;
    diag(DIAG_WARN, "login.failed protocol=%s address=%s user=%s more_like_it=%llu%s%s%s", login->protocol, login->peer,
         name != NULL ? name : "(unknown)", (unsigned long long)(access->failures - access->failures_logged - 1),
         why != NULL ? " why=\"" : "", why != NULL ? why : "", why != NULL ? "\"" : "");
    audit_login("login_failed", login, name, NULL, access->failures - access->failures_logged - 1);
    access->logged_ns = now;
    access->failures_logged = access->failures;
}

static void delay_failure(struct access *access, uint64_t began_ns)
{
    uint64_t now = env_now_ns(access->env);
    if (access->delayed >= DELAYED_MAX || now >= began_ns + DELAY_NS) return;
    access->delayed++;
    fiber_sleep(began_ns + DELAY_NS - now);
    access->delayed--;
}

static enum status users_unknown(struct error *err)
{
    return error_set(err, ST_UNAVAILABLE, "this node does not know the cluster's users yet");
}

enum status access_refuse_login(struct access *access, const struct login *login, const char *why, struct error *err)
{
    access = access->of_default;
    if (!access->known) return users_unknown(err);
    log_failure(access, login, access_user_named(access, login->user), why);
    delay_failure(access, env_now_ns(access->env));
    return error_set(err, ST_DENIED, "%s", why);
}

/* The reasons for a failure. NULL means a wrong name or password. */
struct reasons {
    const char *logged, *told;
};

static enum status finish(struct access *access, const struct login *login, struct principal principal, bool proven,
                          struct reasons why, uint64_t began_ns, struct error *err)
{
    if (!access->known) return users_unknown(err);
    bool throttled = is_throttled(access, login, principal);
    if (proven && !throttled && login_name(access, principal) != NULL) {
        access_audit_login(access, login, principal, NULL);
        return ST_OK;
    }
    uint64_t now = env_now_ns(access->env), *forgiven_ns = failure_slot(access, login, principal);
    if (!throttled) *forgiven_ns = MAX(*forgiven_ns, now) + FAILURE_NS;
    log_failure(access, login, principal, why.logged);
    delay_failure(access, began_ns);
    if (throttled) return error_set(err, ST_OVERLOADED, "too many failed logins: try again in a few seconds");
    return error_set(err, ST_DENIED, "%s", why.told != NULL ? why.told : "the user name or the password is wrong");
}

enum status access_login_finish(struct access *access, const struct login *login, struct principal principal,
                                bool proven, struct error *err)
{
    access = access->of_default;
    return finish(access, login, principal, proven, (struct reasons){0}, env_now_ns(access->env), err);
}

/* Every login by a password ends here. Only a client that knows the password learns that it has expired. */
static enum status finish_password(struct access *access, const struct login *login, struct principal principal,
                                   bool proven, struct reasons why, uint64_t began_ns, struct error *err)
{
    const struct role *role = access_role_of(access, principal);
    if (proven && role != NULL && role_password_has_expired(role, env_wall_ms(access->env))) {
        proven = false;
        why.logged = why.told = "the password has expired";
    }
    return finish(access, login, principal, proven, why, began_ns, err);
}

/* ---- passwords ---- */

struct derivation {
    struct scram_verifier *verifier;
    enum scram_hash hash;
    struct bytes password;
};

static void derive_on_worker(void *ctx)
{
    const struct derivation *derivation = ctx;
    scram_derive(derivation->verifier, derivation->hash, derivation->password);
}

static enum status derive(struct access *access, struct scram_verifier *verifier, enum scram_hash hash,
                          struct bytes password, struct error *err)
{
    struct data_session *session = data_session_open(access->data, PRINCIPAL_NODE);
    enum status st = data_offload(session, derive_on_worker, &(struct derivation){verifier, hash, password}, err);
    data_session_close(session);
    return st;
}

enum status access_hash_password(struct access *access, struct bytes password, struct scram_verifier *out,
                                 struct error *err)
{
    if (password.n == 0 || password.n > PASSWORD_BYTES_MAX || memchr(password.p, 0, password.n) != NULL)
        return error_set(err, ST_INVALID, "a password has 1 to %d bytes, and no zero byte", PASSWORD_BYTES_MAX);
    *out = (struct scram_verifier){.iterations = SCRAM_ITERATIONS, .salt_size = NEW_SALT_BYTES};
    env_random(access->env, out->salt, NEW_SALT_BYTES);
    struct buf storage = {0};
    enum status st = derive(access, out, SCRAM_SHA256, saslprep(password, &storage), err);
    buf_deinit(&storage);
    /* Only Kafka's clients use SHA-512, and they do not prepare passwords. */
    return st == ST_OK ? derive(access, out, SCRAM_SHA512, password, err) : st;
}

/* Passwords from before projects, and those that came as verifiers, have PostgreSQL's shorter salt. So that this does not give their
 * users away, a name without a password imitates some user who has one. */
static struct scram_verifier decoy_verifier(const struct access *access, struct bytes user)
{
    const struct policy *policy = access_cluster_policy(access);
    struct scram_verifier decoy = {.iterations = SCRAM_ITERATIONS, .salt_size = NEW_SALT_BYTES};
    secret_hmac(bytes_str(policy->cluster_key), user, decoy.salt);
    if (user.n != 0 && memchr(user.p, PROJECT_MARK, user.n) != NULL) return decoy;
    size_t first = get_u32(decoy.salt + NEW_SALT_BYTES); /* no client sees these bytes */
    for (size_t i = 0; i < policy->role_count; i++) {
        const struct scram_verifier *model = &policy->roles[(first + i) % policy->role_count].password;
        if (model->iterations == 0) continue;
        if (model->salt_size == SCRAM_SALT_BYTES) decoy.salt_size = SCRAM_SALT_BYTES;
        break;
    }
    return decoy;
}

/* Returns nobody, unless the user can log in and has a password. */
static struct principal find_verifier(const struct access *access, struct bytes user, struct scram_verifier *out)
{
    struct principal principal;
    const struct role *role = access_role_of_login(access, user, &principal);
    bool usable = role != NULL && role->can_log_in && role->password.iterations != 0;
    *out = usable ? role->password : decoy_verifier(access, user);
    return usable ? principal : (struct principal){0};
}

void access_find_verifier(const struct access *access, struct bytes user, struct scram_verifier *out)
{
    (void)find_verifier(access, user, out);
}

/* Ids of roles count up from 1, so they fit into the lower half. */
static uint64_t verified_key(struct principal user) { return (uint64_t)user.project << 32 ^ user.role_id; }

/* HTTP sends the password with every request, so one that was right is remembered by a keyed digest. */
static bool was_verified(struct access *access, struct principal user, struct bytes password)
{
    uint8_t digest[SCRAM_KEY_BYTES];
    const uint8_t *kept = map_get(&access->verified, verified_key(user));
    if (kept == NULL) return false;
    secret_hmac(bytes_of(access->secret, sizeof access->secret), password, digest);
    return secret_equal(bytes_of(kept, SCRAM_KEY_BYTES), bytes_of(digest, sizeof digest));
}

static void remember(struct access *access, struct principal user, struct bytes password)
{
    uint8_t *digest = mem_alloc(SCRAM_KEY_BYTES);
    secret_hmac(bytes_of(access->secret, sizeof access->secret), password, digest);
    mem_free(map_remove(&access->verified, verified_key(user)));
    map_set(&access->verified, verified_key(user), digest);
}

static bool same_key(const struct scram_verifier *a, const struct scram_verifier *b)
{
    return secret_equal(bytes_of(a->stored_key, SCRAM_KEY_BYTES), bytes_of(b->stored_key, SCRAM_KEY_BYTES));
}

/* A verifier that was made below cluster version 3 is that of the password as it was typed, so both forms are tried. */
static enum status derive_either(struct access *access, const struct scram_verifier *stored, struct bytes password,
                                 struct scram_verifier *out, struct error *err)
{
    struct buf storage = {0};
    struct bytes prepared = saslprep(password, &storage);
    *out = *stored;
    enum status st = derive(access, out, SCRAM_SHA256, prepared, err);
    if (st == ST_OK && !same_key(stored, out) && !bytes_equal(prepared, password))
        st = derive(access, out, SCRAM_SHA256, password, err);
    buf_deinit(&storage);
    return st;
}

static enum status check_password(struct access *access, const struct login *login, struct bytes password,
                                  struct principal *out, bool *out_proven, struct error *err)
{
    struct scram_verifier stored, derived;
    for (;;) {
        *out = find_verifier(access, login->user, &stored);
        *out_proven = out->role_id != 0 && was_verified(access, *out, password);
        if (*out_proven || out->role_id == 0 || is_throttled(access, login, *out)) return ST_OK;
        if (access->hashing) {
            fiber_sleep(5 * NS_PER_MS);
            continue;
        }
        uint64_t epoch = access->epoch;
        access->hashing = true;
        enum status st = derive_either(access, &stored, password, &derived, err);
        access->hashing = false;
        if (st != ST_OK) return st;
        if (epoch == access->epoch) break; /* else the password may have changed meanwhile */
    }
    *out_proven = same_key(&stored, &derived);
    if (*out_proven) remember(access, *out, password);
    return ST_OK;
}

enum status access_login_password(struct access *access, const struct login *login, struct bytes password,
                                  struct principal *out, struct error *err)
{
    access = access->of_default;
    uint64_t began_ns = env_now_ns(access->env);
    struct principal principal;
    bool proven;
    struct error refusal;
    bool is_token = token_is_likely(password);
    if (is_token && access_try_token(access, login, password, out, &refusal) == ST_OK) return ST_OK;
    /* A password may look like a token. */
    enum status st = check_password(access, login, password, &principal, &proven, err);
    const char *why = is_token ? refusal.text : NULL;
    if (st == ST_OK) st = finish_password(access, login, principal, proven, (struct reasons){why, why}, began_ns, err);
    if (st == ST_OK) *out = principal;
    return st;
}

enum status access_login_finish_scram(struct access *access, const struct login *login, const struct scram *exchange,
                                      const struct scram_verifier *verifier, bool proven, struct principal *out,
                                      struct error *err)
{
    access = access->of_default;
    struct scram_verifier newest; /* the client may have taken its time */
    struct principal principal = find_verifier(access, login->user, &newest);
    struct reasons why = {0};
    if (principal.role_id != 0 && exchange->hash == SCRAM_SHA512 && !newest.sha512.exists)
        why.logged = "the password has no keys for SCRAM-SHA-512: set it again, with 'cairn user password'";
    enum status st = finish_password(access, login, principal, proven && same_key(verifier, &newest), why,
                                     env_now_ns(access->env), err);
    if (st == ST_OK) *out = principal;
    return st;
}

/* ---- HTTP ---- */

static bool split(struct bytes text, char separator, struct bytes *out_before, struct bytes *out_after)
{
    const uint8_t *at = text.n != 0 ? memchr(text.p, separator, text.n) : NULL;
    if (at == NULL) return false;
    *out_before = bytes_of(text.p, (size_t)(at - text.p));
    *out_after = bytes_of(at + 1, text.n - out_before->n - 1);
    return true;
}

static enum status refuse_header(struct error *err)
{
    return error_set(err, ST_DENIED, "the Authorization header must hold a basic login or a bearer token");
}

static enum status log_in_basic(struct access *access, struct login *login, struct bytes encoded, struct principal *out,
                                struct error *err)
{
    uint8_t *decoded = mem_alloc(encoded.n + 1);
    struct bytes password;
    size_t size = 0;
    bool is_pair = base64_parse_lenient(encoded, decoded, &size) &&
                   split(bytes_of(decoded, size), ':', &login->user, &password);
    enum status st = is_pair ? access_login_password(access, login, password, out, err) : refuse_header(err);
    OPENSSL_cleanse(decoded, size);
    mem_free(decoded);
    return st;
}

enum status access_login_http(struct access *access, const char *peer, struct bytes header, struct principal *out,
                              struct error *err)
{
    struct login login = {.protocol = "http", .peer = peer};
    struct bytes scheme = {0}, value = {0}, secret = {0};
    (void)split(header, ' ', &scheme, &value);
    if (bytes_equal_nocase(scheme, "basic")) return log_in_basic(access, &login, value, out, err);
    if (bytes_equal_nocase(scheme, FORWARDED_USER_SCHEME) && out->is_node) {
        *out = access_user_named(access, value);
        return ST_OK;
    }
    if (!bytes_equal_nocase(scheme, "bearer")) return refuse_header(err);
    if (token_is_likely(value)) return access_login_token(access, &login, value, out, err);
    if (!split(value, '.', &login.user, &secret)) return refuse_header(err);
    struct principal principal;
    const struct access_key *key = access_find_key(access, login.user, &principal);
    bool proven = key != NULL && secret_equal(bytes_str(key->secret), secret);
    enum status st = access_login_finish(access, &login, principal, proven, err);
    if (st == ST_OK) *out = principal;
    return st == ST_DENIED ? error_set(err, st, "the token is wrong") : st;
}

bool access_may_be_project_token(const struct access *access, struct bytes secret)
{
    return access_takes_tokens(access) && token_is_likely(secret) && access_may_have_projects(access);
}

bool access_is_project_header(const struct access *access, struct bytes header)
{
    struct bytes scheme = {0}, value = {0}, user = {0}, secret = {0};
    (void)split(header, ' ', &scheme, &value);
    if (bytes_equal_nocase(scheme, "bearer"))
        return access_may_be_project_token(access, value) ||
               (split(value, '.', &user, &secret) && access_is_project_key(access, user));
    if (bytes_equal_nocase(scheme, FORWARDED_USER_SCHEME)) return access_is_project_login(access, value);
    if (!bytes_equal_nocase(scheme, "basic")) return false;
    uint8_t *decoded = mem_alloc(value.n + 1);
    size_t size = 0;
    if (base64_parse_lenient(value, decoded, &size)) (void)split(bytes_of(decoded, size), ':', &user, &secret);
    bool is_of_project = access_is_project_login(access, user) || access_may_be_project_token(access, secret);
    OPENSSL_cleanse(decoded, size);
    mem_free(decoded);
    return is_of_project;
}
