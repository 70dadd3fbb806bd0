package shoal.verticles.bus;

import com.hazelcast.config.ClassFilter;
import com.hazelcast.config.JavaSerializationFilterConfig;

/**
 * The classes that bytes from Hazelcast's port may name. Hazelcast's own filter covers Java's serialisation alone, and its other formats
 * call the constructor of any class that they are told. So its deserialisation also gets this loader, which refuses all others.
 */
final class DeserializationAllowList extends ClassLoader {
    private static final ClassFilter LISTED = new ClassFilter()
            .addPrefixes("com.hazelcast.")
            .addClasses(
                    // The bus's subscriptions and addresses.
                    "io.vertx.spi.cluster.hazelcast.impl.HazelcastNodeInfo",
                    "io.vertx.spi.cluster.hazelcast.impl.HazelcastRegistrationInfo",
                    // An operation that fails answers with its exception.
                    "java.io.IOException",
                    "java.lang.Enum",
                    "java.lang.Exception",
                    "java.lang.IllegalArgumentException",
                    "java.lang.IllegalStateException",
                    "java.lang.InterruptedException",
                    "java.lang.RuntimeException",
                    "java.lang.SecurityException",
                    "java.lang.StackTraceElement",
                    "[Ljava.lang.StackTraceElement;",
                    "java.lang.Throwable",
                    "java.util.ArrayList",
                    "java.util.Collections$EmptyList",
                    "java.util.UUID",
                    "java.util.concurrent.ExecutionException",
                    "java.util.concurrent.RejectedExecutionException",
                    "java.util.concurrent.TimeoutException");

    /** Other projects' code, which Hazelcast carries under its own name and never sends. */
    private static final ClassFilter EXCEPTED = new ClassFilter().addPrefixes("com.hazelcast.shaded.");

    DeserializationAllowList() {
        super(DeserializationAllowList.class.getClassLoader());
    }

    static JavaSerializationFilterConfig javaFilter() {
        return new JavaSerializationFilterConfig()
                .setDefaultsDisabled(true)
                .setWhitelist(LISTED)
                .setBlacklist(EXCEPTED);
    }

    /** @throws SecurityException for a class that is not listed; if it were merely not found, Hazelcast would ask another loader */
    @Override
    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (!LISTED.isListed(name) || EXCEPTED.isListed(name)) {
            throw new SecurityException("the event bus does not deserialise " + name);
        }
        return super.loadClass(name, resolve);
    }
}
