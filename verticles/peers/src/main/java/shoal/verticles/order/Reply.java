package shoal.verticles.order;

import static com.fasterxml.jackson.annotation.JsonInclude.Include.NON_NULL;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.annotation.JsonValue;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.core.member.ControlPlane;
import tools.jackson.databind.JsonNode;

/** What a machine answers to an {@link Order}. Commands print these with {@code --json}, and HTTP routes pass some on. */
public sealed interface Reply {
    record Done() implements Reply {}

    /** @param answers those that still need this machine */
    record Unfinished(int answers) implements Reply {}

    /** @param name of the machine or person that the order has meant */
    record Named(String name) implements Reply {}

    /**
     * @param idle whether no model is loaded or loading
     * @param models what each coordinator answers at {@code /v1/shoal/nodes}, in the form of its own version
     */
    record Status(
            @JsonUnwrapped Roster roster,
            boolean idle,
            List<JsonNode> models,
            @JsonUnwrapped Pages pages,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<Copies> copies,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<Warning> warnings)
            implements Reply {
        public List<ModelStatus> readModels() {
            return ModelStatus.read(models);
        }
    }

    /** @param text one of {@link Warnings#texts} */
    record Warning(String machine, String text) {}

    /** @param texts each has a cause and its remedy, and follows the machine's name */
    record Warnings(List<String> texts) implements Reply {}

    /**
     * @param state {@code none}, {@code used}, {@code slower}, {@code unusable}, {@code lacks-ggml}, {@code installing} or {@code failed}
     * @param commands would install ggml; empty if nothing is to be installed, or no package manager can
     * @param isNew whether the user has not answered this offer yet
     */
    record Gpu(String state, String text, List<String> commands, boolean isNew) implements Reply {}

    record Members(
            @JsonUnwrapped Roster roster,
            boolean mayInvite,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<Copies> copies)
            implements Reply {}

    /**
     * Where one model lies.
     *
     * @param whole whether the members have all of it among them, on or off
     * @param lostWith the machines whose loss it would not survive. A copy on a machine that is off saves none of them
     * @param trouble why it cannot be loaded now; else empty
     * @param mirrors the machines that are to have a whole copy
     */
    record Copies(
            String model,
            List<Copy> machines,
            boolean whole,
            List<String> lostWith,
            String trouble,
            List<String> mirrors) {}

    /** @param off whether the machine is not known to be on */
    record Copy(String machine, int percent, boolean off) {}

    /** @param machine the name of the one that answers */
    record Roster(String swarm, @JsonProperty("private") boolean isPrivate, String machine, List<Member> members) {
        @JsonIgnore
        public boolean isLarge() {
            return ControlPlane.isLarge(members.size());
        }
    }

    /**
     * @param version empty if it is not known
     * @param mustUpgrade whether it is on with another version than the machine that lists it, so that one of the two must be upgraded
     * @param online null while the machine that lists the members does not run
     * @param way how the member is connected, and {@code why} so; null if it is not
     */
    @JsonInclude(NON_NULL)
    record Member(
            String name,
            String id,
            boolean administrator,
            String version,
            boolean mustUpgrade,
            String role,
            @Nullable Boolean online,
            @Nullable String way,
            @Nullable String why) {
        /** For a member that {@link #mustUpgrade}. */
        public String versionWarning() {
            return "it runs Shoal " + version
                    + ", and cannot work with this machine. On the older one, run: shoal upgrade";
        }
    }

    /** @param page null on a machine that may not ask; the other addresses are for other devices */
    record Pages(
            @Nullable String page,
            @Nullable String lanPage,
            @JsonInclude(NON_NULL) @Nullable String lastingPage,
            @Nullable String securePage,
            @Nullable String pageTrouble) {}

    /** @param ownPage the page's address with the proof that its visitor is this machine's user */
    record Page(
            @Nullable String page,
            @Nullable String ownPage,
            @Nullable String keyFile) implements Reply {}

    /** @param absent the names of members that compute, but have not answered */
    record Capacities(List<Capacity> machines, List<String> absent) implements Reply {}

    /** @param obstacle why the cache cannot be int8; empty if it can */
    record KvCache(String obstacle) implements Reply {}

    /**
     * What one member can give. The machine that has asked adds the round trip and the name.
     *
     * @param speeds bytes of weights per second, by tensor type; null if it has measured none
     */
    @JsonInclude(NON_NULL)
    record Capacity(
            String host,
            long memoryBytes,
            long gpuBytes,
            double gpuSpeedup,
            long cores,
            long threads,
            @Nullable Map<String, Long> speeds,
            @Nullable Long roundTripNanos,
            @Nullable String name)
            implements Reply {
        public Capacity measured(int usedThreads, Map<String, Long> byType) {
            return new Capacity(
                    host, memoryBytes, gpuBytes, gpuSpeedup, cores, usedThreads, byType, roundTripNanos, name);
        }

        public Capacity withRoundTrip(long nanos) {
            return new Capacity(host, memoryBytes, gpuBytes, gpuSpeedup, cores, threads, speeds, nanos, name);
        }

        public Capacity named(String member) {
            return new Capacity(
                    host, memoryBytes, gpuBytes, gpuSpeedup, cores, threads, speeds, roundTripNanos, member);
        }
    }

    /** @param path of a file with the header; empty if no machine has sent that in time */
    record Header(String path) implements Reply {}

    record Invitation(String code, String id, boolean mayCoordinate) implements Reply {}

    /**
     * @param token is in the path of each request, and admits to nothing else
     * @param scriptHash the SHA-256 of the installer, which has those of all files
     * @param powershellHash the same for Windows
     */
    record ProgramOffer(String host, int port, String token, String scriptHash, String powershellHash, String jarHash)
            implements Reply {}

    /**
     * @param built the time of its jar, in seconds since 1970
     * @param platform as {@code uname -sm} prints it
     * @param kernels the platforms that it has native kernels for, such as {@code macos-aarch64}
     */
    record Program(String version, long built, String platform, List<ProgramFile> files, List<String> kernels)
            implements Reply {}

    /** @param portable whether it serves on other platforms too */
    record ProgramFile(String path, long size, String sha256, boolean executable, boolean portable) {}

    /** @param offers by the ids of the administrators that have answered */
    record Programs(Map<String, Program> offers) implements Reply {}

    /** @param base64 is empty at the file's end */
    record ProgramPart(String base64) implements Reply {}

    /**
     * The names of the machines that compute.
     *
     * @param pending have not answered, and delete their caches when they hear of it
     * @param older run another version, and clear once both have the same
     * @param failed have heard of it, and cannot delete all their files
     */
    record Cleared(List<String> cleared, List<String> pending, List<String> older, List<Undeleted> failed)
            implements Reply {}

    /** @param trouble as {@link Swept#trouble} */
    record Undeleted(String machine, String trouble) {}

    /** @param trouble why cache files remain, and the remedy, without a path; empty if none does */
    record Swept(String trouble) implements Reply {}

    record Left(boolean ownerTold) implements Reply {}

    /** @param cancelled the number of requests */
    record Cancelled(int cancelled) implements Reply {}

    /** @param dailyTokens 0 for no limit */
    record Person(String name, boolean mayManage, long dailyTokens) implements Reply {}

    /** Has either a key or a link. */
    record AddedPerson(
            @JsonUnwrapped Person person,
            @JsonInclude(NON_NULL) @Nullable String key,
            @JsonInclude(NON_NULL) @Nullable String link,
            String page,
            @JsonInclude(NON_NULL) @Nullable String lastingPage,
            @Nullable String securePage,
            @Nullable String fingerprint,
            boolean localOnly,
            @Nullable String trouble)
            implements Reply {}

    record People(List<Usage> people) implements Reply {}

    /** @param lastSeen in seconds since 1970; null for never */
    record Usage(
            @JsonUnwrapped Person person,
            long tokensToday,
            long tokensThisWeek,
            @Nullable Long lastSeen,
            long openLinks,
            List<Device> devices) {}

    /** @param addedOn the machine that has made its key; null, as {@code addedAt}, for a key from before these were recorded */
    record Device(
            String name,
            @Nullable Long lastSeen,
            @JsonInclude(NON_NULL) @Nullable Long addedAt,
            @JsonInclude(NON_NULL) @Nullable String addedOn) {}

    /**
     * @param holds false if the machine goes on with the old value
     * @param refusal why a new start would fail with the value too, or null
     */
    record Setting(
            boolean holds, @JsonInclude(NON_NULL) @Nullable String refusal) implements Reply {}

    record Variables(@JsonValue Map<String, String> values) implements Reply {
        @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
        public Variables {}
    }

    /** @param people the administrator's record of the people, in base64, which has the new key */
    record Redeemed(String key, String name, String people) implements Reply {}
}
