"""Writes several hundred pictures into a folder, each with NAME.ppm: what Pillow reads from it, upright and on white.

Forms that Pillow reads but does not write are made by cjpeg and cwebp, or here byte by byte. Usage: variety.py FOLDER
"""

import io
import itertools
import random
import struct
import subprocess
import sys
import zlib
from pathlib import Path

from PIL import Image, ImageCms, ImageDraw, ImageOps

FOLDER = Path(sys.argv[1])
RANDOM = random.Random(1)
SIZES = [(1, 1), (7, 3), (37, 29), (150, 67)]
WIDTH, HEIGHT = SIZE = SIZES[2]


def noise(count):
    return RANDOM.randbytes(count)


def photo(size=SIZE):
    """Gradients, shapes with sharp edges and some grain, under an alpha that has all three too."""
    ramp = Image.linear_gradient("L")
    bands = [ramp, ramp.rotate(90), Image.radial_gradient("L"), ramp.rotate(270)]
    image = Image.merge("RGBA", [band.resize(size) for band in bands])
    for _ in range(6):
        x, y = RANDOM.randrange(size[0]), RANDOM.randrange(size[1])
        ImageDraw.Draw(image).ellipse((x, y, x + size[0] // 3, y + size[1] // 3), tuple(noise(4)))
    return Image.blend(image, Image.frombytes("RGBA", size, noise(4 * size[0] * size[1])), 0.04)


def drawing(colours, size=SIZE):
    """So many colours on a transparent ground."""
    image = Image.new("RGBA", size)
    palette = [(*noise(3), 255) for _ in range(colours)] + [(0, 0, 0, 0)] * 3
    image.putdata([palette[(i // 3 + RANDOM.randrange(2)) % len(palette)] for i in range(size[0] * size[1])])
    return image


def encoded(image, kind, **options):
    out = io.BytesIO()
    image.save(out, kind, **options)
    return out.getvalue()


def add(name, data, shown_as=None):
    """shown_as is a file or an image that looks as browsers show this one, where Pillow reads it otherwise."""
    (FOLDER / name).write_bytes(data)
    read = shown_as or data
    read = ImageOps.exif_transpose(Image.open(io.BytesIO(read))) if isinstance(read, bytes) else read
    if read.mode.startswith("I"):
        read = Image.frombytes("L", read.size, bytes(level >> 8 for level in read.getdata()))
    white = Image.new("RGBA", read.size, "white")
    Image.alpha_composite(white, read.convert("RGBA")).convert("RGB").save(FOLDER / f"{name}.ppm")


def exif(orientation):
    tags = Image.Exif()
    tags[0x0112] = orientation
    return tags.tobytes()


def segments(jpeg):
    """Those before the first scan, and then all the rest."""
    at, found = 2, []
    while jpeg[at + 1] != 0xDA:
        end = at + 2 + int.from_bytes(jpeg[at + 2 : at + 4], "big")
        found.append(jpeg[at:end])
        at = end
    return [*found, jpeg[at:]]


def segment(marker, body):
    return struct.pack(">BBH", 0xFF, marker, len(body) + 2) + body


def rewritten(jpeg, without=(), front=b""):
    return b"\xff\xd8" + front + b"".join(each for each in segments(jpeg) if each[1] not in without)


def with_ids(jpeg, ids):
    """Gives the components of a baseline JPEG other ids."""
    parts = [bytearray(each) for each in segments(jpeg)]
    next(each for each in parts if each[1] == 0xC0)[10:19:3] = ids
    parts[-1][5:11:2] = ids
    return b"\xff\xd8" + b"".join(parts)


def jpegs():
    for size, sampling, progressive in itertools.product(SIZES, range(3), (False, True)):
        data = encoded(photo(size).convert("RGB"), "JPEG", subsampling=sampling, progressive=progressive)
        add(f"{size[0]}-sampling-{sampling}-progressive-{progressive}.jpg", data)
    profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    for mode in ("L", "RGB", "CMYK"):
        image = photo().convert("RGB").convert(mode)
        if mode == "CMYK":
            image = Image.merge("CMYK", [*image.split()[:3], photo().getchannel("A")])
        plain = encoded(image, "JPEG")
        add(f"{mode}.jpg", plain)
        add(f"{mode}-progressive.jpg", encoded(image, "JPEG", progressive=True, quality=30))
        add(f"{mode}-optimised.jpg", encoded(image, "JPEG", optimize=True, quality=100))
        add(f"{mode}-coarse.jpg", encoded(image, "JPEG", qtables=[[255] * 64]))
        add(f"{mode}-srgb-profile.jpg", encoded(image, "JPEG", icc_profile=profile))
        add(f"{mode}-damaged-profile.jpg", encoded(image, "JPEG", icc_profile=noise(300)))
        add(f"{mode}-half-a-profile.jpg", rewritten(plain, front=segment(0xE2, b"ICC_PROFILE\0\2\3" + noise(9))))
        add(f"{mode}-motion.jpg", rewritten(plain, (0xC4, 0xE0), segment(0xE0, b"AVI1" + bytes(10))))
        add(f"{mode}-no-tables.jpg", rewritten(plain, (0xC4,)))
        add(f"{mode}-bare.jpg", rewritten(plain, (0xE0, 0xEE)))
        add(f"{mode}-no-end.jpg", plain[:-2], plain)
        add(f"{mode}-zeros-for-end.jpg", plain[:-2] + bytes(99), plain)
        add(f"{mode}-trailer.jpg", plain + noise(99) + plain)
        add(f"{mode}-padded.jpg", b"\xff\xd8" + b"\xff\xff".join(segments(plain)))
        add(f"{mode}-stray-bytes.jpg", b"\xff\xd8" + b"\0\1".join(segments(plain)))
        add(
            f"{mode}-thumbnail.jpg",
            rewritten(plain, front=segment(0xE1, exif(1) + encoded(image.resize((8, 8)), "JPEG"))),
        )
        add(f"{mode}-damaged-exif.jpg", rewritten(plain, front=segment(0xE1, b"Exif\0\0MM\0*\xff\0\0\0")), plain)
    for sampling, transform in itertools.product((0, 2), (0, 1)):
        plain = encoded(photo().convert("RGB"), "JPEG", subsampling=sampling)
        adobe = segment(0xEE, b"Adobe\0d\0\0\0\0" + bytes([transform]))
        add(f"adobe-{transform}-{sampling}.jpg", rewritten(plain, (0xE0,), adobe))
        add(f"adobe-and-jfif-{transform}-{sampling}.jpg", rewritten(plain, (), adobe))
        for ids in (b"\0\1\2", b"RGB", b"YCc"):
            marked = with_ids(plain, ids)
            add(f"ids-{ids.hex()}-{transform}-{sampling}.jpg", rewritten(marked, (0xE0,) * transform))
            add(
                f"ids-{ids.hex()}-exif-{transform}-{sampling}.jpg",
                rewritten(marked, (0xE0,) * transform, segment(0xE1, exif(1))),
            )
    inks = encoded(Image.merge("CMYK", photo().split()), "JPEG")
    add("ycck.jpg", rewritten(inks, (0xEE,), segment(0xEE, b"Adobe\0d\0\0\0\0\2")))
    swapped = bytearray(profile)  # A profile whose red and blue have changed places.
    for tag, other in ((b"rXYZ", b"bXYZ"), (b"bXYZ", b"rXYZ")):
        swapped[profile.index(tag) : profile.index(tag) + 4] = other
    for kind, ending in (("JPEG", "jpg"), ("PNG", "png"), ("WEBP", "webp")):
        data = encoded(photo().convert("RGB"), kind, icc_profile=bytes(swapped), lossless=True)
        add(f"other-colours.{ending}", data, Image.merge("RGB", Image.open(io.BytesIO(data)).split()[::-1]))
    for orientation in range(10):
        add(f"turned-{orientation}.jpg", encoded(photo().convert("RGB"), "JPEG", exif=exif(orientation)))
        add(f"turned-{orientation}.png", encoded(photo(), "PNG", exif=exif(orientation)))
        add(f"turned-{orientation}.webp", encoded(photo(), "WEBP", lossless=True, exif=exif(orientation)))
    intel = b"Exif\0\0II*\0" + struct.pack("<IHHHIII", 8, 1, 0x0112, 3, 1, 6, 0)
    add("turned-little-endian.jpg", encoded(photo().convert("RGB"), "JPEG", exif=intel))


def packed(values, depth):
    bits = "".join(format(value, f"0{depth}b") for value in values)
    bits += "0" * (-len(bits) % 8)
    return int(bits, 2).to_bytes(len(bits) // 8, "big")


def chunk(kind, body):
    return struct.pack(">I", len(body)) + kind + body + struct.pack(">I", zlib.crc32(kind + body))


def png(rows, colour, depth, interlaced=False, chunks=b""):
    adam7 = [(0, 0, 8, 8), (4, 0, 8, 8), (0, 4, 4, 8), (2, 0, 4, 4), (0, 2, 2, 4), (1, 0, 2, 2), (0, 1, 1, 2)]
    lines = [row[x::dx] for x, y, dx, dy in (adam7 if interlaced else [(0, 0, 1, 1)]) for row in rows[y::dy]]
    data = zlib.compress(b"".join(b"\0" + packed(itertools.chain(*line), depth) for line in lines if line))
    head = chunk(b"IHDR", struct.pack(">IIBBBBB", len(rows[0]), len(rows), depth, colour, 0, 0, interlaced))
    return (
        b"\x89PNG\r\n\x1a\n" + head + chunks + chunk(b"IDAT", data[:9]) + chunk(b"IDAT", data[9:]) + chunk(b"IEND", b"")
    )


def pngs():
    forms = {0: (1, (1, 2, 4, 8, 16)), 2: (3, (8, 16)), 3: (1, (1, 2, 4, 8)), 4: (2, (8, 16)), 6: (4, (8, 16))}
    for (colour, (bands, depths)), interlaced, size in itertools.product(forms.items(), (False, True), SIZES[1:3]):
        for depth in depths:
            name = f"{size[0]}-colour-{colour}-depth-{depth}-interlaced-{interlaced}"
            some = [tuple(RANDOM.getrandbits(depth) for _ in range(bands)) for _ in range(9)]
            rows = [RANDOM.choices(some, k=size[0]) for _ in range(size[1])]
            palette = chunk(b"PLTE", noise(3 << depth)) if colour == 3 else b""
            plain = png(rows, colour, depth, interlaced, palette)
            add(f"{name}.png", plain)
            if colour == 3:
                add(
                    f"{name}-clear.png",
                    png(rows, colour, depth, interlaced, palette + chunk(b"tRNS", noise(1 << depth - 1))),
                )
            elif colour < 3:  # Pillow compares the transparent colour only where samples have 8 bits.
                mask = Image.frombytes("L", size, bytes(255 * (pixel == some[0]) for row in rows for pixel in row))
                shown = Image.open(FOLDER / f"{name}.png.ppm").copy()
                shown.paste("white", mask=mask)
                add(
                    f"{name}-clear.png",
                    png(rows, colour, depth, interlaced, chunk(b"tRNS", packed(some[0], 16))),
                    shown,
                )
    for mode in ("1", "L", "LA", "P", "RGB", "RGBA"):
        plain = encoded(photo(SIZES[3]).convert(mode), "PNG", optimize=True)
        add(f"{mode}-filtered.png", plain)
        add(f"{mode}-no-end.png", plain[:-12], plain)
        add(f"{mode}-trailer.png", plain + noise(50))
        for kind in (b"iCCP", b"zTXt", b"prVt", b"bKGD", b"sBIT"):
            add(f"{mode}-odd-{kind.decode()}.png", plain[:33] + chunk(kind, noise(20)) + plain[33:], plain)
    rows = [[(RANDOM.randrange(5),) for _ in range(WIDTH)] for _ in range(HEIGHT)]
    palette = chunk(b"PLTE", noise(15))
    add("short-palette.png", png(rows, 3, 8, chunks=palette))
    add("long-palette.png", png(rows, 3, 4, chunks=chunk(b"PLTE", noise(90))))
    add("grey-palette.png", png(rows, 3, 8, chunks=chunk(b"PLTE", bytes(level // 3 for level in range(768)))))
    add("suggested-palette.png", png([[(x, 9, 200) for x in range(9)]], 2, 8, chunks=palette))
    add("moving.png", encoded(photo(), "PNG", save_all=True, append_images=[photo()]))


def gifs():
    for size, colours, interlace in itertools.product(SIZES + [(20, 2), (20, 4), (300, 200)], (2, 256), (False, True)):
        image = photo(size).convert("RGB").quantize(colours)
        add(f"{size[0]}x{size[1]}-{colours}-interlaced-{interlace}.gif", encoded(image, "GIF", interlace=interlace))
    add("clear.gif", encoded(drawing(20), "GIF"))
    add("grey.gif", encoded(photo().convert("L"), "GIF"))
    add("moving.gif", encoded(drawing(9), "GIF", save_all=True, append_images=[photo()], comment=b"x" * 300, loop=0))
    plain = encoded(photo().convert("RGB"), "GIF")
    add("no-end.gif", plain[:-1], plain)
    frame = 13 + (3 << (plain[10] & 7) + 1)
    for left, top, width, height in ((0, 0, 50, 40), (5, 7, 50, 40), (0, 0, 9, 9), (0, 0, 0, 0)):
        data = (
            plain[:6]
            + struct.pack("<HH", width, height)
            + plain[10 : frame + 1]
            + struct.pack("<HH", left, top)
            + plain[frame + 5 :]
        )
        shown = Image.new("RGBA", (max(width, WIDTH), max(height, HEIGHT)))  # Pillow fills the rest with a colour.
        shown.paste(Image.open(io.BytesIO(plain)).convert("RGBA"), (left, top))
        add(f"at-{left}-on-{width}.gif", data, shown)


def riff(*chunks):
    body = b"".join(kind + struct.pack("<I", len(data)) + data + bytes(len(data) % 2) for kind, data in chunks)
    return b"RIFF" + struct.pack("<I", len(body) + 4) + b"WEBP" + body


def triples(*values):
    return b"".join(value.to_bytes(3, "little") for value in values)


def only(symbol):
    """The bits of a prefix code that has one symbol."""
    return "101" + format(symbol, "08b")[::-1]


def webps():
    for size, method in itertools.product(SIZES + [(260, 200)], (0, 3, 5)):
        name = f"{size[0]}-method-{method}"
        for mode in ("RGB", "RGBA"):
            add(f"{name}-{mode}.webp", encoded(photo(size).convert(mode), "WEBP", lossless=True, method=method))
            for quality in (5, 60, 100):
                data = encoded(photo(size).convert(mode), "WEBP", quality=quality, method=method, alpha_quality=quality)
                add(f"lossy-{name}-{mode}-{quality}.webp", data)
    for colours, size in itertools.product((1, 2, 3, 4, 15, 16, 36, 255, 300), SIZES[1:]):
        add(f"{size[0]}-colours-{colours}.webp", encoded(drawing(colours, size), "WEBP", lossless=True))
        add(f"lossy-{size[0]}-colours-{colours}.webp", encoded(drawing(colours, size), "WEBP"))
    head = (0x2F | 8 << 8 | 8 << 22 | 1 << 36).to_bytes(5, "little")
    for index in (0, 1):  # A palette of one colour, and the same index in all 9 x 9 pixels; 1 lies beyond it.
        palette = "".join(only(value) for value in (20, 200, 90, 255, 0))
        bits = "111" + "0" * 8 + "0" + palette + "000" + only(255 * index) + only(0) * 4
        add(f"index-{index}.webp", riff((b"VP8L", head + int(bits[::-1], 2).to_bytes(len(bits) // 8 + 9, "little"))))
    add("flat.webp", encoded(Image.new("RGB", SIZE, "teal"), "WEBP", lossless=True))
    lossy = encoded(photo().convert("RGB"), "WEBP")[20:]
    for method in range(4):
        head = b"\x10\0\0\0" + triples(WIDTH - 1, HEIGHT - 1)
        add(
            f"lossy-alpha-filter-{method}.webp",
            riff((b"VP8X", head), (b"ALPH", bytes([method << 2]) + noise(WIDTH * HEIGHT)), (b"VP8 ", lossy)),
        )
    for name, options in (("moving", {"lossless": True}), ("lossy-moving", {})):
        late = Image.new("RGBA", (60, 50))
        late.paste(photo(), (10, 6))
        add(f"{name}.webp", encoded(photo(), "WEBP", save_all=True, append_images=[photo()], **options))
        add(
            f"{name}-small-first.webp", encoded(late, "WEBP", save_all=True, append_images=[photo((60, 50))], **options)
        )
        add(f"{name}-profile.webp", encoded(photo(), "WEBP", icc_profile=noise(301), xmp=b"<x/>", **options))
        add(f"{name}-trailer.webp", encoded(photo(), "WEBP", **options) + noise(33))


def bmp(depth, data, header=40, compression=0, masks=(), palette=b"", height=HEIGHT):
    if header == 12:
        info = struct.pack("<IHHHH", 12, WIDTH, height, 1, depth)
    else:
        info = struct.pack(
            "<IiiHHIIiiII", header, WIDTH, height, 1, depth, compression, len(data), 0, 0, len(palette) // 4, 0
        )
        info = (info + struct.pack(f"<{len(masks)}I", *masks)).ljust(header, b"\0")
    start = 14 + len(info) + len(palette)
    return b"BM" + struct.pack("<III", start + len(data), 0, start) + info + palette + data


def bmps():
    for mode, size in itertools.product(("1", "L", "P", "RGB"), SIZES):
        add(f"{size[0]}-{mode}.bmp", encoded(photo(size).convert("RGB").convert(mode), "BMP"))
    for depth, header, height in itertools.product((1, 4, 8, 16, 24, 32), (12, 40, 108, 124), (HEIGHT, -HEIGHT)):
        if header > 12 or (height > 0 and depth not in (16, 32)):
            palette = noise((3 if header == 12 else 4) << depth) if depth <= 8 else b""
            data = bytearray(noise((WIDTH * depth + 31) // 32 * 4 * HEIGHT))
            if depth == 32:
                data[3::4] = bytes(WIDTH * HEIGHT)
            add(f"depth-{depth}-header-{header}-{height}.bmp", bmp(depth, data, header, palette=palette, height=height))
    for header in (40, 56, 108, 124):
        for depth, masks in ((16, (0xF800, 0x7E0, 0x1F)), (32, (0xFF0000, 0xFF00, 0xFF))):
            data = noise((WIDTH + 1) * depth // 8 * HEIGHT)
            add(
                f"masks-{depth}-header-{header}.bmp", bmp(depth, data, header, 3, masks), bmp(depth, data, 40, 3, masks)
            )
        if header > 40:
            data = photo().tobytes("raw", "BGRA", 0, -1)
            shown = Image.frombytes("RGBA", SIZE, data, "raw", "BGRA", 0, -1)
            add(f"8888-header-{header}.bmp", bmp(32, data, header, 3, (0xFF0000, 0xFF00, 0xFF, 0xFF000000)), shown)
    runs = b"".join(bytes([WIDTH - 4, row, 0, 4]) + noise(4) + b"\0\0" for row in range(HEIGHT)) + b"\0\1"
    add("runs-8.bmp", bmp(8, runs, compression=1, palette=noise(1024)))
    runs = b"".join(bytes([WIDTH - 4, row, 0, 4]) + noise(2) + b"\0\0" for row in range(HEIGHT)) + b"\0\1"
    add("runs-4.bmp", bmp(4, runs, compression=2, palette=noise(64)))


def by_encoders():
    samplings = [f"-sample {each}" for each in ("1x2", "4x1", "2x2,2x1,1x1", "2x2 -grayscale", "1x1,2x2,1x1")]
    for options in (*samplings, "-restart 1", "-restart 3B -progressive", "-rgb", "-quality 1"):
        data = run(f"cjpeg {options}", encoded(photo().convert("RGB"), "PPM"))
        add(f"cjpeg{options.replace(' ', '')}.jpg", data)
    filters = ("-nostrong -f 60", "-nostrong -sharpness 3", "-f 0", "-f 100 -q 1", "-f 100 -sharpness 7")
    others = ("-segments 1", "-sns 100", "-low_memory -m 2", "-alpha_method 0", "-alpha_filter best", "-sharp_yuv")
    for options in (*filters, *others, "-near_lossless 40", "-z 0", "-z 7 -exact"):
        data = run(f"cwebp {options} -o - -- -", encoded(photo(SIZES[3]), "PNG"))
        add(f"cwebp{options.replace(' ', '')}.webp", data)


def run(command, data):
    return subprocess.run(command.split(), input=data, capture_output=True, check=True).stdout


for make in (jpegs, pngs, gifs, webps, bmps, by_encoders):
    make()
