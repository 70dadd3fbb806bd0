package shoal.verticles.api.http;

import io.vertx.core.Future;
import io.vertx.core.http.HttpServerRequest;
import io.vertx.ext.web.RoutingContext;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.core.people.Device;
import shoal.core.people.Guesses;
import shoal.core.people.People;
import shoal.core.people.Person;
import shoal.core.people.Secrets;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.membership.PeopleRecord;

/** Decides whom a request is from, and ends the requests of a key that is removed. One event loop. */
public final class ApiKeyAuthenticator {
    /** The scheme is case-insensitive (RFC 9110, section 11.1). */
    private static final Pattern BEARER = Pattern.compile("(?i)bearer ++(.*)");

    private static final String PERSON = "person";
    private static final String DEVICE = "device";
    private static final String GUEST = "guest";
    private static final int MAX_PROVEN = 4096;

    private final LocalSecret localSecret;
    private final OriginPolicy access;
    private final byte @Nullable [] key;
    private final @Nullable PeopleRecord people;
    private final CallerAccounts accounts = new CallerAccounts();
    private final Guesses guesses = new Guesses();

    /** The addresses that have shown the profile's key. A guesser behind the same proxy does not slow them. */
    private final Set<String> proven = new HashSet<>();

    private final Map<RoutingContext, String> running = new HashMap<>();

    /** @param key of {@code api.keyFile}, or null @param people null in a role's process */
    public ApiKeyAuthenticator(
            LocalSecret localSecret, OriginPolicy access, @Nullable String key, @Nullable PeopleRecord people) {
        this.localSecret = localSecret;
        this.access = access;
        this.key = key == null ? null : key.getBytes(StandardCharsets.UTF_8);
        this.people = people;
    }

    /** Null unless the request has shown a person's key. */
    public static @Nullable Person personOf(RoutingContext request) {
        return request.get(PERSON);
    }

    /** The id of the person's key that the request has shown, if any. */
    public static OptionalLong deviceOf(RoutingContext request) {
        return request.get(DEVICE, OptionalLong.empty());
    }

    /** The machine's own programs may, and the holders of its key file, and a person with that right. */
    public static boolean mayManage(RoutingContext request) {
        return !request.get(GUEST, false) && mayManage(personOf(request));
    }

    public static boolean mayManage(@Nullable Person person) {
        return person == null || person.mayManage();
    }

    /** @throws ApiException unless {@link #mayManage} */
    public static void requireManaging(RoutingContext request) {
        if (!mayManage(request)) {
            throw ApiException.of(
                    403,
                    "permission_error",
                    personOf(request) == null
                            ? "without a key, only the account that runs Shoal may manage models, on its own machine. It makes a key for others with: shoal people add NAME --key --manage"
                            : "this key may chat, but not manage models. The swarm's owner can allow that: shoal people set NAME --manage");
        }
    }

    /**
     * Runs the action, at once or after a wait, if the request may pass. Else the request fails.
     *
     * @param changesModels whether the route does
     */
    void admit(RoutingContext request, boolean changesModels, Runnable action) {
        judge(request, changesModels, action, isWrong -> request.fail(refusal(isWrong)));
    }

    /** For a route that answers anybody, and tells more to those who may pass. */
    public void recognise(RoutingContext request, Consumer<Boolean> answer) {
        judge(request, false, () -> answer.accept(true), _ -> answer.accept(false));
    }

    /** @param refuse is told whether a key was sent */
    private void judge(RoutingContext request, boolean changesModels, Runnable action, Consumer<Boolean> refuse) {
        HttpServerRequest http = request.request();
        Matcher bearer = BEARER.matcher(Objects.requireNonNullElse(http.getHeader("Authorization"), ""));
        List<String> sent = Stream.of(bearer.matches() ? bearer.group(1) : null, http.getHeader("X-Api-Key"))
                .filter(Objects::nonNull)
                .toList();
        boolean hasKey =
                sent.stream().anyMatch(each -> MessageDigest.isEqual(key, each.getBytes(StandardCharsets.UTF_8)));
        String address = addressOf(http);
        if (sent.stream().anyMatch(each -> isPerson(request, each))) {
            action.run();
        } else if (hasKey && (proven.contains(address) || !guesses.isSlowed(address, System.nanoTime()))) {
            prove(address, action);
        } else if (hasKey) {
            slowly(request, String.join(" ", sent), () -> prove(address, action));
        } else {
            boolean posesAsPerson = people != null && sent.stream().anyMatch(Secrets::looksLikeKey);
            after(
                    request,
                    posesAsPerson ? Future.succeededFuture(Keyless.REFUSED) : keyless(request, changesModels),
                    rights -> {
                        if (rights != Keyless.REFUSED) {
                            request.put(GUEST, rights == Keyless.CHATS);
                            action.run();
                        } else if (sent.isEmpty()) {
                            refuse.accept(false);
                        } else {
                            slowly(request, String.join(" ", sent), () -> refuse.accept(true));
                        }
                    });
        }
    }

    /** A person's key is too long to be guessed, so a right one never waits. */
    private boolean isPerson(RoutingContext request, String sent) {
        if (people == null || !Secrets.looksLikeKey(sent)) {
            return false;
        }
        People all = people.all();
        Device device = all.withKey(sent).orElse(null);
        if (device != null) {
            people.usage().see(device);
            request.put(PERSON, all.persons().get(device.person()));
            request.put(DEVICE, OptionalLong.of(device.id()));
            running.put(request, sent);
            request.addEndHandler(_ -> running.remove(request));
        }
        return device != null;
    }

    /** What a caller may do without a key. */
    private enum Keyless {
        REFUSED,
        CHATS,
        MANAGES
    }

    /**
     * A tunnel may bring anybody to a machine's HTTPS port, and a container's own user comes from a bridge. A proxy need not say that it is
     * one, so it is known by its account. The system is asked for that only where the answer depends on it.
     */
    private Future<Keyless> keyless(RoutingContext request, boolean changesModels) {
        HttpServerRequest http = request.request();
        boolean hasProof = LocalProof.isOfUserOrPage(localSecret, http.getHeader(LocalProof.HEADER));
        if (access.isFromProxy(http) || key != null && !(hasProof && access.isFromHere(http))) {
            return Future.succeededFuture(Keyless.REFUSED);
        }
        boolean isOpen = people == null || !people.hasHadPeople() && !http.isSSL();
        Keyless stranger = isOpen ? Keyless.CHATS : Keyless.REFUSED;
        if (!hasProof && !access.isFromHere(http)) {
            return Future.succeededFuture(stranger);
        }
        if (hasProof || isOpen && !changesModels) {
            return Future.succeededFuture(Keyless.MANAGES);
        }
        return accounts.of(request.vertx(), http.connection()).map(account -> switch (account) {
            case OWN -> Keyless.MANAGES;
            case OTHER -> stranger;
            case UNKNOWN -> isOpen ? Keyless.MANAGES : Keyless.REFUSED;
        });
    }

    private void prove(String address, Runnable action) {
        if (proven.size() < MAX_PROVEN) {
            proven.add(address);
        }
        action.run();
    }

    /** Gives the verdict on a guess when the turn of its address has come. */
    public void slowly(RoutingContext request, String guess, Runnable verdict) {
        long nanos = guesses.delay(addressOf(request.request()), guess, System.nanoTime())
                .orElseThrow(() -> ApiException.of(
                        429, "rate_limit_exceeded", "too many wrong keys have come from this address; wait a minute"));
        after(
                request,
                nanos == 0 ? Future.succeededFuture() : request.vertx().timer(nanos, TimeUnit.NANOSECONDS),
                _ -> verdict.run());
    }

    /** Holds the request's body back until the result is there. */
    private static <T> void after(RoutingContext request, Future<T> result, Consumer<T> next) {
        if (result.succeeded()) {
            next.accept(result.result());
            return;
        }
        boolean isUnread = !request.request().isEnded();
        if (isUnread) {
            request.request().pause();
        }
        result.onSuccess(value -> {
            if (isUnread) {
                request.request().resume();
            }
            try {
                next.accept(value);
            } catch (ApiException refused) {
                request.fail(refused);
            }
        });
    }

    private ApiException refusal(boolean isWrong) {
        return ApiException.of(
                401,
                "invalid_api_key",
                people == null || key != null && !people.hasHadPeople()
                        ? "send the key of api.keyFile: Authorization: Bearer KEY"
                        : (isWrong
                                        ? "this key is unknown, or has been removed"
                                        : "send your key: Authorization: Bearer KEY")
                                + ". The swarm's owner makes one with: shoal people add NAME --key");
    }

    static String addressOf(HttpServerRequest http) {
        return http.remoteAddress() == null
                ? ""
                : String.valueOf(http.remoteAddress().hostAddress());
    }

    /** Call it after each change of the people. */
    public void endRemoved() {
        People all = Objects.requireNonNull(people).all();
        Map.copyOf(running).forEach((request, sent) -> {
            if (all.withKey(sent).isEmpty()) {
                running.remove(request);
                request.response().reset();
            }
        });
    }
}
