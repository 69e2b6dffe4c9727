/* findings.h - what a check of a table or a collection has found, and the comparison of one index with its rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   decides what stored entries mean; the caller reads them. For each entry that a row should have, the caller
 *            looks up its key and calls index_audit_entry. Then it counts the entries that the index has. Those that no
 *            row has claimed are stray, so no entry needs to be followed back to its row.
 * Ownership: findings and their texts lie in `arena`. An audit needs index_audit_end.
 * Threading: any; it has no effects. */
#ifndef CAIRN_ROWSET_FINDINGS_H
#define CAIRN_ROWSET_FINDINGS_H

#include "base/map.h"
#include "rowset/entries.h"

enum problem {
    PROBLEM_DUPLICATE_KEYS,   /* rows share a key of a unique index */
    PROBLEM_MISSING_ENTRIES,  /* a read through the index misses rows */
    PROBLEM_STRAY_ENTRIES,    /* entries that no row should have */
    PROBLEM_NOT_VALID,        /* the index is kept up, but not read */
    PROBLEM_VIOLATED,         /* rows break a constraint */
    PROBLEM_WRONG_VALUES,     /* a generated column is not what its expression gives */
    PROBLEM_WRONG_KEYS,       /* rows are stored under other keys than their own */
    PROBLEM_NOT_COMPUTABLE,   /* an expression fails */
    PROBLEM_OTHER_ICU,        /* another version of ICU made the keys, so the entries were not compared */
    PROBLEM_OTHER_ZONE_RULES, /* likewise, other time zone rules did */
    PROBLEM_OUTDATED,         /* a function of the index has been corrected since it was built */
};
const char *problem_name(enum problem problem);

struct check_finding {
    const char *object; /* the name of an index, a constraint or a column; NULL for the table itself */
    bool of_index;
    enum problem problem;
    uint64_t count;      /* of rows or entries */
    const char *example; /* the first row, or NULL; the caller sets it */
};

struct findings {
    struct arena *arena;
    struct check_finding *items;
    size_t count;
};

/* Adds to the count of a finding, which is made if it is new. The result is valid until the next call. */
struct check_finding *findings_note(struct findings *findings, const char *object, bool of_index, enum problem problem,
                                    uint64_t count);

/* Zero but for the first two fields at the start. */
struct index_audit {
    struct findings *findings;
    const char *name;
    uint64_t claimed;     /* stored entries that are right */
    struct map unclaimed; /* hashes of the unique keys that rows should have and don't */
};

enum stored_entry {
    STORED_ABSENT,
    STORED_RIGHT,
    STORED_FOR_DUPLICATE, /* it names another row, which should have this key too */
    STORED_FOR_OTHER,     /* it names a row that does not exist, or that should not have it */
};

/* Returns the finding that the entry adds to, or NULL if it is right. */
struct check_finding *index_audit_entry(struct index_audit *audit, const struct index_entry *entry,
                                        enum stored_entry stored);
void index_audit_count(struct index_audit *audit, uint64_t stored_count); /* after the last row */
void index_audit_end(struct index_audit *audit);

#endif
