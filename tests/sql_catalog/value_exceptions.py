"""Where Cairn's functions, operators, types and casts are not PostgreSQL's, and why.

Each list maps a reason to a pattern. An entry is written as `name(type,type) result`, where the name may be an
operator's sign, `cast` or `type`. docs/reference/sql-functions.md tells users the same.
"""
# SPDX-License-Identifier: Apache-2.0
import re

SHAPES = r"\b(point|lseg|line|box|path|polygon|circle)\b"

# These are left out.
NOT_CALLABLE = {
    "only PostgreSQL's C code can pass or take such a value": r"\b(internal|\w+_handler|pg_ddl_command)\b",
}

# Every use must fail with 0A000.
REFUSED = {
    "types that only PostgreSQL's own statistics, indexes and plug-ins have":
        r"\b_?(pg_ndistinct|pg_dependencies|pg_mcv_list|pg_brin_\w+|gtsvector|pg_ddl_command|\w+_handler"
        r"|event_trigger_(in|out))\b",
    "parts of PostgreSQL's indexes, constraints, languages and window frames":
        r"^(RI_FKey_|unique_key_recheck|gin_|spg_|bt\w*equalimage|\w+_validator|in_range|\w+range_(canonical|subdiff))",
    "hashes of PostgreSQL's layout of a value; those of integers and text exist":
        r"^(hash(?!int|oid(extended)?\(|text)|\w+_hash)",
    "input of a type that only an oid names, and the formats of types without values":
        r"^((array|record|range|multirange|enum|domain)_in|(any\w*|trigger|shell)_(in|out|send)"
        r"|unknown(in|out|send))\(",
    "rows have no page address, and no stored image to order by":
        r"^(?!type|cast).*\btid\b|record_?image(?!_eq|_ne)|^\*(<(?!>)|>)",
    "random() runs on several nodes, so no seed could repeat its values": r"^setseed",
    "transaction ids have no age; that of the catalogs' frozen id is 0": r"^age\(xid",
    "the steps of avg(interval) and any_value": r"^(interval_(accum|avg|combine)|any_value_transfn)",
    "XPath, and tables as XML": r"^(xpath|xmlexists|xmlvalidate|\w+_to_xml)",
    "the insides of text search": r"^ts_(debug|parse|token_type)",
    "they run only as triggers": r"^(tsvector_update_trigger|suppress_redundant_updates_trigger)",
    "PostgreSQL refuses it for UTF-8 too": r"^to_ascii",
}

# The values are not compared.
ONLY_TYPE = {
    "the clock": r"^(now|\w+_timestamp|timeofday)\(\)|^age\(\w+\)",
    "chance": r"^(random|gen_random_uuid|uuidv|array_sample|array_shuffle)",
    "the libraries' version": r"unicode_version",
    "many built-in objects have other oids": r"^cast\((int.|oid),reg(proc|oper|config|dict|coll)",
    "Cairn's own hash, which a release has promised": r"^hashtext",
}

# The values are compared to nine decimals.
ROUNDED = {"the last digit depends on the order of operations": SHAPES + r"|^a?(sin|cos|tan|cot|tan2)d\("}

# Queries that are not run.
DIFFERENT_CALLS = {
    "Cairn fails where PostgreSQL's result is meaningless":
        r"""(age|timezone|date_trunc)"\(.*infinity|make_interval.*21474|timezone"\('100 hours|right"\(.*-21474""",
    "Cairn converts between any two encodings": r"convert.*(win1251.*LATIN1|LATIN1.*win1251)",
    "PostgreSQL overflows on the way to a result": r"""^SELECT sum.*'9223[\d.]*'::"money"|width_bucket.*21474""",
    "PostgreSQL overflows": r"""^SELECT avg.*e300|"inet".*-9223372036854775808|_sum"\('-?9223""",
    "PostgreSQL 15 reads any text as the id 0, and Cairn keeps any text as a tid":
        r"""(x'|"(text|varchar|name|bpchar)")::"(xid|xid8|cid|tid)"$""",
    "a name that finds no object gives another SQLSTATE": r"""x'::"reg""",
    "digits in a text are an oid, as they are in a literal": r"""^(?=.*regclass).*'12'::"(text|varchar)""",
    "the unused scale of an infinity is 0": r"numeric_send.*Infinity",
    "thresholds in several dimensions give another SQLSTATE": r"width_bucket.*\{\{",
    'a "char" is ASCII': r"""'-\d+'::"int4"::"char"|"char"\('-""",
    "PostgreSQL lets only aggregates call these": r"intersect_agg_transfn|int4_avg_combine",
    "the flag b, and the calendar's fields of an interval, are refused":
        r"""regexp.*'b'|to_char.*"interval", '(i|héllo wörld)'""",
}

# These are matched with `catalog.column of entry`.
DIFFERENT_ROWS = {
    "the column tells how Cairn's own function behaves, on which stored indexes may rely":
        r"provolatile of (age|anytextcat|textanycat|convert_(from|to)|jsonb_object_agg|quote_\w+|timezone)\("
        r"|proisstrict of (array_to_string|\w+multirange|jsonb_delete)\(",
    "lc_monetary and xmloption have no effect": r"provolatile of .*(money|xml)",
    "one variadic function makes a multirange of any number of ranges":
        r"castfunc of .*multirange|row of \w+multirange\(\w+range\)",
    "one rule gives the estimators and related operators of shapes, where PostgreSQL leaves out many":
        r"opr(rest|join|com|negate) of .*" + SHAPES,
}


def reason(exceptions: dict[str, str], subject: str) -> str | None:
    return next((why for why, pattern in exceptions.items() if re.search(pattern, subject)), None)
