package shoal.codec.base;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.provider.ArgumentsSource;

/**
 * Gives a test as many seeds (long). They are the same in every run, but for a deep one, which derives them from its own seed. Outside of
 * a deep run, {@code -Dshoal.seed=S} gives S alone.
 */
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
@ArgumentsSource(SeedSourceProvider.class)
@ExtendWith(SeedSourceProvider.class)
public @interface SeedSource {
    int value();

    /** For a costly test, how many of them run outside of a deep group. */
    int quick() default Integer.MAX_VALUE;

    /** Seeds that have once failed. Each run has them too. */
    long[] failed() default {};
}
