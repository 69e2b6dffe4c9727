/* op_list.h - one row for each op: the function that runs it, and its properties.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   op_table.h explains the columns, and op_table.c makes the table of them. Each model makes its table of
 *            functions from the second column, and op_version.c and txn_flags.c take the names. No header includes this one.
 * Versions:  a new op gets a number above all others of its model. That tells the router to hold it back (op_version.h).
 * Errors:    an opcode without a row does not compile, nor does a row that lacks a column. */
#ifndef CAIRN_MODEL_OP_LIST_H
#define CAIRN_MODEL_OP_LIST_H

/* clang-format off */

/* opcode, function (NULL: never applied), effect, keys, timestamps, prefetch, shares, traits */
#define KV_OPS(X) \
    X(KV_GET,            kv_op_get,             READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_SET,            kv_op_set,             GROWS,   FIRST,   ONE,     HEADS,    BY_BODY, OP_DELETES_WHOLE) \
    X(KV_GETDEL,         kv_op_getdel,          SHRINKS, BODY,    ONE,     HEADS,    NO,      OP_DELETES_WHOLE) \
    X(KV_GETEX,          kv_op_getex,           NOTES,   FIRST,   ONE,     HEADS,    NO,      OP_DELETES_WHOLE) \
    X(KV_APPEND,         kv_op_append,          GROWS,   FIRST,   ONE,     PIECES,   YES,     0) \
    X(KV_STRLEN,         kv_op_strlen,          READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_SETRANGE,       kv_op_setrange,        GROWS,   FIRST,   ONE,     PIECES,   YES,     0) \
    X(KV_GETRANGE,       kv_op_getrange,        READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_INCR,           kv_op_incr,            GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_INCR_FLOAT,     NULL,                  GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_MGET,           kv_op_mget,            READS,   LIST,    ONE,     HEADS,    YES,     0) \
    X(KV_MSET,           kv_op_mset,            GROWS,   PAIRS,   PAIRS,   HEADS,    YES,     0) \
    X(KV_MSETNX,         kv_op_mset,            GROWS,   PAIRS,   PAIRS,   HEADS,    YES,     0) \
    X(KV_LCS,            kv_op_lcs,             READS,   TWO,     ONE,     HEADS,    YES,     0) \
    X(KV_GETBIT,         kv_op_getbit,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SETBIT,         kv_op_setbit,          GROWS,   FIRST,   ONE,     PIECES,   YES,     0) \
    X(KV_BITCOUNT,       kv_op_bitcount,        READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_BITPOS,         kv_op_bitpos,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_BITOP,          kv_op_bitop,           GROWS,   LIST,    ONE,     HEADS,    NO,      OP_OWN_ENTRY | OP_DELETES_WHOLE) \
    X(KV_BITFIELD,       kv_op_bitfield,        GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_BITFIELD_RO,    kv_op_bitfield,        READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_DEL,            kv_op_del,             SHRINKS, LIST,    ONE,     HEADS,    YES,     OP_DELETES_WHOLE) \
    X(KV_EXISTS,         kv_op_exists,          READS,   LIST,    ONE,     HEADS,    YES,     0) \
    X(KV_TYPE,           kv_op_type,            READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_TTL,            kv_op_ttl,             READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_EXPIRE,         kv_op_expire,          NOTES,   FIRST,   ONE,     HEADS,    YES,     OP_DELETES_WHOLE) \
    X(KV_PERSIST,        kv_op_persist,         NOTES,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_RENAME,         kv_op_rename,          GROWS,   TWO,     ONE,     HEADS,    YES,     0) \
    X(KV_RENAMENX,       kv_op_rename,          GROWS,   TWO,     ONE,     HEADS,    YES,     0) \
    X(KV_COPY,           kv_op_copy,            GROWS,   TWO,     ONE,     HEADS,    NO,      OP_OWN_ENTRY) \
    X(KV_OBJECT,         kv_op_object,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SORT,           kv_op_sort,            READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_SORT_STORE,     kv_op_sort_store,      GROWS,   TWO,     ONE,     HEADS,    YES,     0) \
    X(KV_SORT_PART,      kv_op_sort,            READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_VERSION,        kv_op_version,         READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_HSET,           kv_op_hset,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HMSET,          kv_op_hset,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HSETNX,         kv_op_hset,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HGET,           kv_op_hget,            READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HMGET,          kv_op_hmget,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HDEL,           kv_op_hdel,            SHRINKS, FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HLEN,           kv_op_hlen,            READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_HEXISTS,        kv_op_hget,            READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HSTRLEN,        kv_op_hget,            READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HGETALL,        kv_op_hgetall,         READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HINCR,          kv_op_hincr,           GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HINCR_FLOAT,    NULL,                  GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HRANDFIELD,     kv_op_hrandfield,      READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HSCAN,          kv_op_hscan,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SADD,           kv_op_sadd,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_SREM,           kv_op_srem,            SHRINKS, FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_SISMEMBER,      kv_op_sismember,       READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SMISMEMBER,     kv_op_smismember,      READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SCARD,          kv_op_scard,           READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_SMEMBERS,       kv_op_smembers,        READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_SRANDMEMBER,    kv_op_hrandfield,      READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SPOP,           kv_op_spop,            SHRINKS, FIRST,   ONE,     HEADS,    NO,      OP_MANY_VALUES) \
    X(KV_SSCAN,          kv_op_hscan,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SMOVE,          kv_op_smove,           GROWS,   TWO,     ONE,     HEADS,    YES,     0) \
    X(KV_SCOMBINE,       kv_op_scombine,        READS,   LIST,    ONE,     HEADS,    YES,     0) \
    X(KV_SSTORE,         kv_op_sstore,          GROWS,   LIST,    ONE,     HEADS,    NO,      OP_OWN_ENTRY | OP_DELETES_WHOLE) \
    X(KV_SCAN,           kv_op_scan,            READS,   NONE,    ONE,     HEADS,    YES,     OP_READS_ALL_KEYS) \
    X(KV_KEYS,           kv_op_keys,            READS,   NONE,    ONE,     HEADS,    YES,     OP_READS_ALL_KEYS) \
    X(KV_DBSIZE,         kv_op_dbsize,          READS,   NONE,    ONE,     HEADS,    YES,     OP_READS_ALL_KEYS) \
    X(KV_RANDOMKEY,      kv_op_randomkey,       READS,   NONE,    ONE,     HEADS,    YES,     OP_READS_ALL_KEYS) \
    X(KV_FLUSH,          kv_op_flush,           SHRINKS, NONE,    ONE,     HEADS,    YES,     OP_FINDS_KEYS) \
    X(KV_MULTI,          kv_op_multi,           BY_BODY, MULTI,   SUB_OPS, SUB_OPS,  YES,     OP_MANY_VALUES) \
    X(KV_EFFECT,         kv_op_effect,          BY_BODY, EFFECT,  SUB_OPS, SUB_OPS,  YES,     0) \
    X(KV_ONCE,           kv_op_once,            BY_BODY, MULTI,   SUB_OPS, SUB_OPS,  NO,      OP_MANY_VALUES) \
    X(KV_OUTCOME,        kv_op_outcome,         READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_CLEAN,          kv_op_clean,           SHRINKS, NONE,    ONE,     GARBAGE,  YES,     OP_CLEANS) \
    X(KV_EXPIRE_SWEEP,   kv_op_expire_sweep,    SHRINKS, NONE,    ONE,     HEADS,    YES,     OP_EXPIRES_KEYS | OP_FINDS_KEYS) \
    X(KV_GARBAGE_FIND,   kv_op_garbage_find,    READS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_EXPIRED_FIND,   kv_op_expired_find,    READS,   NONE,    ONE,     HEADS,    YES,     OP_EXPIRES_KEYS) \
    X(KV_RETENTION,      kv_op_retention,       KEEPS,   NONE,    ONE,     HEADS,    YES,     OP_CLEANS) \
    X(KV_HISTORY_FIND,   kv_op_history_find,    READS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_HISTORY_DROP,   kv_op_history_drop,    SHRINKS, NONE,    ONE,     HEADS,    YES,     OP_CLEANS) \
    X(KV_XADD,           kv_op_xadd,            GROWS,   FIRST,   ONE,     STREAM,   YES,     0) \
    X(KV_XTRIM,          kv_op_xtrim,           SHRINKS, FIRST,   ONE,     STREAM,   YES,     0) \
    X(KV_XDEL,           kv_op_xdel,            SHRINKS, FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XLEN,           kv_op_xlen,            READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_XRANGE,         kv_op_xrange,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XPART,          kv_op_xpart,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XOLDEST,        kv_op_xoldest,         READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XSETID,         kv_op_xsetid,          GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XREAD,          kv_op_xread,           READS,   READ,    ONE,     HEADS,    YES,     0) \
    X(KV_XREAD_WAIT,     kv_op_xread,           READS,   READ,    ONE,     HEADS,    YES,     0) \
    X(KV_XLAST,          kv_op_xlast,           READS,   READ,    ONE,     HEADS,    YES,     0) \
    X(KV_XGROUP_CREATE,  kv_op_xgroup_create,   GROWS,   FIRST,   TWO,     HEADS,    YES,     0) \
    X(KV_XGROUP_SETID,   kv_op_xgroup_setid,    NOTES,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XGROUP_DESTROY, kv_op_xgroup_destroy,  SHRINKS, FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XGROUP_ADD_CONSUMER, kv_op_xgroup_add_consumer, GROWS, FIRST, ONE, HEADS,   YES,     0) \
    X(KV_XGROUP_DEL_CONSUMER, kv_op_xgroup_del_consumer, SHRINKS, FIRST, ONE, HEADS,   YES,     0) \
    X(KV_XREADGROUP,     kv_op_xreadgroup,      NOTES,   READ,    ONE,     STREAM,   NO,      OP_ADDS_CONSUMER) \
    X(KV_XREADY,         kv_op_xready,          READS,   READ,    ONE,     HEADS,    YES,     0) \
    X(KV_XACK,           kv_op_xack,            SHRINKS, FIRST,   ONE,     STREAM,   YES,     0) \
    X(KV_XPENDING,       kv_op_xpending,        READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XPENDING_RANGE, kv_op_xpending_range,  READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XCLAIM,         kv_op_xclaim,          NOTES,   FIRST,   ONE,     STREAM,   NO,      OP_ADDS_CONSUMER) \
    X(KV_XAUTOCLAIM,     kv_op_xautoclaim,      NOTES,   FIRST,   ONE,     HEADS,    NO,      OP_ADDS_CONSUMER) \
    X(KV_XINFO_STREAM,   kv_op_xinfo_stream,    READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_XINFO_GROUPS,   kv_op_xinfo_groups,    READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_XINFO_CONSUMERS, kv_op_xinfo_consumers, READS,  FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_REFUSE,         kv_op_refuse,          READS,   LIST,    ONE,     HEADS,    YES,     0) \
    X(KV_RANGE,          kv_op_range,           READS,   NONE,    ONE,     HEADS,    YES,     OP_READS_ALL_KEYS) \
    X(KV_MIDDLE,         kv_op_middle,          READS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_HANDOVER,       kv_op_handover,        GROWS,   NONE,    ONE,     HEADS,    YES,     OP_ENDS_WITH_TIME | OP_HANDS_OVER) \
    X(KV_GIVE,           kv_op_give,            READS,   NONE,    ONE,     HEADS,    YES,     OP_HANDS_OVER) \
    X(KV_FORGET,         kv_op_forget,          GROWS,   NONE,    ONE,     HEADS,    YES,     OP_HANDS_OVER) \
    X(KV_TAKE,           kv_op_take,            GROWS,   RECORDS, RECORDS, TAKEN,    YES,     OP_HANDS_OVER) \
    X(KV_LACKS,          kv_op_lacks,           READS,   RECORDS, ONE,     HEADS,    YES,     OP_HANDS_OVER) \
    X(KV_SEAL,           kv_op_seal,            GROWS,   FIRST,   ONE,     HEADS,    YES,     OP_PASSES_SEALS) \
    X(KV_SEALED_GIVE,    kv_op_sealed_give,     READS,   FIRST,   ONE,     HEADS,    YES,     OP_PASSES_SEALS) \
    X(KV_SEALED_TAKE,    kv_op_sealed_take,     GROWS,   FIRST,   ITEMS,   HEADS,    YES,     OP_PASSES_SEALS) \
    X(KV_UNSEAL,         kv_op_unseal,          GROWS,   FIRST,   ONE,     HEADS,    YES,     OP_ENDS_WITH_TIME | OP_PASSES_SEALS) \
    X(KV_CHANGES,        kv_op_changes,         READS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_KEY_CHANGES,    kv_op_key_changes,     READS,   FIRST,   ONE,     HEADS,    YES,     OP_PASSES_SEALS) \
    X(KV_MERGE_WRITE,    kv_op_merge_write,     GROWS,   TWO,     TWO,     SUMS,     YES,     0) \
    X(KV_MERGE,          kv_op_merge,           GROWS,   TWO,     TWO,     SUMS,     YES,     0) \
    X(KV_MERGE_PAGE,     kv_op_merge_page,      READS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_MERGE_SUMS,     kv_op_merge_sums,      READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_MERGE_FENCE,    kv_op_merge_fence,     NOTES,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_MERGE_FORGET,   kv_op_merge_forget,    NOTES,   PAIRS,   ONE,     HEADS,    YES,     0) \
    X(KV_REGISTER,       kv_op_register,        GROWS,   FIRST,   TWO,     REGISTER, YES,     0) \
    X(KV_REGISTER_READ,  kv_op_register,        READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LOCK,           kv_op_lock,            GROWS,   FIRST,   ONE,     HEADS,    YES,     OP_NEEDS_LEADER) \
    X(KV_UNLOCK,         kv_op_unlock,          SHRINKS, FIRST,   ONE,     HEADS,    YES,     OP_NEEDS_LEADER) \
    X(KV_LOCK_RENEW,     kv_op_lock_renew,      READS,   FIRST,   ONE,     HEADS,    YES,     OP_NEEDS_LEADER) \
    X(KV_LOCK_FREE,      kv_op_lock_free,       READS,   FIRST,   ONE,     HEADS,    YES,     OP_NEEDS_LEADER) \
    X(KV_LOCK_HOLDERS,   kv_op_lock_holders,    READS,   BODY,    ONE,     HEADS,    YES,     OP_NEEDS_LEADER) \
    X(KV_LOCK_FIND,      kv_op_lock_find,       READS,   NONE,    ONE,     HEADS,    YES,     OP_NEEDS_LEADER) \
    X(KV_IF,             kv_op_if,              KEEPS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ELSE,           NULL,                  KEEPS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_IF_THEN,        kv_op_if_then,         BY_BODY, IF_THEN, SUB_OPS, SUB_OPS,  BY_BODY, OP_MANY_VALUES) \
    X(KV_LENGTH,         kv_op_length,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_FILLED,         kv_op_length,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_USAGE,          kv_op_usage,           READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_STORED_VERSION, kv_op_version,         READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_XCONSUMER_LOAD, kv_op_xconsumer_load,  GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SAMPLE,         kv_op_sample,          READS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_EVICT,          kv_op_evict,           SHRINKS, PAIRS,   ONE,     HEADS,    YES,     0) \
    X(KV_LPUSH,          kv_op_lpush,           GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LPOP,           kv_op_lpop,            SHRINKS, LIST,    ONE,     HEADS,    YES,     OP_MANY_VALUES) \
    X(KV_LMOVE,          kv_op_lmove,           GROWS,   TWO,     ONE,     HEADS,    YES,     0) \
    X(KV_LRANGE,         kv_op_lrange,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LINDEX,         kv_op_lindex,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LSET,           kv_op_lindex,          GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LINSERT,        kv_op_linsert,         GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LREM,           kv_op_lrem,            SHRINKS, FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LTRIM,          kv_op_lrange,          SHRINKS, FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_LPOS,           kv_op_lpos,            READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZADD,           kv_op_zadd,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_ZREM,           kv_op_zrem,            SHRINKS, FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_ZSCORE,         kv_op_zscore,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZRANK,          kv_op_zrank,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZRANGE,         kv_op_zrange,          READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZREMRANGE,      kv_op_zrange,          SHRINKS, FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZRANGESTORE,    kv_op_zrangestore,     GROWS,   TWO,     ONE,     HEADS,    YES,     OP_OWN_ENTRY | OP_DELETES_WHOLE) \
    X(KV_ZPOP,           kv_op_zpop,            SHRINKS, LIST,    ONE,     HEADS,    YES,     OP_MANY_VALUES) \
    X(KV_ZRANDMEMBER,    kv_op_zrandmember,     READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZSCAN,          kv_op_zscan,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZRANK_SCORE,    kv_op_zrank,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_ZCOMBINE,       kv_op_zcombine,        READS,   LIST,    ONE,     HEADS,    YES,     0) \
    X(KV_ZSTORE,         kv_op_zcombine,        GROWS,   LIST,    ONE,     HEADS,    YES,     OP_OWN_ENTRY | OP_DELETES_WHOLE) \
    X(KV_PFADD,          kv_op_pfadd,           GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_PFCOUNT,        kv_op_pfunion,         READS,   LIST,    ONE,     HEADS,    YES,     0) \
    X(KV_PFMERGE,        kv_op_pfunion,         GROWS,   LIST,    ONE,     HEADS,    YES,     0) \
    X(KV_HEXPIRE,        kv_op_hexpire,         NOTES,   FIRST,   ONE,     HEADS,    YES,     OP_SETS_DEADLINES) \
    X(KV_HGETEX,         kv_op_hgetex,          NOTES,   FIRST,   ONE,     HEADS,    NO,      OP_SETS_DEADLINES) \
    X(KV_HGETDEL,        kv_op_hgetex,          SHRINKS, FIRST,   ONE,     HEADS,    NO,      0) \
    X(KV_HSETEX,         kv_op_hsetex,          GROWS,   FIRST,   ONE,     HEADS,    YES,     OP_SETS_DEADLINES) \
    X(KV_HTTL,           kv_op_httl,            READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HDEADLINES,     kv_op_hdeadlines,      READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_HSCAN_FIELDS,   kv_op_hscan,           READS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_WRITTEN,        kv_op_written,         READS,   NONE,    ONE,     HEADS,    YES,     0) \
    X(KV_HSET_ORDERED,   kv_op_hset,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HMSET_ORDERED,  kv_op_hset,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HSETNX_ORDERED, kv_op_hset,            GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HINCR_ORDERED,  kv_op_hincr,           GROWS,   FIRST,   ONE,     FIELDS,   YES,     0) \
    X(KV_HINCR_FLOAT_ORDERED, NULL,             GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_HSETEX_ORDERED, kv_op_hsetex,          GROWS,   FIRST,   ONE,     HEADS,    YES,     OP_SETS_DEADLINES) \
    X(KV_JSON_READ,      kv_op_json_read,       READS,   BODY,    ONE,     HEADS,    YES,     0) \
    X(KV_JSON_WRITE,     kv_op_json_write,      GROWS,   FIRST,   ONE,     HEADS,    YES,     0) \
    X(KV_SPOP_BUCKETS,   kv_op_spop,            SHRINKS, FIRST,   ONE,     HEADS,    YES,     OP_MANY_VALUES)

/* opcode, function (NULL: the leader answers from its memory), effect, timestamps, handover, traits */
#define TXN_OPS(X) \
    X(TXN_OP_READ,          txn_op_read,          READS,   ONE,   SERVED,   0) \
    X(TXN_OP_SCAN,          txn_op_scan,          READS,   ONE,   SERVED,   0) \
    X(TXN_OP_ELEMENTS,      txn_op_elements,      READS,   ONE,   SERVED,   0) \
    X(TXN_OP_TIME,          txn_op_time,          READS,   ONE,   SERVED,   0) \
    X(TXN_OP_RECORDS,       txn_op_records,       READS,   ONE,   ALWAYS,   0) \
    X(TXN_OP_LOCK,          txn_op_read,          READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_LOCK_RANGE,    txn_op_lock_range,    READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_ALIVE,         NULL,                 READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_RELEASE,       NULL,                 READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_UNLOCK,        NULL,                 READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_RECLAIM,       NULL,                 READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_LOCKS,         NULL,                 READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_PREPARE,       txn_op_prepare,       BY_BODY, ONE,   SERVED,   OP_HAS_ITEMS | OP_MAY_BE_BULK) \
    X(TXN_OP_COMMIT,        txn_op_commit,        BY_BODY, PIECE, SERVED,   OP_HAS_ITEMS | OP_APPLIES_PIECE) \
    X(TXN_OP_RESOLVE,       txn_op_resolve,       KEEPS,   PIECE, ALWAYS,   OP_APPLIES_PIECE | OP_MAY_BE_BULK | OP_AFTER_DROP) \
    X(TXN_OP_SETTLE,        txn_op_settle,        KEEPS,   ONE,   ALWAYS,   OP_AFTER_DROP) \
    X(TXN_OP_FORGET,        txn_op_forget,        KEEPS,   ONE,   ALWAYS,   OP_AFTER_DROP) \
    X(TXN_OP_HELD_TIME,     txn_op_held_time,     READS,   ONE,   ALWAYS,   0) \
    X(TXN_OP_EXPORT,        txn_op_export,        READS,   ONE,   READABLE, OP_AFTER_DROP) \
    X(TXN_OP_IMPORT,        txn_op_import,        GROWS,   PIECE, IDLE,     0) \
    X(TXN_OP_CONFIRM,       txn_op_confirm,       READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_RUN,           txn_op_run,           GROWS,   PIECE, REFUSED,  OP_OWN_ENTRY) \
    X(TXN_OP_CLONE,         txn_op_clone,         GROWS,   ONE,   REFUSED,  OP_OWN_ENTRY) \
    X(TXN_OP_HOLD,          txn_op_hold,          KEEPS,   ONE,   ALWAYS,   0) \
    X(TXN_OP_VERSIONS,      txn_op_versions,      READS,   ONE,   SERVED,   OP_AFTER_DROP) \
    X(TXN_OP_ERASE,         txn_op_erase,         SHRINKS, ONE,   REFUSED,  OP_OWN_ENTRY) \
    X(TXN_OP_ERASE_HISTORY, txn_op_erase_history, SHRINKS, ONE,   REFUSED,  OP_OWN_ENTRY) \
    X(TXN_OP_CHANGED,       txn_op_changed,       READS,   ONE,   SERVED,   OP_AFTER_DROP) \
    X(TXN_OP_WRITTEN,       txn_op_written,       READS,   ONE,   SERVED,   0) \
    X(TXN_OP_READ_AT,       txn_op_read_at,       READS,   ONE,   SERVED,   0) \
    X(TXN_OP_AWAIT,         txn_op_await,         READS,   ONE,   SERVED,   0) \
    X(TXN_OP_DRAW,          txn_op_draw,          READS,   ONE,   SERVED,   0) \
    X(TXN_OP_BUNDLE,        NULL,                 READS,   ONE,   SERVED,   OP_USES_LOCKS) \
    X(TXN_OP_LOCK_FREE,     NULL,                 READS,   ONE,   SERVED,   OP_USES_LOCKS)

/* opcode, function, effect, traits */
#define CATALOG_OPS(X) \
    X(CATALOG_INIT,               change_run_init,               GROWS, OP_BEFORE_INIT) \
    X(CATALOG_JOIN,               run_join,                      GROWS, 0) \
    X(CATALOG_NODE_STATE,         change_run_node_state,         GROWS, 0) \
    X(CATALOG_PARTITION,          change_run_partition,          GROWS, 0) \
    X(CATALOG_SETTING,            run_setting,                   GROWS, 0) \
    X(CATALOG_READ,               run_read,                      READS, OP_BEFORE_INIT) \
    X(CATALOG_SPLIT,              change_run_split,              GROWS, 0) \
    X(CATALOG_SPLIT_END,          change_run_split_end,          GROWS, 0) \
    X(CATALOG_TABLE_CREATE,       run_table_create,              GROWS, 0) \
    X(CATALOG_TABLE_ALTER,        change_run_table_alter,        GROWS, 0) \
    X(CATALOG_TABLE_DROP,         change_run_table_drop,         GROWS, 0) \
    X(CATALOG_MOVE,               change_run_move,               GROWS, 0) \
    X(CATALOG_RECOVER,            change_run_recover,            GROWS, 0) \
    X(CATALOG_REPARTITION,        change_run_repartition,        GROWS, 0) \
    X(CATALOG_REPARTITION_STEP,   change_run_repartition_step,   GROWS, 0) \
    X(CATALOG_REPARTITION_CANCEL, change_run_repartition_cancel, GROWS, 0) \
    X(CATALOG_MERGE,              change_run_merge,              GROWS, 0) \
    X(CATALOG_TABLE_FULL,         change_run_table_full,         GROWS, 0) \
    X(CATALOG_ASSIGN,             change_run_assign,             GROWS, 0) \
    X(CATALOG_TAKEOVER,           change_run_takeover,           GROWS, 0) \
    X(CATALOG_REPLACE,            change_run_replace,            GROWS, 0) \
    X(CATALOG_RELEASE,            change_run_release,            GROWS, 0) \
    X(CATALOG_TERM,               change_run_term,               GROWS, 0) \
    X(CATALOG_TERM_END,           change_run_term_end,           GROWS, 0) \
    X(CATALOG_SALT,               change_run_salt,               GROWS, 0) \
    X(CATALOG_UNSALT,             change_run_unsalt,             GROWS, 0) \
    X(CATALOG_SALT_STEP,          change_run_salt_step,          GROWS, 0) \
    X(CATALOG_FOUND,              change_run_found,              GROWS, OP_BEFORE_INIT) \
    X(CATALOG_RAISE_VERSION,      change_run_raise_version,      GROWS, 0) \
    X(CATALOG_REJOIN,             run_rejoin,                    GROWS, 0) \
    X(CATALOG_ACCESS,             change_run_access,             GROWS, 0) \
    X(CATALOG_HOLD,               change_run_hold,               GROWS, 0) \
    X(CATALOG_HOMES,              change_run_homes,              GROWS, 0) \
    X(CATALOG_HOMED_CREATE,       run_homed_create,              GROWS, 0) \
    X(CATALOG_TABLE_PURGE,        change_run_table_purge,        GROWS, 0)

/* clang-format on */

#endif
