/* link.h - a blocking connection that speaks RESP2, to the source or to Cairn.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   all links share one loop, so each goes on sending and receiving while the command waits for another.
 * Ownership: what a link returns is valid until it is read again.
 * Errors:    false, with the error in the run. */
#ifndef CAIRN_CLI_IMPORT_REDIS_LINK_H
#define CAIRN_CLI_IMPORT_REDIS_LINK_H

#include <stdio.h>

#include "cli/client/reply.h"
#include "cli/import/adapter.h"
#include "env/tls.h"

struct redis_server {
    const char *address, *user, *password; /* the last two may be NULL */
    bool is_cairn;                         /* it is reached with the TLS of the process */
    struct tls_context *tls;
};

struct redis_link {
    struct import_run *run;
    struct env_loop *loop;
    const struct redis_server *server;
    struct env_stream *stream; /* NULL: not open */
    char why_closed[200];
    uint64_t heard_ns;

    /* Unread bytes lie in these three, the oldest first. */
    struct buf in;
    size_t in_at;
    FILE *overflow; /* NULL: the sender has to wait instead. The link closes it */
    uint64_t overflow_at, overflow_end;
    struct buf arrived;
    bool is_paused;
};

bool redis_link_open(struct redis_link *link, struct import_run *run, struct env_loop *loop,
                     const struct redis_server *server);
void redis_link_close(struct redis_link *link);
void redis_link_write(struct redis_link *link, struct bytes data);
/* Whether a read would find bytes, or an error, within that time. */
bool redis_link_poll(struct redis_link *link, uint64_t timeout_ns);
bool redis_link_reply(struct redis_link *link, struct bytes *out); /* a whole one, which may be an error */
bool redis_link_line(struct redis_link *link, struct bytes *out);  /* the next that is not empty, without its end */
bool redis_link_some(struct redis_link *link, size_t max, struct bytes *out); /* at least one byte */
bool redis_link_accepts(struct redis_link *link, struct bytes reply);         /* fails if that is an error */

/* A format has words between single blanks. A word may be %b for struct bytes, %u for uint64_t, or %i for struct kv_id. */
void redis_put(struct buf *out, const char *format, ...);
/* The caller appends so many more words, by command_word. */
void redis_put_front(struct buf *out, size_t more_words, const char *format, ...);
void redis_put_list(struct buf *out, size_t more_words, const char *format, va_list arguments);
void redis_send(struct redis_link *link, const char *format, ...);
bool redis_ask(struct redis_link *link, struct bytes *out, const char *format,
               ...); /* an error fails; `out` may be NULL */

/* Takes the next element off a reply; its type is 0 at the end. */
struct reply_part redis_next(struct bytes *reply);
struct bytes redis_next_whole(struct bytes *replies); /* with the elements within it */
int64_t redis_number(struct bytes reply);             /* 0 if it is none */
static inline bool redis_begins(struct bytes text, const char *prefix)
{
    return bytes_equal(bytes_of(text.p, MIN(text.n, strlen(prefix))), bytes_str(prefix));
}

/* A scan of the keys, or of a hash's fields. It begins with zeros, and the caller deinits the arena. */
enum { REDIS_PAGE_KEYS = 1000 };
struct redis_page {
    const char *type;         /* not NULL: only keys of this type */
    const struct bytes *hash; /* not NULL: this key's fields */
    struct arena arena;
    uint64_t cursor;
    bool is_last;
    size_t count;
    struct bytes *names;
    int64_t *numbers;
};
bool redis_page_next(struct redis_link *link, struct redis_page *page);
void redis_page_send(struct redis_link *link, const struct redis_page *page,
                     const char *format);                                                  /* for each name, as %b */
bool redis_page_ask(struct redis_link *link, struct redis_page *page, const char *format); /* and reads `numbers` */

void redis_pause(struct env_loop *loop, uint64_t ns);          /* the links go on meanwhile */
bool redis_temporary_file(struct import_run *run, FILE **out); /* it has no name */

/* For "%.*s". */
#define SHOWN(bytes) (int)MIN((bytes).n, 200), (bytes).n != 0 ? (const char *)(bytes).p : ""

#endif
