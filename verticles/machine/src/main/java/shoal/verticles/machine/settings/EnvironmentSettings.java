package shoal.verticles.machine.settings;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.codec.base.Hash256;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.Variable;

/** What the environment says to a machine: Shoal's own settings, those of Ollama that it takes, and what a service must be given. */
public record EnvironmentSettings(Map<String, String> values) {
    private static final Map<String, String> OF_OLLAMA = Map.of(
            Variable.OLLAMA_KEEP_ALIVE.name(), "api.keepAliveSeconds",
            Variable.OLLAMA_CONTEXT_LENGTH.name(), "compute.contextLength",
            Variable.OLLAMA_KV_CACHE_TYPE.name(), "compute.cache");

    /** These open a server to others, which takes a step of Shoal's user. And Ollama may itself be listening there. */
    private static final Map<String, String> INSTEAD =
            Map.of("OLLAMA_HOST", "api.host and api.port", "OLLAMA_ORIGINS", "api.origins");

    private static final Pattern SECRET =
            Pattern.compile("(?!HF_HUB_DISABLE).*(_TOKEN|_HEADERS|_KEY|_SECRET|_PASSWORD)");

    private String value(String variable) {
        return values.getOrDefault(variable, "").strip();
    }

    /** Ollama's variables count where Shoal was told nothing, and Shoal's own win over the saved settings. */
    public void applyAround(SavedSettings saved, ProfileReader reader) {
        OF_OLLAMA.forEach((variable, key) -> {
            if (isUsable(variable)) {
                reader.set(variable, key, value(variable));
            }
        });
        saved.applyTo(reader);
        SettingNames.COMMON.forEach(each -> {
            String variable = SettingNames.variable(each.getKey());
            if (!value(variable).isEmpty()) {
                String advice = ProfileReader.missingUnit(
                        each.getValue(),
                        reader.set(variable, each.getValue(), value(variable)).value(each.getValue()));
                if (!advice.isEmpty()) {
                    throw new ProfileException(variable + ": " + advice);
                }
            }
        });
    }

    /** Whether only a saved value, be it the default, keeps a variable of Ollama from setting this key of a machine. */
    public static boolean mayComeFromOllama(String key) {
        return OF_OLLAMA.containsValue(key) && SettingScope.of(key) == SettingScope.MACHINE;
    }

    /** The variable that decides a key at a start from here, or an empty text. */
    public String deciding(String key, SavedSettings saved) {
        return Stream.concat(
                        SettingNames.COMMON.stream()
                                .filter(each -> each.getValue().equals(key))
                                .map(each -> SettingNames.variable(each.getKey()))
                                .filter(variable -> !value(variable).isEmpty()),
                        OF_OLLAMA.keySet().stream()
                                .filter(variable -> key.equals(OF_OLLAMA.get(variable))
                                        && isUsable(variable)
                                        && !saved.values().containsKey(key)))
                .findFirst()
                .orElse("");
    }

    /** A value that was meant for Ollama does not keep Shoal from starting. */
    private boolean isUsable(String variable) {
        if (!(OF_OLLAMA.get(variable) instanceof String key) || value(variable).isEmpty()) {
            return false;
        }
        try {
            new ProfileReader().set(variable, key, value(variable)).read();
            return true;
        } catch (ProfileException notOurs) {
            return false;
        }
    }

    /** Lines that say which of Ollama's variables hold, and which do not. @param isOwner whether this machine decides the swarm's keys */
    public List<String> notes(SavedSettings saved, boolean isOwner) {
        var taken = new ArrayList<String>();
        var unused = new ArrayList<String>();
        for (String variable : new TreeSet<>(values.keySet())) {
            if (variable.matches("OLLAMA_(?!MODELS$|NOHISTORY$).*")
                    && !value(variable).isEmpty()) {
                String key = OF_OLLAMA.getOrDefault(variable, "");
                if (deciding(key, saved).equals(variable) && (isOwner || SettingScope.of(key) != SettingScope.SWARM)) {
                    taken.add(variable + "=" + value(variable));
                } else {
                    String instead = INSTEAD.getOrDefault(variable, key);
                    unused.add(variable + (instead.isEmpty() ? "" : " (see " + instead + ")"));
                }
            }
        }
        return Stream.of(
                        taken.isEmpty() ? "" : "Taken from Ollama's variables: " + String.join(", ", taken),
                        unused.isEmpty()
                                ? ""
                                : "Not used: " + String.join(", ", unused) + ". Shoal's settings: shoal config")
                .filter(line -> !line.isEmpty())
                .toList();
    }

    /** Those that change what a machine does, without the {@link #secrets}. */
    public SortedMap<String, String> forService() {
        return select(name -> matters(name) && !isSecret(name));
    }

    /** The names of all that change what a machine does. */
    public Set<String> names() {
        return select(this::matters).keySet();
    }

    /** The names of those that matter, and must not be written into a file that others can read. */
    public List<String> secrets() {
        return List.copyOf(select(name -> matters(name) && isSecret(name)).keySet());
    }

    /** Those that change where and how a model is pulled. A secret's value is a hash, which can still be compared. */
    public SortedMap<String, String> ofDownloads() {
        SortedMap<String, String> found = select(name -> Variable.useOf(name) == Variable.Use.DOWNLOADS);
        found.replaceAll((name, value) -> isSecret(name)
                ? Hash256.sha256(value.getBytes(StandardCharsets.UTF_8)).toHex()
                : value);
        return found;
    }

    private boolean matters(String name) {
        return Variable.useOf(name) != Variable.Use.SHELL;
    }

    private boolean isSecret(String name) {
        return SECRET.matcher(name).matches() || value(name).matches("(?s)(\\w+://)?[^/]+@.*");
    }

    private SortedMap<String, String> select(Predicate<String> names) {
        var found = new TreeMap<>(values);
        found.keySet().removeIf(name -> !names.test(name) || value(name).isEmpty());
        return found;
    }
}
