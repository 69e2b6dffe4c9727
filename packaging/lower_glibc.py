"""lower_glibc.py VERSION FILE: makes a 64-bit ELF file ask for no version of glibc after VERSION.

It prints the symbols that had such a version, and now have none. The caller must see to it that they exist.

The loader refuses a file that lists a version which glibc lacks, even if no symbol has it. patchelf can take the
version off a symbol, but not off that list. So the entry is overwritten with an older version of the same library.
"""
# SPDX-License-Identifier: Apache-2.0
import re
import struct
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

SHT_DYNSYM, SHT_GNU_VERNEED, SHT_GNU_VERSYM = 11, 0x6FFFFFFE, 0x6FFFFFFF
SYMBOL_BYTES = 24
UNVERSIONED = 1


class Section(NamedTuple):
    name: int
    type: int
    flags: int
    address: int
    offset: int
    size: int
    link: int  # the section of its strings
    info: int


class Need(NamedTuple):
    """An Elf64_Vernaux, after its place in the file."""
    place: int
    hash: int
    flags: int
    number: int  # by which symbols refer to it
    name: int
    next: int


def read_sections(elf: bytearray) -> list[Section]:
    (start,), (size, count) = struct.unpack_from("<Q", elf, 0x28), struct.unpack_from("<HH", elf, 0x3A)
    return [Section(*struct.unpack_from("<IIQQQQII", elf, start + i * size)) for i in range(count)]


def needs_by_library(elf: bytearray, section: Section) -> Iterator[list[Need]]:
    library = section.offset
    for _ in range(section.info):
        _, count, _, first, following = struct.unpack_from("<HHIII", elf, library)
        needs, place = [], library + first
        for _ in range(count):
            needs.append(Need(place, *struct.unpack_from("<IHHII", elf, place)))
            place += needs[-1].next
        yield needs
        library += following


def is_after(name: str, version: str) -> bool:
    def numbers(text: str) -> list[int]:
        return [int(part) for part in re.findall(r"\d+", text)]
    return re.fullmatch(r"GLIBC_[\d.]+", name) is not None and numbers(name) > numbers(version)


def lower(elf: bytearray, version: str) -> list[str]:
    sections = read_sections(elf)
    by_type = {section.type: section for section in sections}
    if SHT_GNU_VERNEED not in by_type:
        return []
    symbols, versions = by_type[SHT_DYNSYM], by_type[SHT_GNU_VERSYM]

    def text(offset: int) -> str:
        start = sections[symbols.link].offset + offset
        return elf[start:elf.index(0, start)].decode()

    removed = set()
    for needs in needs_by_library(elf, by_type[SHT_GNU_VERNEED]):
        older = [need for need in needs if not is_after(text(need.name), version)]
        for need in needs:
            if older and need not in older:  # without an older one it stays, and the caller's check finds it
                struct.pack_into("<IHHI", elf, need.place, older[0].hash, need.flags, need.number, older[0].name)
                removed.add(need.number)
    names = []
    for i in range(symbols.size // SYMBOL_BYTES):
        if struct.unpack_from("<H", elf, versions.offset + 2 * i)[0] in removed:
            struct.pack_into("<H", elf, versions.offset + 2 * i, UNVERSIONED)
            names.append(text(struct.unpack_from("<I", elf, symbols.offset + i * SYMBOL_BYTES)[0]))
    return names


def main(version: str, file: str) -> None:
    elf = bytearray(Path(file).read_bytes())
    if not elf.startswith(b"\x7fELF\x02\x01"):
        sys.exit(f"{file} is not a 64-bit little-endian ELF file")
    if names := lower(elf, version):
        Path(file).write_bytes(elf)
        print(*names, sep="\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
