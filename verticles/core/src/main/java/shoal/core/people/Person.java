package shoal.core.people;

import java.util.Comparator;
import java.util.HexFormat;
import java.util.OptionalLong;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Varint;
import shoal.core.member.Member;
import shoal.core.serving.Users;

/**
 * @param dailyTokens 0 for no limit
 * @param revision counts the changes of the rights
 * @param manageRevision the revision that has last changed that right, and {@code limitRevision} the limit
 */
public record Person(
        long id,
        String name,
        boolean mayManage,
        long dailyTokens,
        long revision,
        long manageRevision,
        long limitRevision) {
    /** Of two changes to one right that were made apart, the stricter one wins. */
    private static final Comparator<Person> BY_MANAGING =
            Comparator.comparingLong(Person::manageRevision).thenComparing(person -> !person.mayManage);

    private static final Comparator<Person> BY_LIMIT =
            Comparator.comparingLong(Person::limitRevision).thenComparingLong(person -> -person.mostTokens());

    public Person {
        Member.requireName(name);
        Bounds.requireRange("daily tokens", dailyTokens, 0, Varint.MAX);
    }

    /** One whose rights were all set by its last revision. */
    public Person(long id, String name, boolean mayManage, long dailyTokens, long revision) {
        this(id, name, mayManage, dailyTokens, revision, revision, revision);
    }

    public Person withRights(boolean manages, long tokens) {
        return manages == mayManage && tokens == dailyTokens
                ? this
                : new Person(
                        id,
                        name,
                        manages,
                        tokens,
                        revision + 1,
                        manages == mayManage ? manageRevision : revision + 1,
                        tokens == dailyTokens ? limitRevision : revision + 1);
    }

    private long mostTokens() {
        return dailyTokens == 0 ? Long.MAX_VALUE : dailyTokens;
    }

    /** Each right merges by itself. */
    Person join(Person other) {
        return join(other, true, true);
    }

    /** The same, for only those rights of which the other has less. */
    Person restrictedBy(Person other) {
        return join(other, !other.mayManage, other.mostTokens() <= mostTokens());
    }

    private Person join(Person other, boolean takesManaging, boolean takesLimit) {
        Person managing = takesManaging && BY_MANAGING.compare(other, this) > 0 ? other : this;
        Person limited = takesLimit && BY_LIMIT.compare(other, this) > 0 ? other : this;
        return new Person(
                id,
                other.name.compareTo(name) > 0 ? other.name : name,
                managing.mayManage,
                limited.dailyTokens,
                Math.max(revision, other.revision),
                managing.manageRevision,
                limited.limitRevision);
    }

    /**
     * The whole record's revision is stored and signed too, so merged rights need a higher one than each of their
     * sources.
     */
    Person above(Person source) {
        return revision > source.revision || mayManage == source.mayManage && dailyTokens == source.dailyTokens
                ? this
                : new Person(id, name, mayManage, dailyTokens, source.revision + 1, manageRevision, limitRevision);
    }

    /** What queues and caches know this person by. */
    public String user() {
        return Users.PERSON + HexFormat.of().toHexDigits(id);
    }

    /** The person's id in a text that ends with a {@link #user}. */
    public static OptionalLong idOf(String user) {
        int at = user.length() - 2 * Long.BYTES;
        return user.startsWith(Users.PERSON, at - Users.PERSON.length())
                        && user.chars().skip(at).allMatch(HexFormat::isHexDigit)
                ? OptionalLong.of(HexFormat.fromHexDigitsToLong(user.substring(at)))
                : OptionalLong.empty();
    }

    void write(ByteWriter out) {
        out.putLong(id)
                .putText(name)
                .putVarint(mayManage ? 1 : 0)
                .putVarint(dailyTokens)
                .putVarint(revision);
    }

    static Person read(ByteCursor in) {
        return new Person(
                in.readLong("person"),
                in.readText("name", Member.MAX_NAME_BYTES),
                in.readVarint("may manage", 0, 1) == 1,
                in.readVarint("daily tokens", 0, Varint.MAX),
                in.readVarint("revision", 0, Varint.MAX - 1));
    }

    void writeLaterFields(ByteWriter out) {
        out.putVarint(manageRevision).putVarint(limitRevision);
    }

    Person readLaterFields(ByteCursor in) {
        return new Person(
                id,
                name,
                mayManage,
                dailyTokens,
                revision,
                in.readVarint("revision of a right", 0, revision),
                in.readVarint("revision of the limit", 0, revision));
    }
}
