package shoal.core.people;

import java.text.Normalizer;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.function.Predicate;
import shoal.codec.base.ByteCursor;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.core.member.Member;

/**
 * A swarm's people and their devices. Two versions {@linkplain #join join} to the same result in any order, and a removal wins over all
 * else.
 *
 * @param removed the ids of people and devices, which never come back. An expired link is there with its bits flipped, which spares the
 *     key that another administrator may have made of it
 */
public record People(Map<Long, Person> persons, Map<Long, Device> devices, Set<Long> removed) {
    public static final People NONE = new People(Map.of(), Map.of(), Set.of());
    public static final int MAX_PEOPLE = 64;
    public static final int MAX_DEVICES = 256;

    /** People and devices in a swarm's life. */
    private static final int MAX_IDS = 4096;

    /** Administrators that are apart may each use up the limits. */
    private static final int MOST_READ = 4 * MAX_IDS;

    public People {
        Set<Long> gone = Set.copyOf(removed);
        persons = without(persons, person -> gone.contains(person.id()));
        devices = without(
                devices,
                device -> gone.contains(device.id())
                        || gone.contains(device.person())
                        || !device.isKey() && gone.contains(~device.id()));
        removed = gone;
    }

    private static <T> Map<Long, T> without(Map<Long, T> all, Predicate<T> isGone) {
        var left = new TreeMap<>(all);
        left.values().removeIf(isGone);
        return Collections.unmodifiableMap(left);
    }

    public People join(People other) {
        var allPersons = new HashMap<>(persons);
        other.persons.forEach((id, person) -> allPersons.merge(id, person, Person::join));
        var allDevices = new HashMap<>(devices);
        other.devices.forEach((id, device) -> allDevices.merge(id, device, BinaryOperator.maxBy(Device.PRECEDENCE)));
        var allRemoved = new HashSet<>(removed);
        allRemoved.addAll(other.removed);
        return new People(allPersons, allDevices, allRemoved);
    }

    /** Takes the other's removals of these people and devices, and the rights that it has taken from them. It adds nothing. */
    public People restrictedBy(People other) {
        return pairedWith(other, Person::restrictedBy)
                .without(other.removed.stream()
                        .filter(id -> persons.containsKey(id) || devices.containsKey(id))
                        .toList());
    }

    /** Changes each person that the other has too. */
    People pairedWith(People other, BinaryOperator<Person> change) {
        var changed = new HashMap<>(persons);
        changed.replaceAll((id, own) -> other.persons.get(id) instanceof Person same ? change.apply(own, same) : own);
        return new People(changed, devices, removed);
    }

    boolean covers(People other) {
        return join(other).equals(this);
    }

    /** @throws IllegalArgumentException if the swarm is full */
    public People with(Person person) {
        return withRoom(new People(Map.of(person.id(), person), Map.of(), Set.of()));
    }

    /** @throws IllegalArgumentException if the swarm is full */
    public People with(Device device) {
        return withRoom(new People(Map.of(), Map.of(device.id(), device), Set.of()));
    }

    private People withRoom(People more) {
        People next = join(more);
        if (next.ids() > ids() && (next.persons.size() > MAX_PEOPLE || next.devices.size() > MAX_DEVICES)) {
            throw new IllegalArgumentException("a swarm serves " + MAX_PEOPLE + " people with " + MAX_DEVICES
                    + " devices and open links at most. Remove some: shoal people remove NAME");
        }
        if (next.ids() > Math.max(ids(), MAX_IDS)) {
            throw new IllegalArgumentException(
                    "this swarm has had all the " + MAX_IDS + " people and devices that it can remember.");
        }
        return next;
    }

    private int ids() {
        return persons.size() + devices.size() + removed.size();
    }

    public People without(Collection<Long> ids) {
        return join(new People(Map.of(), Map.of(), Set.copyOf(ids)));
    }

    public People withoutExpiredLinks(long nowSeconds) {
        return without(devices.values().stream()
                .filter(device -> !device.isKey() && device.linkUntil() <= nowSeconds)
                .map(link -> ~link.id())
                .toList());
    }

    /** Several only where administrators that were apart have each added that name. */
    public List<Person> named(String typed) {
        return persons.values().stream()
                .filter(person -> isSameName(person.name(), typed))
                .toList();
    }

    /** A name is found whatever its case, and however the system composes its accents. */
    public static boolean isSameName(String name, String typed) {
        return Normalizer.normalize(name, Normalizer.Form.NFC)
                .equalsIgnoreCase(Normalizer.normalize(Member.nameOf(typed), Normalizer.Form.NFC));
    }

    public List<Device> devicesOf(long person) {
        return devices.values().stream()
                .filter(device -> device.person() == person)
                .toList();
    }

    public Optional<Device> withKey(String key) {
        return withSecret(key).filter(Device::isKey);
    }

    public Optional<Device> withTicket(String ticket, long nowSeconds) {
        return withSecret(ticket).filter(link -> link.linkUntil() > nowSeconds);
    }

    /** @param ticket its hash, which admits nobody */
    public boolean isOpenLink(Hash256 ticket, long nowSeconds) {
        return withHash(ticket).filter(link -> link.linkUntil() > nowSeconds).isPresent();
    }

    private Optional<Device> withSecret(String secret) {
        return withHash(Secrets.hash(secret));
    }

    private Optional<Device> withHash(Hash256 hash) {
        return devices.values().stream()
                .filter(device -> device.hash().equals(hash) && persons.containsKey(device.person()))
                .findFirst();
    }

    void write(ByteWriter out) {
        out.putVarint(persons.size());
        persons.values().forEach(person -> person.write(out));
        out.putVarint(devices.size());
        devices.values().forEach(device -> device.write(out));
        out.putVarint(removed.size());
        removed.stream().sorted().forEach(out::putLong);
        // A stored list may end here.
        persons.values().forEach(person -> person.writeLaterFields(out));
        devices.values().forEach(device -> device.writeLaterFields(out));
    }

    static People read(ByteCursor in) {
        var persons = new TreeMap<Long, Person>();
        for (int left = in.readCount("people", MOST_READ, Long.BYTES); left > 0; left--) {
            Person person = Person.read(in);
            persons.put(person.id(), person);
        }
        var devices = new TreeMap<Long, Device>();
        for (int left = in.readCount("devices", MOST_READ, Long.BYTES); left > 0; left--) {
            Device device = Device.read(in);
            devices.put(device.id(), device);
        }
        var removed = new HashSet<Long>();
        for (int left = in.readCount("removed", MOST_READ, Long.BYTES); left > 0; left--) {
            removed.add(in.readLong("removed"));
        }
        if (in.remaining() > 0) {
            persons.replaceAll((_, person) -> person.readLaterFields(in));
            devices.replaceAll((_, device) -> device.readLaterFields(in));
        }
        return new People(persons, devices, removed);
    }
}
