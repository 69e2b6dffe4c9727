#!/usr/bin/python3
"""A client whose encoding is not UTF-8 gets the same bytes and errors as from PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import struct
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from raw_postgres import Wire, bind, execute, parse, query  # noqa: E402
from recording import RecordedPostgres, opens_session, recorded  # noqa: E402
from shared_cluster import shared_cluster  # noqa: E402

# A word in each, with Python's name of the encoding. The second byte of 表 in SJIS, and of 功 in BIG5, is a backslash.
WORDS = {"LATIN1": ("latin1", "éß"), "latin-9": ("iso8859_15", "€é"), "WIN1251": ("cp1251", "Жя"),
         "koi8": ("koi8_r", "Жя"), "SJIS": ("cp932", "表ｱ"), "EUC_JP": ("euc_jp", "丂ｱ"), "BIG5": ("cp950", "功能"),
         "GBK": ("gbk", "乗中"), "EUC_CN": ("gb2312", "中文"), "EUC_KR": ("euc_kr", "한글"), "UHC": ("cp949", "똠글"),
         "GB18030": ("gb18030", "😀中")}
ONE_BYTE = [*(f"LATIN{n}" for n in range(1, 10)), *(f"ISO_8859_{n}" for n in range(5, 9)), "KOI8R", "KOI8U",
            *(f"WIN{n}" for n in (866, 874, 1250, 1251, 1252, 1254, 1255, 1256, 1257, 1258))]
SET_UP = """CREATE EXTENSION hstore; CREATE TABLE words (id int, word text);
CREATE FUNCTION character_of(byte int, encoding name) RETURNS text LANGUAGE plpgsql AS $$
DECLARE bytes bytea := set_byte('x', 0, byte);
BEGIN ASSERT convert_to(convert_from(bytes, encoding), encoding) = bytes; RETURN convert_from(bytes, encoding);
EXCEPTION WHEN untranslatable_character THEN RETURN '?'; END $$"""
BINARY_TYPES = {"text": "W", "name": "W", "json": '"W"', "jsonb": '{"W": "W"}', "text[]": "{W,NULL}", "hstore": "W=>W",
                "tsvector": "W:1", "tsquery": "W & x", "jsonpath": '$."W"', "words": "(1,W)"}
HEX = b"SELECT id, convert_to(word, 'UTF8') FROM words ORDER BY id"


@opens_session
def connect(port, encoding):
    return Wire(port, client_encoding=encoding)


@recorded
def ask(wire, *messages):
    """The answers, without what only one server can know: process ids, oids, and places in its source."""
    wire.send(*messages)
    answers = []
    for kind, body in wire.messages():
        if kind in "EN":
            body = b"|".join(sorted(field for field in body.split(b"\0") if field[:1] in (b"C", b"M", b"P", b"W")))
        answers.append(f"{kind}{body[4:] if kind == 'A' else body.split(bytes(1))[1] if kind == 'T' else body!r}")
    return answers


def same(wires, *messages):
    got, wanted = (ask(wire, *messages) for wire in wires)
    assert wanted == got, f"{messages!r:.300}\n  Cairn:      {got!r:.900}\n  PostgreSQL: {wanted!r:.900}"
    return got


def check_word(wires, word):
    same(wires, query(b"SELECT 'W' AS \"W\", length('W'), ARRAY['W'], pg_client_encoding()".replace(b"W", word)))
    same(wires, query(b"SELECT 'W', no_W".replace(b"W", word)))
    same(wires, query(b"LISTEN \"W\"; NOTIFY \"W\", 'W'; DO $$ BEGIN RAISE INFO 'W'; END $$".replace(b"W", word)))
    same(wires, parse(word, b"SELECT convert_to($1, 'UTF8')"), bind(word, word, [word]), execute(word), b"S")
    data = b"1\t" + word + b"\n"
    same(wires, query(b"TRUNCATE words; COPY words FROM STDIN; " + HEX + b"; COPY words TO STDOUT CSV"),
         *(b"d" + data[at:at + 1] for at in range(len(data))), b"d" + data, b"c")


def check_binary(wires, word):
    for name, text in BINARY_TYPES.items():
        value = f"'{text}'::{name}".encode().replace(b"W", word)
        messages = parse(b"", b"SELECT " + value), bind(b"", b"", binary=True), execute(b""), b"S"
        if name != "hstore":  # PostgreSQL sends the lengths that its parts had before the conversion
            same(wires, *messages)
        wires[0].send(*messages)
        [sent] = [body[6:] for kind, body in wires[0].messages() if kind == "D"]
        if name != "words":  # its binary form has oids
            same(wires, parse(b"", f"SELECT convert_to($1::{name}::text, 'UTF8')".encode()),
                 bind(b"", b"", [sent], binary=True), execute(b""), b"S")
    row = b"PGCOPY\n\377\r\n\0" + bytes(8) + struct.pack("!hiii", 2, 4, 1, len(word)) + word + b"\xff\xff"
    same(wires, query(b"TRUNCATE words; COPY words FROM STDIN BINARY; COPY words TO STDOUT BINARY;" + HEX),
         b"d" + row, b"c")


def check_faults(wires):
    for encoding, bad in (("WIN1252", b"\x81"), ("SJIS", b"\x81 "), ("SJIS", b"\xf0\x40"), ("EUC_JP", b"\xa4a"),
                          ("GB18030", b"\x81\x30\x20\x30"), ("EUC_KR", b"\x81\xa1")):
        same(wires, query(b"SET client_encoding = " + encoding.encode()))
        assert "C22" in same(wires, query(b"SELECT '" + bad + b"'"))[0]
        same(wires, query(b"COPY words FROM STDIN"), b"d1\ta\n2\tb\n3\t" + bad + b"\n4\td\n", b"c")
    same(wires, query(b"COPY words FROM STDIN"), b"d1\t\xb0", b"c")
    same(wires, query(b"BEGIN; SET client_encoding = LATIN1"))
    for statement in ("SELECT chr(n) FROM generate_series(254, 256) n", "COPY (SELECT chr(8364)) TO STDOUT",
                      "SELECT chr(8203)", "SELECT repeat(chr(233), 200000) || chr(8364)",
                      "SET client_encoding = nothing"):
        assert "C22" in same(wires, query(b"SAVEPOINT s; " + statement.encode()))[-2]
        same(wires, query(b"ROLLBACK TO s"))
    long = b"\xe9a" * 100000
    same(wires, query(b"SELECT '" + long + b"', md5('" + long + b"')"))
    same(wires, query(b"TRUNCATE words; COPY words FROM STDIN (ENCODING 'SJIS'); " + HEX),
         b"d1\t" + "表a".encode("cp932") * 20000 + b"\n", b"c")
    same(wires, query(b"ROLLBACK"))  # which reports the earlier encoding


def check_line_ends(wires):
    for options, data in (("", b"1\ta\r2\tb\\nc\r"), ("", b"1\ta\r2\tb"), ("", b"1\ta\r\n2\tb\r\n"), ("", b"1\ta\r"),
                          ("", b"1\ta\r\\.\r"), ("CSV HEADER", b'i,w\r1,"a\nb\rc"\r2,\r'), ("CSV", b'1,"\r"\n2,b\n')):
        for pieces in ([data], [data[at:at + 1] for at in range(len(data))]):
            same(wires, query(f"TRUNCATE words; COPY words FROM STDIN {options}; ".encode() + HEX),
                 *(b"d" + piece for piece in pieces), b"c")
    for options, data in (("", b"1\ta\r2\tb\n"), ("CSV", b"1,a\r2,b\n"), ("CSV", b"1,a\n2,b\r3,c\n")):
        assert "C22P04" in ask(wires[0], query(f"COPY words FROM STDIN {options}".encode()), b"d" + data, b"c")[1]


with shared_cluster(sys.argv[1]) as cluster, RecordedPostgres() as postgres:
    def sessions(encoding):
        return connect(cluster.port, encoding), connect(postgres.port, encoding)

    plain = sessions("UTF8")
    same(plain, query(SET_UP.encode()))
    for name in ONE_BYTE:
        same(plain, query(f"SELECT string_agg(character_of(n, '{name}'), '' ORDER BY n) "
                          "FROM generate_series(128, 255) n".encode()))
    for name, (codec, letters) in WORDS.items():
        both = sessions(name)
        check_word(both, letters.encode(codec))
        if name in ("LATIN1", "SJIS"):
            check_binary(both, letters.encode(codec))
    check_line_ends(plain)
    check_faults(plain)
    assert "C22023" in ask(plain[0], query(b"COPY words TO STDOUT (ENCODING 'nothing')"))[0]
    assert "C0A000" in ask(plain[0], query(b"SET client_encoding = JOHAB"))[0]
    assert "C22P05" not in ask(plain[0], query(b"DO $$ BEGIN RAISE '%', chr(128512); END $$"))[0]
