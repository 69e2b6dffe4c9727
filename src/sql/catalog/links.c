/* links.c - the links of an object, and the lists of objects that are made from links.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/links.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/hash.h"
#include "scalar/value/type.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/object.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/roles/listed_grants.h"

typedef const struct relation *object_pointer;

/* A literal may give a name at more than its stored length, so only the start of a word counts. */
enum { WORD_BYTES_MAX = 48 };

static uint32_t link_of_bytes(enum link_kind kind, uint32_t namespace_oid, struct bytes bytes)
{
    return (uint32_t)hash64(bytes, (uint64_t)namespace_oid << 8 | kind);
}

uint32_t link_of_name(enum link_kind kind, uint32_t namespace_oid, const char *name)
{
    return link_of_bytes(kind, namespace_oid, bytes_of(name, strnlen(name, NAME_BYTES_MAX + 1)));
}

uint32_t link_of_id(enum link_kind kind, uint64_t id) { return (uint32_t)hash_u64(id << 8 | kind); }

/* ---- words ---- */

static bool is_word_byte(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || (c & 0x80) != 0;
}

/* Moves past the next word. Quoting a name, as an identifier or in a literal, adds only bytes that are part of no word. So
 * a text that holds a name has all the name's words. */
static bool next_word(const char **text, uint32_t *out_link)
{
    uint8_t word[WORD_BYTES_MAX];
    size_t length = 0;
    const char *at = *text;
    while (*at != 0 && !is_word_byte(*at)) at++;
    for (; is_word_byte(*at); at++)
        if (length < sizeof word) word[length++] = (uint8_t)(*at >= 'A' && *at <= 'Z' ? *at + 32 : *at);
    *text = at;
    if (length > 0) *out_link = link_of_bytes(LINK_WORD, 0, bytes_of(word, length));
    return length > 0;
}

/* ---- the links of an object ---- */

static void add(struct buf *out, uint32_t link) { buf_put(out, &link, sizeof link); }

static void add_id(struct buf *out, enum link_kind kind, uint64_t id)
{
    if (id != 0) add(out, link_of_id(kind, id));
}

static void add_words(struct buf *out, const char *text)
{
    for (uint32_t link; text != NULL && next_word(&text, &link);) add(out, link);
}

static void add_parts(struct buf *out, const struct relation *object)
{
    for (size_t i = 0; i < object->column_count; i++) {
        const struct column *column = &object->columns[i];
        add_id(out, LINK_USES, type_object(column->type));
        add_id(out, LINK_USES, type_object(type_declared(TYPE_NONE, column->typmod)));
        if (column->type == TYPE_REGCONFIG || column->type == type_array_of(TYPE_REGCONFIG))
            add_id(out, LINK_USES, TYPE_REGCONFIG);
        if (column->collation >= OID_FIRST_USER) add_id(out, LINK_USES, column->collation);
        add_words(out, column->default_sql);
        add_words(out, column->generated_sql);
    }
    for (size_t i = 0; i < object->index_count; i++) {
        const struct index *index = &object->indexes[i];
        add(out, link_of_name(LINK_NAME, object->namespace_oid, index->name));
        for (size_t k = 0; k < index->key_count; k++) add_id(out, LINK_USES, index->keys[k].collation);
        add_id(out, LINK_PART, index->oid);
        add_id(out, LINK_STORAGE, index->storage_id);
        add_words(out, index->predicate_sql);
        for (size_t k = 0; k < index->key_count; k++) add_words(out, index->keys[k].expression_sql);
    }
    for (size_t i = 0; i < object->statistics_count; i++) {
        const struct statistics_object *statistics = &object->statistics[i];
        add(out, link_of_name(LINK_CONSTRAINT_NAME, statistics->namespace_oid, statistics->name));
        add_id(out, LINK_PART, statistics->oid);
        add_id(out, LINK_USES, statistics->namespace_oid);
        for (size_t k = 0; k < statistics->expression_count; k++) add_words(out, statistics->expressions[k]);
    }
    for (size_t i = 0; i < partition_expression_count(object); i++)
        add_words(out, object->partitioning->expressions[i].sql);
    for (size_t i = 0; i < object->constraint_count; i++) {
        const struct constraint *constraint = &object->constraints[i];
        if (constraint->name != NULL)
            add(out, link_of_name(LINK_CONSTRAINT_NAME, object->namespace_oid, constraint->name));
        add_id(out, LINK_PART, constraint->oid);
        add_id(out, LINK_PARENT, constraint->parent_oid);
        add_words(out, constraint->check_sql);
    }
}

static void add_routines(struct buf *out, const struct relation *object)
{
    for (size_t i = 0; i < object->trigger_count; i++) {
        add_id(out, LINK_PART, object->triggers[i].oid);
        if (object->triggers[i].is_constraint)
            add(out, link_of_name(LINK_CONSTRAINT_NAME, object->namespace_oid, object->triggers[i].name));
        add_id(out, LINK_USES, object->triggers[i].routine_oid);
        add_words(out, object->triggers[i].when_sql);
    }
    const struct routine *routine = object->routine;
    if (routine == NULL) return;
    add_id(out, LINK_USES, routine->result_relation);
    add_id(out, LINK_USES, type_object(type_declared(routine->result, routine->result_domain)));
    add_id(out, LINK_USES, routine->step_oid);
    add_id(out, LINK_USES, routine->final_oid);
    add_id(out, LINK_USES, type_object(routine->state_type));
    for (size_t i = 0; i < routine->parameter_count; i++) {
        add_id(out, LINK_USES, type_object(type_declared(routine->parameters[i].type, routine->parameters[i].domain)));
        add_words(out, routine->parameters[i].default_sql);
    }
}

static void add_operation(struct buf *out, const struct user_operator *operation)
{
    add(out, link_of_name(LINK_ROUTINE, 0, ""));
    add_id(out, LINK_USES, operation->routine_oid);
    add_id(out, LINK_USES, type_object(operation->left));
    add_id(out, LINK_USES, type_object(operation->right));
    add_id(out, LINK_USES, type_object(operation->result));
}

static int by_number(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

void links_of_object(const struct relation *object, struct buf *out)
{
    ASSERT(out->n == 0);
    if (object_is_operation(object)) add_operation(out, object->operation);
    else
        add(out,
            link_of_name(object_has_signature(object) ? LINK_ROUTINE : LINK_NAME, object->namespace_oid, object->name));
    add(out, link_of_id(LINK_NAMESPACE, object->namespace_oid));
    add_id(out, LINK_STORAGE, object->storage_id);
    add_id(out, LINK_USES, object->part_of);
    add_id(out, LINK_OWNER, object->sequence.owner_oid);
    if (object->kind == OBJECT_NAMESPACE && object->temporary) add(out, link_of_id(LINK_SHARD, object->owner_shard));
    if (object->placement.kind != PLACED_IN_DATABASE) add(out, link_of_id(LINK_PLACED, 0));
    if (object->ageing != NULL) add(out, link_of_id(LINK_AGEING, 0));
    if (object->cache->view_unsaved) add(out, link_of_id(LINK_UNSAVED, 0));
    for (size_t i = 0; i < object->depends_on_count; i++) add_id(out, LINK_USES, object->depends_on[i]);
    add_words(out, object_statements(object));
    add_parts(out, object);
    add_routines(out, object);
    listed_grants_put_links(object, out);

    uint32_t *links = BUF_ITEMS(*out, uint32_t);
    size_t count = BUF_COUNT(*out, uint32_t), kept = 1;
    qsort(links, count, sizeof *links, by_number);
    for (size_t i = 1; i < count; i++)
        if (links[i] != links[kept - 1]) links[kept++] = links[i];
    out->n = kept * sizeof *links;
}

/* ---- lists ---- */

/* The objects that have any of the links. */
static const struct relation *const *list_linked(struct sql_names *names, struct arena *arena, const uint32_t *links,
                                                 size_t link_count, size_t *out_count)
{
    object_pointer *objects = NULL;
    for (*out_count = 0;; ++*out_count) {
        const struct relation *lowest = NULL;
        for (size_t i = 0; i < link_count; i++) {
            uint32_t after = *out_count > 0 ? objects[*out_count - 1]->oid : 0;
            const struct relation *next = schema_next_linked(names, links[i], &after);
            if (next != NULL && (lowest == NULL || next->oid < lowest->oid)) lowest = next;
        }
        if (lowest == NULL) return objects;
        objects = arena_grow(arena, objects, *out_count, sizeof(object_pointer));
        objects[*out_count] = lowest;
    }
}

const struct relation *const *schema_linked(struct sql_names *names, struct arena *arena, uint32_t link,
                                            size_t *out_count)
{
    return list_linked(names, arena, &link, 1, out_count);
}

/* The link of the name's rarest word: the lists of all its words are read in turns, until one ends. False if it has no
 * word. A long name may have been cut inside its last word, which is therefore passed over. */
static bool rarest_word(struct sql_names *names, const char *name, uint32_t *out_link)
{
    uint32_t links[NAME_BYTES_MAX], after[NAME_BYTES_MAX] = {0};
    size_t count = 0;
    for (const char *at = name; count < NAME_BYTES_MAX && next_word(&at, &links[count]);)
        if (at - name <= WORD_BYTES_MAX || (count == 0 && is_word_byte(*name))) count++;
    if (count == 0) return false;
    size_t turn = 0;
    while (count > 1 && schema_next_linked(names, links[turn], &after[turn]) != NULL) turn = (turn + 1) % count;
    *out_link = links[turn];
    return true;
}

const struct relation *const *schema_spelling(struct sql_names *names, struct arena *arena, const char *name,
                                              size_t *out_count)
{
    uint32_t word;
    return rarest_word(names, name, &word) ? schema_linked(names, arena, word, out_count)
                                           : schema_objects(names, out_count);
}

const struct relation *const *schema_dependents(struct sql_names *names, struct arena *arena,
                                                const struct relation *object, size_t *out_count)
{
    if (object->kind == OBJECT_EXTENSION) return schema_objects(names, out_count);
    if (object->kind == OBJECT_NAMESPACE) /* its members, and the extensions that have theirs in it */
        return list_linked(names, arena,
                           (uint32_t[]){link_of_id(LINK_NAMESPACE, object->oid), link_of_id(LINK_USES, object->oid)}, 2,
                           out_count);
    uint32_t links[2] = {link_of_id(LINK_USES, object->oid)};
    return rarest_word(names, object->name, &links[1]) ? list_linked(names, arena, links, 2, out_count)
                                                       : schema_objects(names, out_count);
}

const struct relation *schema_next_child(struct sql_names *names, const struct relation *parent, uint32_t *position)
{
    if (parent->child_count >= CHILDREN_LISTED_MAX)
        return schema_next_linked(names, link_of_id(LINK_PARENT, parent->oid), position);
    const struct relation *child = NULL;
    while (child == NULL && *position < parent->child_count)
        child = schema_object(names, parent->children[(*position)++]);
    return child;
}
