package shoal.verticles.prefix;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.core.prefix.PrefixHeader;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.membership.CacheOwners;

/**
 * What a KV cache file's name says beyond its header (docs/internals/FORMATS.md).
 *
 * @param first the position of its first page; 0 also if that is unknown
 */
record KvCacheFileName(KvCacheOwner owner, boolean isMirror, int first) {
    /** That of an earlier version's file. */
    static final KvCacheFileName NONE = new KvCacheFileName(new KvCacheOwner(CacheOwners.UNKNOWN, ""), false, 0);

    private static final Pattern NAME = Pattern.compile("\\w+\\.(\\w+)\\.(\\w+)\\.(first|mirror)\\.(\\d{1,9})\\..*");

    static KvCacheFileName of(String fileName) {
        Matcher name = NAME.matcher(fileName);
        return name.matches()
                ? new KvCacheFileName(
                        new KvCacheOwner(name.group(1), name.group(2)),
                        name.group(3).equals("mirror"),
                        Integer.parseInt(name.group(4)))
                : NONE;
    }

    boolean isUnowned() {
        return owner.id().equals(CacheOwners.UNKNOWN);
    }

    String fileName(PrefixHeader header) {
        return String.join(
                ".",
                header.name(),
                owner.id(),
                owner.generation(),
                isMirror ? "mirror" : "first",
                Integer.toString(first),
                header.layers() + KvCacheFolder.KEPT);
    }
}
