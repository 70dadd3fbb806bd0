package shoal.verticles.fuzz;

import java.security.Provider;
import java.security.SecureRandomSpi;
import java.security.Security;
import java.util.Random;

/** Stands behind each {@link SecureRandom} of the fuzzer's JVM, so that the keys and signatures in its seeds repeat. */
public final class SeededRandom extends SecureRandomSpi {
    private final Random random = new Random(1);

    static void install() {
        var provider = new Provider("seeded", "1", "repeats its numbers") {};
        provider.put("SecureRandom.seeded", SeededRandom.class.getName());
        Security.insertProviderAt(provider, 1);
    }

    @Override
    protected void engineSetSeed(byte[] seed) {}

    @Override
    protected void engineNextBytes(byte[] bytes) {
        random.nextBytes(bytes);
    }

    @Override
    protected byte[] engineGenerateSeed(int size) {
        var seed = new byte[size];
        random.nextBytes(seed);
        return seed;
    }
}
