package shoal.springai;

import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.ai.chat.prompt.ChatOptions;
import org.springframework.ai.model.tool.DefaultToolCallingChatOptions;
import org.springframework.ai.model.tool.StructuredOutputChatOptions;
import org.springframework.ai.model.tool.ToolCallingChatOptions;

/** Options with both tools and an output schema. {@code ChatClient} fills in only what a model's options can hold. */
final class ShoalChatOptions extends DefaultToolCallingChatOptions implements StructuredOutputChatOptions {
    private final @Nullable String outputSchema;

    private ShoalChatOptions(ToolCallingChatOptions base, @Nullable String outputSchema) {
        super(
                base.getToolCallbacks(),
                base.getToolContext(),
                base.getModel(),
                base.getFrequencyPenalty(),
                base.getMaxTokens(),
                base.getPresencePenalty(),
                base.getStopSequences(),
                base.getTemperature(),
                base.getTopK(),
                base.getTopP());
        this.outputSchema = outputSchema;
    }

    @Override
    public @Nullable String getOutputSchema() {
        return outputSchema;
    }

    @Override
    public Builder mutate() {
        return new Builder().combineWith(super.mutate()).outputSchema(outputSchema);
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof ShoalChatOptions options
                && super.equals(other)
                && Objects.equals(outputSchema, options.outputSchema);
    }

    @Override
    public int hashCode() {
        return Objects.hash(super.hashCode(), outputSchema);
    }

    static final class Builder extends DefaultToolCallingChatOptions.Builder<Builder>
            implements StructuredOutputChatOptions.Builder<Builder> {
        private @Nullable String outputSchema;

        @Override
        public Builder outputSchema(@Nullable String schema) {
            outputSchema = schema;
            return this;
        }

        @Override
        public Builder combineWith(ChatOptions.Builder<?> other) {
            super.combineWith(other);
            return other.build() instanceof StructuredOutputChatOptions structured
                            && structured.getOutputSchema() != null
                    ? outputSchema(structured.getOutputSchema())
                    : this;
        }

        @Override
        public ShoalChatOptions build() {
            return new ShoalChatOptions(super.build(), outputSchema);
        }
    }
}
