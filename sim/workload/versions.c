/* versions.c - simulated clients of a bucket with versions, object lock and lifecycle rules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A request that got no answer may take effect at any later time. So a client keeps two things of each change: that it was
 * asked for, which excuses its effect, and that it was acknowledged, which demands it. */
#include "sim/workload/versions.h"

#include "base/hex.h"
#include "base/mem.h"
#include "blob/digest.h"
#include "env/fiber.h"
#include "wire/http/http_link.h"
#include "wire/s3/s3_xml.h"

#define TIMEOUT_NS (20 * NS_PER_S)
#define RETRY_NS   (200 * NS_PER_MS)

enum { CLIENTS = 4, KEYS = 2, VERSIONS_MAX = 400 };

enum progress { NOT_ASKED, ASKED, ACKNOWLEDGED };

/* Its bytes follow from its seed and size. */
struct version {
    uint64_t seed;
    size_t size;
    char etag[35], id[33]; /* the id is known once a listing has shown it */
    bool has_tag, is_listed;
    enum progress write, deletion, rescue /* the removal of the tag */, hold;
};

struct key {
    char name[16];
    struct version versions[VERSIONS_MAX]; /* oldest first */
    size_t count;
    size_t entries;         /* of the latest listing, with the delete markers */
    struct version *latest; /* in that listing; NULL: a delete marker, or nothing */
};

struct client {
    struct sim_versions *all;
    struct key keys[KEYS];
    enum sim_versions_phase ended; /* the latest phase that it has been through */
    bool busy;
    struct buf answer;
};

struct sim_versions {
    const char (*addresses)[32];
    const unsigned *address_count;
    struct blob_limits limits;
    struct env_loop *loop;
    struct rng rng;
    enum sim_versions_phase phase;
    bool bucket_exists;
    struct client clients[CLIENTS];
    struct sim_versions_counters counters;
    char finding[200];
};

static void find(struct client *c, const struct key *k, const struct version *v, const char *what)
{
    if (c->all->finding[0] == 0)
        snprintf(c->all->finding, sizeof c->all->finding, "version %td of %s %s", v != NULL ? v - k->versions : -1,
                 k->name, what);
}

static void content_of(const struct version *v, struct buf *out)
{
    struct rng rng;
    rng_init(&rng, v->seed);
    while (out->n < v->size) buf_put_u64(out, rng_next(&rng));
    out->n = v->size;
}

/* ---- requests ---- */

static enum status next_piece(void *rest, struct buf *out, struct error *err)
{
    buf_put_bytes(out, *(struct bytes *)rest);
    *(struct bytes *)rest = (struct bytes){0};
    return ST_OK;
}

/* Returns the HTTP status, and leaves the body in c->answer; 0 if no whole answer came. */
static int ask(struct client *c, const char *method, const char *key, const char *query, const char *headers,
               struct bytes body)
{
    struct sim_versions *all = c->all;
    char target[200];
    snprintf(target, sizeof target, "/history/%s?%s", key, query);
    struct http_link_request request = {
        method, target, headers != NULL ? headers : "x-amz-user-agent: sim\r\n", body.n != 0 ? next_piece : NULL,
        NULL,   &body};
    struct http_link *link = http_link_new(all->loop, all->addresses[rng_below(&all->rng, *all->address_count)],
                                           TIMEOUT_NS);
    enum status st = http_link_request(link, &request, NULL);
    http_link_free(link);
    buf_deinit(&c->answer);
    c->answer = request.answer;
    all->counters.failed += st != ST_OK || request.status >= 500;
    return st == ST_OK ? request.status : 0;
}

static int ask_about(struct client *c, const char *method, const struct key *k, const struct version *v,
                     const char *subresource, const char *body)
{
    char query[80];
    snprintf(query, sizeof query, "%sversionId=%s", subresource, v->id);
    return ask(c, method, k->name, query, NULL, bytes_str(body));
}

static struct s3_element *answer_as_xml(const struct client *c, const char *root_name)
{
    struct s3_element *root = NULL;
    enum status st = s3_xml_parse(buf_view(&c->answer), root_name, 1, &root, NULL);
    ASSERT(st == ST_OK);
    return root;
}

/* The last rule is due only by a clock that is far ahead. */
static void create_bucket(struct client *c)
{
    static const char rules[] =
        "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Tag><Key>expires</Key><Value>yes</Value></Tag></Filter>"
        "<Expiration><Days>1</Days></Expiration>"
        "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
        "<Rule><Status>Enabled</Status><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
        "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>"
        "<Rule><Status>Enabled</Status>"
        "<NoncurrentVersionExpiration><NoncurrentDays>10000</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
        "</LifecycleConfiguration>";
    while (ask(c, "PUT", "", "lifecycle", NULL, BYTES_LIT(rules)) != 200) {
        ask(c, "PUT", "", "", "x-amz-bucket-object-lock-enabled: true\r\n", (struct bytes){0});
        fiber_sleep(RETRY_NS);
    }
    c->all->bucket_exists = true;
}

/* ---- checking ---- */

static bool must_stay(const struct version *v)
{
    return v->write == ACKNOWLEDGED &&
           (v->hold == ACKNOWLEDGED || (v->deletion == NOT_ASKED && (!v->has_tag || v->rescue == ACKNOWLEDGED)));
}

static bool is_due(const struct version *v)
{
    return v->is_listed && v->has_tag && v->rescue == NOT_ASKED && v->hold == NOT_ASKED;
}

static struct version *version_with(struct key *k, const char *etag)
{
    for (struct version *v = k->versions; v < k->versions + k->count; v++)
        if (strcmp(v->etag, etag) == 0) return v;
    return NULL;
}

static void check_listing(struct client *c, struct key *k, const struct s3_element *root)
{
    bool listed[VERSIONS_MAX] = {0};
    const struct version *newer = NULL;
    k->entries = 0;
    k->latest = NULL;
    for (const struct s3_element *e = root->first_child; e != NULL; e = e->next) {
        const char *is_latest = s3_xml_child_text(e, "IsLatest"), *etag = s3_xml_child_text(e, "ETag");
        if (is_latest == NULL) continue;
        if ((strcmp(is_latest, "true") == 0) != (++k->entries == 1))
            find(c, k, NULL, "is wrongly called the latest, or not");
        struct version *v = etag != NULL ? version_with(k, etag) : NULL;
        if (etag != NULL && v == NULL) find(c, k, NULL, "was never written");
        if (v == NULL) continue;
        if (listed[v - k->versions] || (v->id[0] != 0 && !v->is_listed))
            find(c, k, v, "is listed twice, or has come back");
        if (v->write == ACKNOWLEDGED && newer != NULL && newer < v) find(c, k, v, "is listed behind an older one");
        if (v->write == ACKNOWLEDGED) newer = v;
        if (k->entries == 1) k->latest = v;
        listed[v - k->versions] = true;
        snprintf(v->id, sizeof v->id, "%s", s3_xml_child_text(e, "VersionId"));
    }
    for (struct version *v = k->versions; v < k->versions + k->count; v++) {
        c->all->counters.expired += v->is_listed && !listed[v - k->versions] && v->deletion == NOT_ASKED;
        v->is_listed = listed[v - k->versions];
        if (!v->is_listed && must_stay(v)) find(c, k, v, "is lost");
        if (v->is_listed && v->deletion == ACKNOWLEDGED) find(c, k, v, "is listed after its deletion");
    }
}

static bool list_key(struct client *c, struct key *k)
{
    char query[48];
    snprintf(query, sizeof query, "versions&prefix=%s", k->name);
    if (ask(c, "GET", "", query, NULL, (struct bytes){0}) != 200) return false;
    struct s3_element *root = answer_as_xml(c, "ListVersionsResult");
    check_listing(c, k, root);
    s3_xml_free(root);
    return true;
}

static bool answer_is(const struct client *c, const struct version *v)
{
    struct buf content = {0};
    content_of(v, &content);
    bool same = bytes_equal(buf_view(&content), buf_view(&c->answer));
    buf_deinit(&content);
    return same;
}

static bool read_version(struct client *c, struct key *k, const struct version *v)
{
    int status = ask_about(c, "GET", k, v, "", "");
    if (status == 200 && !answer_is(c, v)) find(c, k, v, "has other bytes than were written");
    if (status == 404 && must_stay(v)) find(c, k, v, "is not found");
    return status == 200;
}

/* ---- working ---- */

static void write_version(struct client *c, struct key *k)
{
    struct sim_versions *all = c->all;
    struct version *v = &k->versions[k->count++];
    struct buf content = {0};
    char md5[33];
    v->seed = rng_next(&all->rng);
    v->size = 8 +
              rng_below(&all->rng, rng_chance(&all->rng, 2) ? all->limits.inline_bytes : 2 * all->limits.chunk_bytes);
    v->has_tag = !rng_chance(&all->rng, 5);
    content_of(v, &content);
    struct digest_value digest = digest_of(DIGEST_MD5, buf_view(&content));
    hex_format(digest_view(&digest), md5);
    snprintf(v->etag, sizeof v->etag, "\"%s\"", md5);
    int status = ask(c, "PUT", k->name, "", v->has_tag ? "x-amz-tagging: expires=yes\r\n" : NULL, buf_view(&content));
    v->write = status == 200 ? ACKNOWLEDGED : ASKED;
    all->counters.written += status == 200;
    buf_deinit(&content);
}

static void advance(enum progress *progress, bool acknowledged)
{
    *progress = MAX(*progress, acknowledged ? ACKNOWLEDGED : ASKED);
}

static void delete_version(struct client *c, struct key *k, struct version *v)
{
    int status = ask_about(c, "DELETE", k, v, "", "");
    if (status == 403 && v->hold == NOT_ASKED) find(c, k, v, "is locked, though nobody asked for that");
    if (status != 403) advance(&v->deletion, status == 204);
    c->all->counters.deleted += status == 204;
    c->all->counters.refused += status == 403;
}

static void abandon_upload(struct client *c, const struct key *k)
{
    struct buf content = {0};
    char query[80];
    if (ask(c, "POST", k->name, "uploads", NULL, (struct bytes){0}) != 200) return;
    struct s3_element *root = answer_as_xml(c, "InitiateMultipartUploadResult");
    snprintf(query, sizeof query, "partNumber=1&uploadId=%s", s3_xml_child_text(root, "UploadId"));
    s3_xml_free(root);
    content_of(&(struct version){1, c->all->limits.chunk_bytes}, &content);
    c->all->counters.abandoned += ask(c, "PUT", k->name, query, NULL, buf_view(&content)) == 200;
    buf_deinit(&content);
}

/* With `only_due` the oldest that is due, which the rules are about to remove; else any that is listed. NULL: none. */
static struct version *choose_version(struct client *c, struct key *k, bool only_due)
{
    struct version *chosen = NULL;
    for (size_t i = k->count, seen = 0; i-- > 0;)
        if (only_due ? is_due(&k->versions[i]) : k->versions[i].is_listed && rng_below(&c->all->rng, ++seen) == 0)
            chosen = &k->versions[i];
    return chosen;
}

static void work_once(struct client *c)
{
    struct sim_versions *all = c->all;
    struct key *k = &c->keys[rng_below(&all->rng, KEYS)];
    uint64_t choice = rng_below(&all->rng, 20);
    struct version *v = choose_version(c, k, choice >= 17);
    if (choice < 6 && k->count < VERSIONS_MAX) {
        write_version(c, k);
    } else if (choice < 10 || v == NULL) {
        list_key(c, k);
    } else if (choice < 12) {
        read_version(c, k, v);
    } else if (choice < 15) {
        delete_version(c, k, v);
    } else if (choice < 16) {
        ask(c, "DELETE", k->name, "", NULL, (struct bytes){0});
    } else if (choice < 17) {
        abandon_upload(c, k);
    } else if (choice < 18 && rng_chance(&all->rng, 2)) {
        advance(&v->hold,
                ask_about(c, "PUT", k, v, "legal-hold&", "<LegalHold><Status>ON</Status></LegalHold>") == 200);
    } else {
        advance(&v->rescue, ask_about(c, "DELETE", k, v, "tagging&", "") == 204);
        all->counters.rescued += v->rescue == ACKNOWLEDGED;
    }
}

/* ---- phases ---- */

static bool audit_key(struct client *c, struct key *k)
{
    if (!list_key(c, k) || choose_version(c, k, true) != NULL) return false;
    for (const struct version *v = k->versions; v < k->versions + k->count; v++)
        if (v->is_listed && !read_version(c, k, v)) return false;
    int status = ask(c, "GET", k->name, "", NULL, (struct bytes){0});
    return k->latest != NULL ? status == 200 && answer_is(c, k->latest) : status == 404;
}

/* Delete markers that lie on each other are not lone, so all but the latest are deleted here. */
static bool clear_key(struct client *c, struct key *k)
{
    if (!list_key(c, k)) return false;
    struct s3_element *root = answer_as_xml(c, "ListVersionsResult");
    for (const struct s3_element *e = root->first_child; e != NULL; e = e->next) {
        struct version marker = {0};
        if (strcmp(e->name, "DeleteMarker") != 0 || strcmp(s3_xml_child_text(e, "IsLatest"), "true") == 0) continue;
        snprintf(marker.id, sizeof marker.id, "%s", s3_xml_child_text(e, "VersionId"));
        ask_about(c, "DELETE", k, &marker, "", "");
    }
    s3_xml_free(root);
    for (struct version *v = k->versions; v < k->versions + k->count; v++) {
        v->hold = MIN(v->hold, ASKED);
        if (v->is_listed && v->hold == ASKED)
            ask_about(c, "PUT", k, v, "legal-hold&", "<LegalHold><Status>OFF</Status></LegalHold>");
        if (v->is_listed) delete_version(c, k, v);
    }
    return k->entries == 0;
}

static void go_through(struct client *c, enum sim_versions_phase phase)
{
    for (struct key *k = c->keys; k < c->keys + KEYS && phase != VERSIONS_REST; k++)
        while (!(phase == VERSIONS_AUDIT ? audit_key(c, k) : clear_key(c, k))) fiber_sleep(RETRY_NS);
    c->ended = phase;
}

static void run_client(void *ctx)
{
    struct client *c = ctx;
    struct sim_versions *all = c->all;
    if (c == all->clients) create_bucket(c);
    while (!all->bucket_exists) fiber_sleep(50 * NS_PER_MS);
    for (;;) {
        fiber_sleep(rng_between(&all->rng, NS_PER_MS, 80 * NS_PER_MS));
        c->busy = true;
        if (all->phase == VERSIONS_WORK) work_once(c);
        else if (c->ended != all->phase) go_through(c, all->phase);
        c->busy = false;
    }
}

static void start_clients(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct sim_versions *all = ctx;
    struct fiber_pool *fibers = fiber_pool_new(loops[0]);
    all->loop = loops[0];
    for (size_t i = 0; i < CLIENTS; i++) fiber_start(fibers, run_client, &all->clients[i]);
}

struct sim_versions *sim_versions_new(struct world *w, const char (*addresses)[32], const unsigned *address_count,
                                      const struct blob_limits *limits)
{
    struct sim_versions *all = mem_zalloc(sizeof *all);
    all->addresses = addresses;
    all->address_count = address_count;
    all->limits = *limits;
    rng_init(&all->rng, rng_next(world_rng(w)));
    for (size_t i = 0; i < CLIENTS; i++) {
        all->clients[i].all = all;
        for (size_t k = 0; k < KEYS; k++)
            snprintf(all->clients[i].keys[k].name, sizeof all->clients[i].keys[k].name, "client-%zu/%zu", i, k);
    }
    sim_versions_begin(all, VERSIONS_REST);
    world_start(world_node_new(w, "versions"), 1, start_clients, all);
    return all;
}

void sim_versions_free(struct sim_versions *versions) { mem_free(versions); }

void sim_versions_begin(struct sim_versions *versions, enum sim_versions_phase phase)
{
    versions->phase = phase;
    for (size_t i = 0; i < CLIENTS; i++) versions->clients[i].ended = VERSIONS_WORK;
}

bool sim_versions_ended(const struct sim_versions *versions)
{
    for (size_t i = 0; i < CLIENTS; i++)
        if (versions->clients[i].busy || versions->clients[i].ended != versions->phase) return false;
    return true;
}

const char *sim_versions_finding(const struct sim_versions *versions)
{
    return versions->finding[0] != 0 ? versions->finding : NULL;
}

uint64_t sim_versions_chunks(const struct sim_versions *versions)
{
    uint64_t chunks = 0, chunk_bytes = versions->limits.chunk_bytes;
    for (const struct client *c = versions->clients; c < versions->clients + CLIENTS; c++)
        for (const struct key *k = c->keys; k < c->keys + KEYS; k++)
            for (const struct version *v = k->versions; v < k->versions + k->count; v++)
                if (v->is_listed && v->size > versions->limits.inline_bytes)
                    chunks += (v->size + chunk_bytes - 1) / chunk_bytes;
    return chunks;
}

const struct sim_versions_counters *sim_versions_counters(const struct sim_versions *versions)
{
    return &versions->counters;
}
