"""MkDocs calls these, so that the pages need nothing that plain Markdown lacks."""
# SPDX-License-Identifier: Apache-2.0
import json
import posixpath
import re
from pathlib import Path
from typing import Any

INDEX = "README.md"
LINK = re.compile(r"\[((?:`[^`]*`|[^][`])+)\]\(([^)\s#:]+)(#[^)\s]*)?\)")
CODE = re.compile(r"(^ *```.*?^ *```)", re.M | re.S)


def is_in_site(path: str) -> bool:
    """The internals are for those who have the source, and would crowd the results of a search."""
    return not path.startswith(("../", "internals/"))


def on_config(config: Any) -> None:
    """The navigation follows the index: each of its tables is a section, under the heading above it."""
    _, start, *chapters = re.split(r"^#+ ", Path(config.docs_dir, INDEX).read_text(), flags=re.M)
    config.nav = [{"Index": INDEX}, *pages_of(start)]
    for chapter in chapters:
        tables = re.findall(r"^\| (.*?) \|.*\n((?:\|.*\n)+)", chapter, flags=re.M)
        sections = [{title: pages_of(rows)} for title, rows in tables]
        config.nav.append({chapter.split("\n")[0]: sections if len(sections) > 1 else pages_of(tables[0][1])})


def pages_of(table: str) -> list[str]:
    return [path for cell in re.findall(r"^\| (.*?) \|", table, flags=re.M) for _, path, _ in LINK.findall(cell)]


def on_files(files: Any, config: Any) -> None:
    for file in [file for file in files if not is_in_site(file.src_uri) or file.src_uri.endswith(".map")]:
        files.remove(file)


def on_page_markdown(markdown: str, page: Any, config: Any, files: Any) -> str:
    """A link that leaves the site becomes its text, with the file's path in the source."""
    def replace(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page.file.src_uri), link[2]))
        if is_in_site(path):
            return link[0]
        in_source = posixpath.normpath(f"docs/{path}")
        return f"`{in_source}`" if link[1].strip("`") == in_source else f"{link[1]} (`{in_source}` in the source)"

    return "".join(part if n % 2 else LINK.sub(replace, part) for n, part in enumerate(CODE.split(markdown)))


def on_post_build(config: Any) -> None:
    """A page that is opened from the disk may neither fetch the search's index nor load its worker, but may run a
    script. The theme takes both from `__search`."""
    site = Path(config.site_dir)
    worker, = site.glob("assets/javascripts/workers/search.*.js")
    index = site / "search" / "search_index.json"
    (site / "search" / "offline.js").write_text(
        f"var __search = {{ index: Promise.resolve({index.read_text()}),\n"
        f"  worker: URL.createObjectURL(new Blob([{json.dumps(worker.read_text())}])) }};\n")
    index.unlink()
