#!/usr/bin/python3
"""Random regular expressions give PostgreSQL's match and PostgreSQL's groups.

Usage: regex_test.py CAIRN [PATTERNS [SEED]]
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import random
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from cluster import by_tier  # noqa: E402
from recording import Digest, RecordedPostgres, opens_session, recorded  # noqa: E402
from shared_cluster import shared_cluster  # noqa: E402

ATOMS = ["a", "a", "b", "b", "é", ".", "[ab]", "[^a]", r"\w", r"\u0061"]
CONSTRAINTS = ["^", "$", r"\y", "(?=a)", "(?!b)", "(?<=a)", "(?=(b))"]
QUANTIFIERS = [""] * 8 + ["*", "+", "?"] * 2 + ["*?", "+?", "??", "{2}", "{0,2}", "{1,2}?", "{2,}", "{1,1}?"]
QUERY = "SELECT regexp_match(t, %s) FROM unnest(%s) t"
# This changes no match. But it is too much for backtracking on the bait, so an automaton takes over from there.
TRAP, BAIT = "(?=(?!(?:z|z)+y))", "z" * 30
LARGE = [  # each on 8 KB and much more of "lorem ipsum ", with a text after that
    ("t ~ '.*foo.*|bar'", "bar"), ("t ~ '.*foo.*|bar'", ""), ("t ~* '(.*foo.*|.*BAZ.*)$'", "baz"),
    ("substring(t FROM '.*foo.*|bar')", "bar"), ("regexp_replace(t, '.*foo.*|bar', 'x', 'g')", "bar bar"),
    ("regexp_match(t, '(.*)foo(.*)|(b)(ar)')", "bar"), ("regexp_match(t, '(.*?)(m+) (\\w*)!|bar')", "m x!"),
    ("t ~ '^(\\w+\\s?)*$'", "!"), ("t SIMILAR TO '%%a%%o%%m%%z|%%e%%e%%q'", "q"), ("t ~ '.*o.*e.*i.*z'", ""),
    ("regexp_count(t, '[a-z ]*foo|bar')", "barbar"), ("regexp_match(t, '^(?:(\\w+) )*(x|y)')", "x"),
    ("to_jsonb(t) @? '$ ? (@ like_regex \".*foo.*|bar\")'", "bar"),
]


def item(chance, depth):
    if chance.random() < 0.06:
        return chance.choice(CONSTRAINTS)
    is_group = depth > 0 and chance.random() < 0.5
    opening = chance.choice(["(", "(", "(", "(?:"])
    atom = opening + pattern(chance, depth - 1) + ")" if is_group else chance.choice(ATOMS)
    return atom + chance.choice(QUANTIFIERS)


def pattern(chance, depth):
    return "|".join("".join(item(chance, depth) for _ in range(chance.randint(1, 3)))
                    for _ in range(chance.choice([1, 1, 1, 2])))


def flat_pattern(chance):
    """Groups and repeated literals side by side, as in ^https?://(?:www[.])?([^/]+), where PCRE2's groups may do."""
    def run():
        atoms = ["a", "b", ".", "[ab]", "(?:ab)", "(?:ba)", "(?:a*b)", "(?:a?)"]
        return "".join(chance.choice(atoms) + chance.choice(["", "", "", "?", "*", "+", "{2}"])
                       for _ in range(chance.randint(1, 3)))
    return "".join(chance.choice(["{}", "({})", "({})", "(?:({}){})"]).format(run(), run())
                   for _ in range(chance.randint(2, 3)))


@recorded
def answers(cursor, expression, texts):
    try:
        cursor.execute(QUERY, (expression, texts))
    except psycopg2.Error as error:
        return error.pgcode
    return cursor.fetchall()


@opens_session
def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn")
    connection.autocommit = True
    return connection.cursor()


@recorded
def end_of_result(cursor, expression, end, repeats):
    cursor.execute(f"SELECT right(({expression})::text, 30) FROM (SELECT repeat('lorem ipsum ', %s) || %s) s (t)",
                   (repeats, end))
    return cursor.fetchall()


def check_large_texts(oracle, cairn):
    """PostgreSQL takes quadratic time for some of these, so it gets a short text, with an answer that ends alike."""
    for expression, end in LARGE:
        expected = end_of_result(oracle, expression, end, 20)
        for repeats in 700, by_tier(8000, 400000):
            assert end_of_result(cairn, expression, end, repeats) == expected, (expression, repeats)
    cairn.execute("SELECT regexp_instr(repeat('a', 200000) || 'xb', '(?=.*y)a|(?!.*x)b')")
    assert cairn.fetchall() == [(200002,)]


def check_junk(chance, cairn):
    """Whatever PCRE2 accepts, the automaton reads as PCRE2 does, or leaves to it."""
    pieces = [*"ab1é.^$|()[]{},*+?- \n", "(?:", "(?=", "(?<!", "{1,2}", "[^", "[:punct:]", r"\W", r"\y", r"\m",
              r"\Z", r"\x61", r"\u00", r"\0", r"\cA", r"\\", r"\]"]
    texts = ["", "ab", "A{1", "b a\n1", "é,]-", "\\aab"]
    for _ in range(by_tier(400, 5000)):
        flags = chance.choice(["", "(?i)", "(?n)", "(?x)"])
        junk = "".join(chance.choices(pieces, k=chance.randint(1, 6)))
        expression = f"{flags}{TRAP}(?:{junk})"
        expected, found = answers(cairn, expression, texts), answers(cairn, expression, [BAIT, *texts])
        assert found in (expected, "2201B") or found[1:] == expected, expression


def main(binary, count="2100", seed="1"):
    chance, differences = random.Random(seed), 0
    with RecordedPostgres() as postgres, shared_cluster(binary) as cluster:
        oracle, cairn = connect(postgres.port), connect(cluster.port)
        for number in range(int(count)):
            expression = flat_pattern(chance) if number % 3 == 2 else pattern(chance, 2)
            rows = 200 if number % 5 == 0 else 8  # so many get machine code, and some of them are equal
            texts = ["".join(chance.choices("aaabbé", k=chance.randint(0, 7))) for _ in range(rows)]
            if number % 2 == 1:
                expression, texts = TRAP + expression, [BAIT, *texts]
            if (expected := answers(oracle, expression, texts)) != (found := answers(cairn, expression, texts)):
                differences += 1
                cases = () if isinstance(expected, Digest) else zip(texts, expected, found)
                print(expression, next((case for case in cases if case[1] != case[2]), expected))
        check_large_texts(oracle, cairn)
        check_junk(chance, cairn)
        assert answers(cairn, "(a|ab)(c|bc)", ["abc"]) == [(["ab", "c"],)]
        assert answers(cairn, "(?=b)(ab)?b", ["ab"]) == [([None],)]
        assert answers(cairn, "(?x) ( a | a b ) (?#c) ( c | b c ) # comment", ["abc"]) == [(["ab", "c"],)]
        assert answers(cairn, r"(\w+) \1", ["a bb bb"]) == [(["bb"],)]
        assert answers(cairn, r"(a|b)\1", ["abb"]) == [(["b"],)]
        assert answers(cairn, r"(a|ab)(c|bc)(x)\3", ["abcxx"]) == "0A000"
        assert answers(cairn, r"((a)|b)*\1", ["abb"]) == "0A000"
        assert answers(cairn, r"^(.*?,)*(x|y)(.*)$", ["ab," * 30000 + "xz"]) == [(["ab,", "x", "z"],)]
        for expression in "(?i)[[:upper:]]+", "(?i)[^[:lower:]]", "[[:upper:]]":
            assert answers(cairn, expression, ["aB1", "é日"]) == answers(oracle, expression, ["aB1", "é日"]), expression
        for expression in r"(a)?\1*", r"^(a*)*\1", r"(a)(?:\1?){2}", r"(?:(a)|\1){2}":
            assert answers(cairn, expression, ["a"]) == "0A000", expression
        for expression in r"(.)\1+", r"(a)(?:b\1)*", r"\1(a)", r"(a\1)", "[(?i)]":
            texts = ["aB", "aaa", "ababa", "i"]
            assert answers(cairn, expression, texts) == answers(oracle, expression, texts), expression
        for expression in "a(?i)b", "a(?i:b)":  # errors in PostgreSQL, but 0.2.0 accepts them
            assert answers(cairn, expression, ["aB", "AB"]) == answers(oracle, "a[bB]", ["aB", "AB"]), expression
        # Machine code has a small stack, and leaves the last text to the interpreter.
        texts = [f"{number}x" for number in range(100)] + ["ab" * 20000 + "x"]
        assert answers(cairn, "^(?:[^x]|y)*(x)$", texts) == [(["x"],)] * len(texts)
        assert answers(cairn, "^(a+)+$", [*map(str, range(100)), "a" * 60 + "b"]) == [(None,)] * 101
        assert answers(cairn, r"^(a+)+\1$", ["a" * 60 + "b"]) == "2201B"
        # Rows that share their text, but not their other arguments, do not share a result.
        cairn.execute("SELECT regexp_instr('abab', p, 1 + i % 3) FROM generate_series(0, 59) i, "
                      "LATERAL (SELECT CASE i % 2 WHEN 0 THEN 'a' ELSE 'b' END AS p) s ORDER BY i")
        assert [row[0] for row in cairn.fetchall()] == [1, 2, 3, 2, 3, 4] * 10
    assert differences == 0, f"{differences} of {count} patterns differ"


if __name__ == "__main__":
    main(*sys.argv[1:])
