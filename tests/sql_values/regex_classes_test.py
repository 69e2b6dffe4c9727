#!/usr/bin/python3
"""The classes of regular expressions, and the letters of other functions, are PostgreSQL's in every script."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import sys
import unicodedata

import psycopg2

from recording import Digest, RecordedPostgres, opens_session, recorded
from shared_cluster import shared_cluster

NAMED = "alpha alnum word upper lower space blank punct graph print cntrl xdigit ascii digit".split()
CLASSES = [*(f"[[:{name}:]]" for name in NAMED), r"\w", r"\W", r"\s", r"\S", r"\d", r"\D", r"[\W]", r"[^\W]", r"[\S]",
           r"[^\S]", r"[\D]", r"[^\D]", r"[\W_]", r"[^\W\d]", r"[]\W]", r"[^^\W]", r"[\s\S]", r"[\w-]", "[^[:punct:]]",
           "[[:punct:][:space:]]", "[^a[:punct:]]", r"[\W[:punct:]]", "(?i)[[:lower:]]", r"(?i)\w", r"(?n)[^\W]",
           r"(?x)[\s]"]
SAMPLES = ["दुनिया", "हिन्दी भाषा १२३", "தமிழ் மொழி", "ภาษาไทย ๑", "שָׁלוֹם", "مَرْحَبًا ١",
           "a²b ½ Ⅷ ⓐ", "e\u0301 x\u00a0y", "ǅa_b", "दुनिया दुनिया", ""]
EXPRESSIONS = [
    *(f"regexp_replace(t, '{edge}', '|', 'g')" for edge in [r"\y", r"\Y", r"\m", r"\M", "[[:<:]]", "[[:>:]]"]),
    r"regexp_split_to_array(t, '\W+')", r"regexp_match(t, '\y(\w+)\s+\1\y')", r"regexp_match(t, '([\W_]+?)(\w*)')",
    r"regexp_match(t, '(?<=\w)[[:punct:]](.)')", r"t SIMILAR TO '[[:alpha:]]+'", r"textregexeq(t, '^\w+$')",
    r"t::citext ~ '^\w+$'", r"regexp_replace(t::citext, '\W'::citext, '', 'g')",
    r"""to_jsonb(t) @? '$ ? (@ like_regex "^\\w+$")'""", "initcap(t)", "show_trgm(t)", "to_tsvector('simple', t)",
    "'दुनिया.தமி'::ltree",
    # So many boundaries are too large for PCRE2.
    r"substring(t FROM (SELECT string_agg('\yw' || i || '\y|', '') FROM generate_series(1, 400) i) || '\y\w+\y')",
]


@opens_session
def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn")
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute("CREATE EXTENSION citext; CREATE EXTENSION pg_trgm; CREATE EXTENSION ltree")
    return cursor


@recorded
def answers(cursor, expression, texts):
    try:
        cursor.execute(f"SELECT ({expression})::text FROM unnest(%s) t", (texts,))
    except psycopg2.Error as error:
        return [error.pgcode]
    return [row[0] for row in cursor.fetchall()]


def characters():
    """Of a long run, such as of ideographs, only the first. In pieces, so that the later ones get machine code."""
    def kind(code):
        return unicodedata.category(chr(code))
    codes = [code for code in [*range(1, 0xd800), *range(0xe000, 0x20010), *range(0xe0000, 0xe0200)]
             if code < 0x3400 or kind(code) not in ("Lo", "Cn", "Co") or kind(code - 1) != kind(code)]
    return ["".join(map(chr, codes[at:at + 500])) for at in range(0, len(codes), 500)]


def main(binary):
    differences, texts = 0, characters()
    with RecordedPostgres() as postgres, shared_cluster(binary) as cluster:
        oracle, cairn = connect(postgres.port), connect(cluster.port)
        for pattern in CLASSES:
            expression = f"regexp_replace(t, '{pattern}+', '', 'g')"
            expected, found = (answers(cursor, expression, texts) for cursor in (oracle, cairn))
            if expected != found:
                differences += 1
                unlike = () if isinstance(expected, Digest) else set("".join(expected)) ^ set("".join(found))
                print(pattern, "differs at", [f"{ord(c):04x}" for c in sorted(unlike)[:8]] or expected)
        for expression in EXPRESSIONS + [r"t ~ '[\w-a]'", r"t ~ '[a-\s]'", r"t ~ '[\W-a]'"]:
            if (expected := answers(oracle, expression, SAMPLES)) != (found := answers(cairn, expression, SAMPLES)):
                differences += 1
                print(f"{expression}: expected {expected}, found {found}")
    assert differences == 0, f"{differences} expressions differ"


main(*sys.argv[1:])
