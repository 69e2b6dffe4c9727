/* spill_file.h - checksummed blocks in a temporary file, for whatever does not fit in memory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the first write creates the file. It has no name once it is open, so it goes with the process. The place and the
 *            CRC32C of each block are kept in memory.
 * Ownership: files and runs start zeroed. Closing or clearing one frees what it holds, and leaves it usable.
 * Threading: calls that take `err` block the fiber while a worker does the I/O. The fiber may be away from its loop.
 * Errors:    those of the disk; ST_STOPPED; ST_CORRUPT for a damaged block; ST_TOO_LARGE for one of 4 GiB; ST_QUOTA at the
 *            limit of the session or the project. */
#ifndef CAIRN_DATA_SPILL_FILE_H
#define CAIRN_DATA_SPILL_FILE_H

#include "base/buf_array.h"
#include "base/status.h"

struct data;
struct data_session;
struct env;
struct env_file;
struct env_worker;

/* Where files are made, and who does their I/O. */
struct spill_place {
    struct env *env;
    struct env_worker *worker; /* with one thread */
    const char *dir;
    struct data *data; /* keeps its files out of the disk's reserve, and closes them in the background; may be NULL */
    const bool
        *adds_data; /* not NULL: while this is false the file serves to free space, and may use more of the reserve */
};
struct spill_place data_spill_place(struct data *d);

struct spill_file {
    struct env_file *file;
    uint64_t bytes;
    struct spill_allowance *allowance; /* NULL: it counts for no session */
    uint64_t cut_bytes;                /* of `bytes`: holes, which count against no limit */
};

/* A limit on the files of one session together, as SQL's temp_file_limit. UINT64_MAX is none. */
void data_set_spill_limit(struct data_session *s, uint64_t bytes);
/* If the file is empty and the session has called that, the file counts for that until it is closed. It may outlive the session. */
void spill_file_count_for(struct spill_file *file, const struct data_session *s);
/* How much the files that count for the session have written and read so far. */
void data_spill_totals(const struct data_session *s, uint64_t *out_written, uint64_t *out_read);
bool spill_session_frees_space(const struct data_session *s);  /* for spill_place.adds_data */
void spill_allowance_unref(struct spill_allowance *allowance); /* NULL is fine */

struct spill_block {
    uint64_t offset;
    uint32_t bytes, crc;
    uint32_t packed_bytes; /* its size in the file, as LZ4; 0 if it is not compressed */
};

enum status spill_file_write(struct spill_place place, struct spill_file *file, struct bytes bytes,
                             struct spill_block *out, struct error *err);
/* `out` holds block.bytes. */
enum status spill_file_read(struct spill_place place, const struct spill_file *file, struct spill_block block,
                            void *out, struct error *err);
/* Frees all from `offset` on, and waits for the disk. The blocks before it have `kept_bytes`. Later blocks follow a hole. */
void spill_file_cut(struct spill_place place, struct spill_file *file, uint64_t offset, uint64_t kept_bytes);
void spill_file_close(struct spill_place place,
                      struct spill_file *file); /* waits for the disk only without place.data */

/* Blocks that are written one after another, and then read in the same order. A writer appends whole records to `text`. */
struct spill_run {
    struct buf blocks; /* of struct spill_block; the offsets of those that are not written are in `text` */
    struct buf text;   /* ended blocks that are not written, and then the open one; or the block that is being read */
    size_t ended_bytes, written_count;

    size_t next_block;
    struct reader unread;
    const uint8_t *record; /* the reader's own: where the last record that it took began */
};

static inline size_t spill_run_block_count(const struct spill_run *run)
{
    return BUF_COUNT(run->blocks, struct spill_block);
}
static inline size_t spill_run_open_bytes(const struct spill_run *run) { return run->text.n - run->ended_bytes; }
void spill_run_end_block(struct spill_run *run, bool compress); /* on any thread */
/* Writes all ended blocks at once. */
enum status spill_run_write(struct spill_place place, struct spill_file *file, struct spill_run *run,
                            struct error *err);
/* Both of these; then it frees `text`. */
enum status spill_run_finish(struct spill_place place, struct spill_file *file, struct spill_run *run, bool compress,
                             struct error *err);
/* Leaves records in run->unread, unless the run has ended. Earlier records may become invalid. */
enum status spill_run_read(struct spill_place place, struct spill_file *file, struct spill_run *run, struct error *err);
void spill_run_clear(struct spill_run *run);

#endif
