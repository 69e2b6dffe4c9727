#!/usr/bin/python3
"""The manual builds as a site. Its links lead somewhere, it loads nothing from a server, and the navigation has every
page. Each page has the lists, tables and code that a CommonMark reader finds in it, as MkDocs' dialect differs."""
# test-build: none
# test-kind: compute
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from collections import Counter
from html.parser import HTMLParser
from pathlib import Path

from markdown_it import MarkdownIt

SITE = Path("build/site").resolve()
STRUCTURE = ("li", "ul", "ol", "pre", "tr", "td", "h2", "h3", "strong", "em")


class Page(HTMLParser):
    def __init__(self, html):
        super().__init__()
        self.ids, self.links, self.loads, self.navigation, self.tags = {""}, [], [], [], Counter()
        self.feed(html)

    def handle_starttag(self, tag, attributes):
        values = dict(attributes)
        self.tags[tag] += 1
        self.ids.add(values.get("id"))
        if address := values.get("href") or values.get("src"):
            (self.links if tag == "a" else self.loads).append(address)
            if "md-nav__link" in values.get("class", ""):
                self.navigation.append(address)


def problems_of(path):
    page = pages[path]
    for address in page.loads + [link for link in page.links if "://" not in link]:
        name, _, anchor = address.partition("#")
        target = (path.parent / name).resolve() if name else path
        if not target.exists() or (anchor and anchor not in pages[target].ids):
            yield f"{address} is not in the site"
    name = path.relative_to(SITE)
    if str(name) not in pages[SITE / "index.html"].navigation:
        yield "docs/README.md does not list it"
    source = Path("docs", "README.md" if str(name) == "index.html" else name.with_suffix(".md")).read_text()
    wanted = Page(MarkdownIt().enable("table").render(source)).tags
    found = Page(path.read_text().split("<article")[1].split("</article>")[0]).tags
    yield from (f"{found[tag]} of <{tag}>, and not {wanted[tag]}" for tag in STRUCTURE if found[tag] != wanted[tag])


subprocess.run(["./dev", "docs"], check=True)
pages = {path: Page(path.read_text()) for path in SITE.rglob("*.html") if path.name != "404.html"}
assert len(pages) > 50
sys.exit("\n".join(f"{path.relative_to(SITE)}: {problem}" for path in pages for problem in problems_of(path)) or 0)
