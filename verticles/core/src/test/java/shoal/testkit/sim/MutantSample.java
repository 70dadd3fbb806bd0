package shoal.testkit.sim;

import java.util.Collection;
import java.util.SplittableRandom;
import org.pitest.bytecode.analysis.ClassTree;
import org.pitest.mutationtest.build.InterceptorParameters;
import org.pitest.mutationtest.build.InterceptorType;
import org.pitest.mutationtest.build.MutationInterceptor;
import org.pitest.mutationtest.build.MutationInterceptorFactory;
import org.pitest.mutationtest.engine.Mutater;
import org.pitest.mutationtest.engine.MutationDetails;
import org.pitest.plugin.Feature;
import org.pitest.plugin.FeatureParameter;

/**
 * Draws the mutants of {@code ./shoal test --mutants --sample} from a seed, each with the same chance. PIT's own limit takes the same few
 * each time, so tests that answer those would say nothing about the rest.
 */
public final class MutantSample implements MutationInterceptorFactory {
    private static final int ONE_IN = 30;
    private static final FeatureParameter SEED = FeatureParameter.named("seed");

    @Override
    public String description() {
        return "Keeps one mutant in " + ONE_IN;
    }

    @Override
    public Feature provides() {
        return Feature.named("SAMPLE").withDescription(description()).withParameter(SEED);
    }

    @Override
    public MutationInterceptor createInterceptor(InterceptorParameters parameters) {
        return new Draw(parameters.getString(SEED).orElseThrow());
    }

    private record Draw(String seed) implements MutationInterceptor {
        @Override
        public InterceptorType type() {
            return InterceptorType.FILTER;
        }

        @Override
        public void begin(ClassTree type) {}

        @Override
        public Collection<MutationDetails> intercept(Collection<MutationDetails> mutants, Mutater mutater) {
            return mutants.stream()
                    .filter(mutant -> new SplittableRandom((seed + mutant.getId()).hashCode()).nextInt(ONE_IN) == 0)
                    .toList();
        }

        @Override
        public void end() {}
    }
}
