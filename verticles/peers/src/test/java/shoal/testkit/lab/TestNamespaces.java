package shoal.testkit.lab;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;

public final class TestNamespaces {
    private TestNamespaces() {}

    /** Skips the test where no namespace can be made. */
    public static void require() throws InterruptedException {
        assumeTrue(Namespaces.canBeMade(), "network namespaces need Linux, root and iproute2");
    }

    public static Namespaces of(String... names) throws IOException, InterruptedException {
        require();
        return new Namespaces(names);
    }
}
