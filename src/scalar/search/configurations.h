/* configurations.h - text search configurations: which dictionaries each type of token goes through.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_SEARCH_CONFIGURATIONS_H
#define CAIRN_SCALAR_SEARCH_CONFIGURATIONS_H

#include "scalar/value/value.h"

/* As ts_token_type numbers them. */
enum token_type {
    TOKEN_TYPE_ASCIIWORD = 1,
    TOKEN_TYPE_WORD,
    TOKEN_TYPE_NUMWORD,
    TOKEN_TYPE_EMAIL,
    TOKEN_TYPE_URL,
    TOKEN_TYPE_HOST,
    TOKEN_TYPE_SFLOAT,
    TOKEN_TYPE_VERSION,
    TOKEN_TYPE_NUMPART,
    TOKEN_TYPE_PART,
    TOKEN_TYPE_ASCIIPART,
    TOKEN_TYPE_BLANK,
    TOKEN_TYPE_TAG,
    TOKEN_TYPE_PROTOCOL,
    TOKEN_TYPE_NUMHWORD,
    TOKEN_TYPE_ASCIIHWORD,
    TOKEN_TYPE_HWORD,
    TOKEN_TYPE_URL_PATH,
    TOKEN_TYPE_FILE,
    TOKEN_TYPE_FLOAT,
    TOKEN_TYPE_INT,
    TOKEN_TYPE_UINT,
    TOKEN_TYPE_ENTITY,
    TOKEN_TYPES
};

const char *token_type_alias(enum token_type type);
const char *token_type_description(enum token_type type);

/* A stemmer has the oid of its language's configuration. */
enum { OID_SIMPLE_DICTIONARY = 3765, OID_UNACCENT_DICTIONARY = 13099 };

/* The dictionaries that each type of token goes through, by their oids. A list ends at the first 0. */
enum { MAPPED_DICTIONARIES_MAX = 4 };
struct token_mapping {
    uint32_t dictionaries[TOKEN_TYPES][MAPPED_DICTIONARIES_MAX];
};

struct configuration {
    const char *name; /* also that of its Snowball stemmer, but for `simple` */
    const char *stop_words;
    bool refused;                        /* PostgreSQL has stop words for it, and Cairn has not */
    const struct token_mapping *mapping; /* of a user's, which has nothing else */
};

enum { OID_SIMPLE_CONFIGURATION = 3748, OID_FIRST_CONFIGURATION = 13100 };
const struct configuration *configuration_at(size_t number, uint32_t *out_oid); /* NULL past the end */
const struct configuration *configuration_of(struct sql_context *context, struct value oid);

void configuration_mapping(const struct configuration *configuration, struct token_mapping *out);
/* The configuration that treats words as this dictionary does; NULL for unaccent, and if there is no such dictionary. */
const struct configuration *configuration_of_dictionary(uint32_t oid);

#endif
