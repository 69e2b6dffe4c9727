"""Ordinary and extreme values of each of PostgreSQL's types, by pg_type.typname, to call functions with."""
# SPDX-License-Identifier: Apache-2.0
import random
import re

TEXTS = ["", "a", "b", "héllo wörld", " a,b ", "12", "%a_", "(a)|l+", "day", "year", "i", "hex", "UTC", "YYYY-MM-DD",
         "990.9"]
MOMENTS = ["2024-02-29 13:14:15.678", "1969-12-31 23:59:59.5", "2000-01-01", "0044-03-15 12:00 BC", "2024-11-03 01:30"]
DOCUMENTS = ['{"a": {"b": null}, "b": [1, 2]}', "null", "1.50", '"a"', "true", "[]", "{}", '[1, "a", [null]]']
NUMBER_RANGES = ["[1,5)", "empty", "(,3]", "[5,9]", "[2,)"]
DATE_RANGES = ["[2000-01-01,2000-02-01)", "empty", "(,2024-02-29]"]
RANGES = {"int4": NUMBER_RANGES, "int8": NUMBER_RANGES, "num": NUMBER_RANGES,
          "date": DATE_RANGES, "ts": DATE_RANGES, "tstz": DATE_RANGES}

SAMPLES = {
    "bool": ["t", "f"],
    "int2": ["1", "0", "-1", "7", "32767", "-32768"],
    "int4": ["1", "0", "2", "-1", "3", "12", "-7", "2147483647", "-2147483648"],
    "int8": ["1", "0", "-1", "20", "9223372036854775807", "-9223372036854775808"],
    "numeric": ["2.5", "0", "1", "-1", "0.50", "-12.345", "10", "0.000012", "123456789012345678901234.5", "NaN",
                "Infinity"],
    "float4": ["1", "0", "-2.5", "0.1", "3e38", "NaN", "-Infinity"],
    "float8": ["0.5", "0", "1", "-1", "2.5", "-30", "1e-300", "1.5e300", "NaN", "Infinity"],
    "money": ["12.34", "0", "-$1,234,567.895", "(0.01)", "1", "100120", "92233720368547758.07"],
    "text": TEXTS, "varchar": TEXTS, "cstring": TEXTS, "name": ["UTF8", "a"], "bpchar": ["a  ", "", "b"],
    "char": ["a", "B"], "refcursor": ["a"], "bytea": ["a", "", r"\x00ff61", "ab%"],
    "bit": ["1010", "0110", "1", ""], "varbit": ["1010", "0110", "1", ""],
    "date": [*MOMENTS, "infinity"], "timestamp": [*MOMENTS, "-infinity"], "timestamptz": [*MOMENTS, "infinity"],
    "time": ["13:14:15.678", "00:00", "24:00"], "timetz": ["00:00+05:30", "23:59:59-08"],
    "interval": ["1 day", "0", "-1 month 3 days", "1 year 2 months -3 days 04:05:06.7", "100 hours", "-00:00:00.5"],
    "json": DOCUMENTS, "jsonb": DOCUMENTS, "jsonpath": ["$.b[*]", "$.b[0] == 1", "strict $.c"],
    "xml": ["<a b='1'>x &amp; y</a>", "text<b/>", "", "<?xml version='1.0'?><a/>", "<!DOCTYPE a><a/>",
            "<?xml version='1.0' encoding='UTF-8' standalone='yes'?>\n<a>é</a>"],
    "inet": ["10.1.2.3", "10.1.2.3/8", "::1/64"], "cidr": ["10.0.0.0/8"],
    "macaddr": ["08:00:2b:01:02:03", "0800.2B01.02ff", "ffffff-000000", "8-0-2b-1-2-3"],
    "macaddr8": ["08:00:2b:01:02:03:04:05", "08002b010203", "ff00.2bff.fe01.0203"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "017f22e2-79b0-7cc3-98c4-dc0c0c07398f",
             "c232ab00-9414-11ec-b3c8-9f6bdeced846", "00000000-0000-0000-0000-000000000000"],
    "oid": ["0", "4294967295"], "xid": ["3", "7"], "xid8": ["3", "18446744073709551615"], "cid": ["0", "1"],
    "tid": ["(0,1)"], "oidvector": ["1 2", "1 3"], "int2vector": ["1 2"], "void": [""],
    "regclass": ["pg_class"], "regtype": ["int4"], "regnamespace": ["pg_catalog"], "regproc": ["array_in"],
    "regprocedure": ["enum_in(cstring,oid)"], "regrole": ["-"], "regoper": ["0"], "regoperator": ["0"],
    "regcollation": ['"C"'], "regconfig": ["simple"], "regdictionary": ["simple"],
    "tsvector": ["a:1 b:2A", "", "b cat:3"], "tsquery": ["a", "a & !b", "a <-> b:*", "b | cat"],
    "point": ["(1,2)", "0,0", "(3, 2)", "(-1.5,0.25)", "(1,1)", "(4,4)"],
    "lseg": ["[(0,0),(4,4)]", "(0,2),(3,2)", "1,-1,1,5", "((5,6),(7,8))", "[(1,1),(2,1.5)]"],
    "line": ["{1,-1,0}", "[(0,2),(3,2)]", "{1,0,-1}", "{2,2,-30}", "{2,-2,1}"],
    "box": ["(0,0),(4,4)", "((1,2),(3,1))", "5,6,7,9", "(4,0),(6,4)", "(-3,-3),(-1,-2)"],
    "path": ["((0,0),(4,0),(4,4))", "[(0,2),(3,2),(3,7)]", "10,10,12,11", "[(1,1),(1,2)]"],
    "polygon": ["((0,0),(4,0),(4,4),(0,4))", "(1,1),(3,1),(2,3)", "5,6,7,6,9,9", "((0,0),(4,0),(4,4),(2,1),(0,4))",
                "((4,4),(4,0),(0,0),(0,4))"],
    "circle": ["<(0,0),5>", "((1,2),1)", "9,9,0.5", "(3,2),1"],
    "_text": ["{a}", "{}", "{a,b}", "{b,0}", "{2,0}", "{a,NULL}"], "_char": ["{a}"], "_cstring": ["{3}", "{5,2}"],
    "_int4": ["{1}", "{}", "{2,1,NULL}", "{{1,2},{3,4}}", "[0:1]={2,3}"], "_int8": ["{2,7}", "{0,0}", "{1}"],
    "_float4": ["{0.1,0.2,0.4,1}"], "_float8": ["{2,3,0.5}", "{0,0,0}", "{2,3,0.5,8,2,1}", "{0.25,1}"],
    "_interval": ["{1 day,2 us}"], "mood": ["calm", "glad"], "pair": ["(1,a)", "(1,b)", "(,a)"],
    **{f"{kind}range": ranges for kind, ranges in RANGES.items()},
    **{f"{kind}multirange": [f"{{{one}}}" for one in ranges] for kind, ranges in RANGES.items()},
}
OWN_TYPES = "CREATE TYPE mood AS ENUM ('glad', 'calm'); CREATE TYPE pair AS (a int, b text)"
STAND_INS = {"anyelement": "int4", "anynonarray": "int4", "any": "numeric", "anyarray": "_int4", "anyenum": "mood",
             "anyrange": "int4range", "anymultirange": "int4multirange", "record": "pair", "anycompatible": "int4",
             "anycompatiblenonarray": "int4", "anycompatiblearray": "_int4", "anycompatiblerange": "int4range",
             "anycompatiblemultirange": "int4multirange"}

# Other values for some functions: those that mean something to them, and none that takes PostgreSQL a gigabyte.
SPECIAL_SAMPLES = [
    (r"repeat|[lr]pad|round|trunc|polygon", "int4", ["2", "0", "-1", "12"]),
    (r"numeric(_in|typmodout)?", "int4", ["-1", str((5 << 16 | 2) + 4)]),
    (r"interval(_in|typmodout)?", "int4", ["-1", str(0x7fff << 16 | 2), str(8 << 16 | 0xffff)]),
    (r"(bpchar|varchar|bit|varbit|time|timetz|timestamp|timestamptz)(_?in|typmodout)?", "int4", ["5", "6"]),
    (r"intervaltypmodin", "_cstring", ["{8}", "{32767,2}"]),
    (r"convert.*|length", "name", ["UTF8", "LATIN1", "win1251"]),
    (r"xml.*", "text", [*SAMPLES["xml"], "<a>", "a--b", "</a><a>", "<a/><b/>", "&x;"]),
    (r"ts_headline", "text", ["MaxWords=20", "StartSel=a"]),
    (r"date_add|date_subtract|generate_series", "text", ["Europe/Warsaw", "UTC", "a"]),
    (r"pg_input_.*", "text", ["text", "int4", "varchar(4)", "bool"]),
    (r"point|circle", "float8", ["0.5", "0", "2.5", "30"]),
]


def literal(type_name: str, text: str | None) -> str:
    quoted = "NULL" if text is None else "'" + text.replace("'", "''") + "'"
    return f'{quoted}::"{type_name}"'


def argument(function: str, type_name: str, chance: random.Random | None) -> str:
    """Without `chance`, it is the most ordinary value."""
    type_name = STAND_INS.get(type_name, type_name)
    special = [texts for names, of, texts in SPECIAL_SAMPLES if of == type_name and re.fullmatch(names, function)]
    texts = special[0] if special else SAMPLES.get(type_name)
    if not texts:
        return literal(type_name, None) if type_name.startswith("pg_") and type_name != "pg_node_tree" else "NULL"
    if chance is None:
        return literal(type_name, texts[0])
    return literal(type_name, None if chance.random() < 0.03 else chance.choice(texts))
