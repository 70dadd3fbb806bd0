package shoal.codec.people;

import java.util.Comparator;
import java.util.HexFormat;
import java.util.OptionalLong;
import shoal.codec.base.Bounds;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Varint;
import shoal.codec.member.Member;
import shoal.codec.serving.Users;

/**
 * @param dailyTokens 0 for no limit
 * @param revision counts the changes of the rights
 */
public record Person(long id, String name, boolean mayManage, long dailyTokens, long revision) {
    /** Of two changes that were made apart, the stricter one wins. */
    static final Comparator<Person> PRECEDENCE = Comparator.comparingLong(Person::revision)
            .thenComparing(person -> !person.mayManage)
            .thenComparing(person -> person.dailyTokens == 0 ? Long.MIN_VALUE : -person.dailyTokens)
            .thenComparing(Person::name);

    public Person {
        Member.requireName(name);
        Bounds.requireRange("daily tokens", dailyTokens, 0, Varint.MAX);
    }

    public Person withRights(boolean manages, long tokens) {
        return manages == mayManage && tokens == dailyTokens
                ? this
                : new Person(id, name, manages, tokens, revision + 1);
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
}
