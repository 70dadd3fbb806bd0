package shoal.codec.base;

import java.lang.reflect.Method;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.ArgumentsProvider;
import org.junit.jupiter.params.support.ParameterDeclarations;
import org.opentest4j.TestAbortedException;

/** Derives the seeds of {@link SeedSource} from the test's name, and names the seed of a failure. */
final class SeedSourceProvider implements ArgumentsProvider, TestExecutionExceptionHandler {
    @Override
    public Stream<? extends Arguments> provideArguments(ParameterDeclarations parameters, ExtensionContext context) {
        return seeds(context.getRequiredTestMethod(), Boolean.getBoolean("shoal.deep"), Long.getLong("shoal.seed"))
                .mapToObj(seed -> Arguments.of(Named.of("replay with -Dshoal.seed=" + seed, seed)));
    }

    static LongStream seeds(Method test, boolean isDeep, @Nullable Long given) {
        if (given != null && !isDeep) {
            return LongStream.of(given);
        }
        SeedSource source = test.getAnnotation(SeedSource.class);
        long ofName = (test.getDeclaringClass().getName() + "#" + test.getName()).hashCode();
        long base = given == null ? ofName : Seeds.derive(given, ofName);
        int count = isDeep ? source.value() : Math.min(source.value(), source.quick());
        return LongStream.concat(
                LongStream.of(source.failed()), LongStream.range(0, count).map(index -> Seeds.derive(base, index)));
    }

    /** Maven's report has the failure's message, and not the name of its case. */
    @Override
    public void handleTestExecutionException(ExtensionContext context, Throwable failure) throws Throwable {
        throw failure instanceof TestAbortedException
                ? failure
                : new AssertionError(
                        context.getDisplayName() + ", and add that seed to @SeedSource(failed): " + failure, failure);
    }
}
