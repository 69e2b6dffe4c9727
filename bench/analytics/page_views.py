"""Page views for clicks_bench.py, as SQL that DuckDB runs: the same rows every time, for ClickBench's table.

Sites, visitors, pages and phrases are skewed, and the counts of distinct values grow with the rows: a visitor for six
rows, a page for five. One row in eight has a search phrase. The rows are in the order of site and day. A column that
no query names gets a skewed value of its type, mostly zero or empty.
"""
# SPDX-License-Identifier: Apache-2.0
import random
import zlib

PART_ROWS = 500_000
SITE, VISITOR, PAGE_HASH, REFERER_HASH = 62, 435090932899640449, 2868770270353813622, 3594120000172545465  # asked for


def uniform(salt: str, of: str = "i") -> str:
    """From 0 to below 1. It depends only on the salt and on the value of the expression `of`."""
    return f"((hash(hash({of}) // 2 + {zlib.crc32(salt.encode())}) >> 11) / 9007199254740992.0::double)"


def skewed(salt: str, count: int, power: float, of: str = "i") -> str:
    """From 0 to below count. Zero has the share count ** (-1 / power)."""
    return f"floor({count} * pow({uniform(salt, of)}, {power}))::bigint"


def sometimes(salt: str, share: float, value: str, otherwise: str, of: str = "i") -> str:
    return f"CASE WHEN {uniform(salt, of)} < {share} THEN {value} ELSE {otherwise} END"


def scattered(of: str, bits: int) -> str:
    return f"((hash({of} + (1::bigint << 40)) >> {64 - bits})::hugeint - {1 << (bits - 1)})::bigint"


def words(salt: str, of: str, least: int, most: int, alphabet: str, separator: str) -> str:
    rng = random.Random(alphabet)
    known = ["".join(rng.choices(alphabet, k=rng.randint(3, 9))) for _ in range(1000)]
    drawn = [f"{known}[1 + {skewed(f'{salt}{n}', len(known), 1.5, of)}]" for n in range(most)]
    optional = [sometimes(f"{salt}?{n}", 0.5, word, "NULL", of) for n, word in enumerate(drawn[least:])]
    return f"concat_ws('{separator}', {', '.join(drawn[:least] + optional)})"


def address(salt: str, of: str) -> str:
    host = f"'site' || {skewed(salt, 100000, 6, of)} || '.example'"
    return (f"{sometimes(salt + 's', 0.1, repr('https://'), repr('http://'), of)} || "
            f"{sometimes(salt + 'w', 0.3, repr('www.'), repr(''), of)} || "
            f"{sometimes(salt + 'g', 0.0003, repr('google.example'), host, of)} || '/' || "
            f"{words(salt, of, 2, 8, 'etaoinsrhdlucmfw', '/')} || '?id=' || hash({of}) || "
            + sometimes(salt + "q", 0.2, f"'&session=' || md5({of}::text) || md5(({of} + 1)::text)", "''", of))


def views(rows: int) -> str:
    """Makes the table `views` of what the other columns depend on. The site that the queries name has 1% of it."""
    site = sometimes("named", 0.01, str(SITE), f"100 + 37 * {skewed('site', 6500, 4, 'visitor')}")
    return (f"CREATE TEMPORARY TABLE views AS SELECT i, {skewed('visitor', rows // 6 + 1, 2)} AS visitor, "
            f"{site} AS site, {skewed('day', 31, 1)} AS day, {skewed('page', rows // 5 + 1, 4)} AS page, "
            f"{skewed('from', rows // 5 + 1, 4)} AS referer, {skewed('phrase', rows // 10 + 1, 2.5)} AS phrase, "
            f"{uniform('searched')} < 0.13 AS searched FROM range({rows}) t (i) ORDER BY site, day, visitor, i")


def named_columns(rows: int) -> dict[str, str]:
    letters = "оеаинтсрвлкмдпуя"
    time = f"timestamp '2013-07-01' + to_seconds(day * 86400 + {skewed('second', 86400, 1)})"
    title = (f"{words('title', 'page // 2', 4, 12, letters, ' ')} || "
             + sometimes("brand", 0.002, "' - Google'", "''", "page // 2"))
    return {
        "watchid": scattered("i", 64), "eventtime": time, "clienteventtime": time, "localeventtime": time,
        "eventdate": "date '2013-07-01' + day::int", "counterid": "site",
        "userid": f"CASE visitor WHEN {rows // 60} THEN {VISITOR} ELSE {scattered('visitor', 64)} END",
        "funiqid": scattered("-visitor", 64), "hid": scattered("i", 32),
        "clientip": scattered("visitor // 2", 32), "remoteip": scattered("visitor // 2", 32),
        "regionid": skewed("region", 9000, 6, "visitor"),
        "url": sometimes("blank", 0.001, "''", address("url", "page")),
        "referer": sometimes("direct", 0.19, "''", address("referer", "referer")),
        "originalurl": sometimes("original", 0.15, address("url", "page"), "''"),
        "title": sometimes("untitled", 0.15, "''", title),
        "urlhash": f"CASE page WHEN 0 THEN {PAGE_HASH} ELSE {scattered('page', 64)} END",
        "refererhash": f"CASE referer WHEN 0 THEN {REFERER_HASH} ELSE {scattered('referer', 64)} END",
        "searchphrase": f"CASE WHEN searched THEN {words('phrase', 'phrase', 2, 6, letters, ' ')} ELSE '' END",
        "searchengineid": f"CASE WHEN searched THEN 1 + {skewed('engine', 95, 10)} ELSE 0 END",
        "advengineid": sometimes("advert", 0.006, f"1 + {skewed('adverts', 18, 5)}", "0"),
        "traficsourceid": f"{skewed('source', 10, 3)} - 1",
        "mobilephone": sometimes("mobile", 0.056, f"1 + {skewed('maker', 44, 8, 'visitor')}", "0", "visitor"),
        "mobilephonemodel": sometimes("mobile", 0.056, f"'model ' || {skewed('model', 165, 12, 'visitor')}", "''",
                                      "visitor"),
        "resolutionwidth": f"1024 + {skewed('width', 2000, 4, 'visitor')}",
        "windowclientwidth": f"800 + {skewed('window', 1200, 2, 'visitor')}",
        "windowclientheight": f"400 + {skewed('height', 800, 2, 'visitor')}",
        **{name: sometimes(name, share, "1", "0") for name, share in
           {"isrefresh": 0.07, "dontcounthits": 0.09, "islink": 0.07, "isdownload": 0.007}.items()},
    }


def other_column(name: str, kind: str) -> str:
    share = (0.02, 0.1, 1)[zlib.crc32(name.encode()) % 3]
    if kind == "char":
        return f"chr(53 + {skewed(name, 5, 4)}::int)"
    if kind in ("text", "varchar"):
        return sometimes(name, share, f"'v' || {skewed(name + '.', 200, 5)}", "''")
    return sometimes(name, share, skewed(name + ".", 50 if kind == "smallint" else 20000, 4), "0")


def part(columns: list[tuple[str, str]], rows: int, first: int) -> str:
    """The query of PART_ROWS rows from `first` on. Columns are pairs of a name and a type, in lower case."""
    named = named_columns(rows)
    values = [f"({named.get(name) or other_column(name, kind)})::{kind} AS {name}" for name, kind in columns]
    return f"SELECT {', '.join(values)} FROM views WHERE rowid >= {first} AND rowid < {first + PART_ROWS}"
