#!/usr/bin/env python3
"""older-glibc.py LIBRARY…: lets 64-bit libraries of Debian 13 load on Debian 12, if C23's strtol and its kin are all that they miss there.

glibc 2.38 has those under new names, such as __isoc23_strtol. They differ from the old ones only in reading 0b as a prefix.
"""

import struct
import sys
from pathlib import Path

SYMBOLS, SYMBOL_VERSIONS, NEEDED_VERSIONS = 11, 0x6FFFFFFF, 0x6FFFFFFE
SYMBOL_BYTES = 24
ANY_VERSION, WEAK = 1, 2
PREFIX = b"__isoc23_"


def lower(elf):
    def read(form, at):
        return struct.unpack_from("<" + form, elf, at)

    (table,), (header_bytes, count) = read("Q", 0x28), read("HH", 0x3A)
    sections = [read("4xI16xQQII", table + number * header_bytes) for number in range(count)]
    by_type = {kind: rest for kind, *rest in sections}
    symbols, size, link, _ = by_type[SYMBOLS]
    names = sections[link][1]

    for number in range(size // SYMBOL_BYTES):
        (name,) = read("I", symbols + number * SYMBOL_BYTES)
        if elf.startswith(PREFIX, names + name):
            struct.pack_into("<I", elf, symbols + number * SYMBOL_BYTES, name + len(PREFIX))
            struct.pack_into("<H", elf, by_type[SYMBOL_VERSIONS][0] + 2 * number, ANY_VERSION)

    library, _, _, libraries = by_type[NEEDED_VERSIONS]
    for _ in range(libraries):
        versions, first, following = read("2xH4xII", library)
        version = library + first
        for _ in range(versions):
            name, step = read("8xII", version)
            if elf.startswith(b"GLIBC_2.38\0", names + name):
                struct.pack_into("<H", elf, version + 4, WEAK)
            version += step
        library += following
    return elf


for path in map(Path, sys.argv[1:]):
    path.write_bytes(lower(bytearray(path.read_bytes())))
