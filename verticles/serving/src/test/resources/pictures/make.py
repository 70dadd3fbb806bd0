"""Draws this folder's pictures with Pillow. expected.json has what Pillow reads back: upright, on white, as RGB."""

import base64
import json
from pathlib import Path

from PIL import Image, ImageOps

HERE = Path(__file__).parent
SIZE = (12, 8)
source = Image.new("RGBA", SIZE)
source.putdata([(150 + 5 * x, 20 + 6 * y, 60 + x + y, 23 * x) for y in range(8) for x in range(12)])
rgb = source.convert("RGB")
expected = {}


def entry(image):
    return {"width": image.width, "rgb": base64.b64encode(image.tobytes()).decode()}


def save(name, image, **options):
    image.save(HERE / name, **options)
    read = ImageOps.exif_transpose(Image.open(HERE / name))
    read = (read.point(lambda level: level / 257) if read.mode == "I;16" else read).convert("RGBA")
    expected[name] = entry(Image.alpha_composite(Image.new("RGBA", read.size, "white"), read).convert("RGB"))


def turned(orientation):
    exif = Image.Exif()
    exif[0x0112] = orientation
    return exif


for mode in ("RGBA", "L", "LA", "P", "1"):
    save(f"{mode.lower()}.png", source.convert(mode))
save("16-bit.png", rgb.convert("L").convert("I").point(lambda level: level * 257).convert("I;16"))
for orientation in range(2, 9):
    save(f"turned-{orientation}.png", rgb, exif=turned(orientation))
save("turned.jpg", rgb, exif=turned(6), progressive=True)
save("grey.jpg", rgb.convert("L"))
save("cmyk.jpg", rgb.convert("CMYK"))
save("turned.webp", source, lossless=True, exif=turned(8))
save("lossy.webp", rgb, quality=95)
save("lossy-alpha.webp", source, quality=95)
save("moving.webp", rgb, lossless=True, save_all=True, append_images=[ImageOps.invert(rgb)])
save("moving.gif", source, save_all=True, append_images=[ImageOps.invert(rgb)])
save("plain.bmp", rgb)
(HERE / "expected.json").write_text(json.dumps(expected, indent=1) + "\n")
