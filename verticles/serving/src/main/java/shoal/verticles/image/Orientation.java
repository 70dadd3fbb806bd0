package shoal.verticles.image;

/** Where the stored pixels of an image belong when it is upright. @param exif 1 to 8 */
record Orientation(int exif, int storedWidth, int storedHeight) {
    int width() {
        return isTransposed() ? storedHeight : storedWidth;
    }

    int height() {
        return isTransposed() ? storedWidth : storedHeight;
    }

    /** The index of a stored pixel in the upright image. */
    int place(int x, int y) {
        int across = exif == 2 || exif == 3 || exif == 7 || exif == 8 ? storedWidth - 1 - x : x;
        int down = exif == 3 || exif == 4 || exif == 6 || exif == 7 ? storedHeight - 1 - y : y;
        return isTransposed() ? across * storedHeight + down : down * storedWidth + across;
    }

    private boolean isTransposed() {
        return exif > 4;
    }
}
