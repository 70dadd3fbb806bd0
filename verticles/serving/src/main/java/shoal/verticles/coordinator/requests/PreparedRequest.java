package shoal.verticles.coordinator.requests;

import java.nio.charset.StandardCharsets;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.PictureSpan;
import shoal.codec.command.CommandException;
import shoal.codec.text.reply.ChatFormat;
import shoal.codec.text.reply.Continuation;
import shoal.codec.text.reply.ReplyDecoder;
import shoal.codec.text.reply.ToolSignatures;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.ThinkingBudget;
import shoal.core.serving.Request;
import shoal.core.serving.RequestFeature;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.coordinator.images.ImageChat;
import shoal.verticles.coordinator.model.ServedModel;
import tools.jackson.databind.json.JsonMapper;

/** A request that is ready to run: its prompt's tokens, its sampling with the grammar that its tools call for, and its decoder. */
record PreparedRequest(
        List<Integer> prompt, Sampling sampling, Continuation from, ToolSignatures tools, ReplyDecoder decoder) {

    /** Blocks. @throws CommandException if the request cannot be run */
    static PreparedRequest of(ServedModel model, JobMessage.StartGeneration job, @Nullable ImageChat pictures) {
        if (job.prompt() instanceof JobMessage.Prompt.Journalled(JournalFrame.JournalBegun begun)) {
            model.encode(job.prompt(), false, false);
            return inherited(model, begun);
        }
        Sampling sampling =
                model.withBans(job.chosen().over(model.recommended()).applyTo(job.sampling()));
        JobMessage.Resumed resumed = job.resumed();
        // Images are found by their places in the prompt, so one that has any is tokenized anew.
        JobMessage.Prompt tokens = pictures != null
                ? new JobMessage.Prompt.Tokens(pictures.prompt().tokens())
                : resumed != null ? new JobMessage.Prompt.Tokens(resumed.prompt()) : job.prompt();
        PreparedRequest prepared = of(model, job.prompt(), model.runnable(tokens, sampling), sampling, job.stop())
                .endingAt(job.endTokens(), model);
        return job.prompt() instanceof JobMessage.Prompt.Chat chat && model.chat() instanceof ChatFormat format
                ? prepared.limitingThinking(format, chat)
                : prepared;
    }

    private PreparedRequest limitingThinking(ChatFormat format, JobMessage.Prompt.Chat chat) {
        ThinkingBudget budget = format.thinkingBudget(sampling.grammar(), prompt, from, tools, chat.variables());
        return new PreparedRequest(prompt, sampling.withThinking(budget), from, tools, decoder);
    }

    private static PreparedRequest of(
            ServedModel model, JobMessage.Prompt asked, List<Integer> prompt, Sampling sampling, List<String> stop) {
        ChatFormat format = model.chat();
        if (format == null || !(asked instanceof JobMessage.Prompt.Chat chat)) {
            return new PreparedRequest(
                    prompt, sampling, Continuation.NONE, ToolSignatures.NONE, model.plainDecoder(prompt, stop));
        }
        try {
            Continuation from = Continuation.of(chat.messages(), chat.variables());
            ToolSignatures tools = format.signatures(chat.tools(), chat.toolChoice());
            String grammar = sampling.grammar();
            if (grammar.isEmpty() || chat.responseSchema() != null) {
                grammar = format.grammar(prompt, from, chat.tools(), chat.toolChoice(), chat.responseSchema());
                if (!fits(grammar)) {
                    throw new CommandException("the grammar of these schemas has more than "
                            + Sampling.MAX_GRAMMAR_BYTES + " bytes; offer fewer tools, or name one in tool_choice");
                }
                model.check(sampling.withGrammar(grammar));
            }
            return new PreparedRequest(
                    prompt,
                    sampling.withGrammar(grammar),
                    from,
                    tools,
                    format.decoder(prompt, from, tools, stop, grammar));
        } catch (MalformedException refused) {
            throw new CommandException(String.valueOf(refused.getMessage()));
        }
    }

    /** Bars the model's end tokens if the client wants that, as llama.cpp does. @throws CommandException if it cannot be done */
    private PreparedRequest endingAt(JobMessage.EndTokens wanted, ServedModel model) {
        if (!wanted.ignoresOwn()) {
            return this;
        }
        if (!sampling.grammar().isEmpty()) {
            throw new CommandException(
                    "ignore_eos cannot be kept under a grammar, a schema or a required call, which end; leave one of them out");
        }
        Set<Integer> ends = model.tokenizer().endOfGeneration();
        if (sampling.logitBias().stream()
                                .filter(bias -> !ends.contains(bias.token()))
                                .count()
                        + ends.size()
                > Sampling.MAX_BIASES) {
            throw new CommandException("ignore_eos takes " + ends.size() + " of the " + Sampling.MAX_BIASES
                    + " entries of logit_bias; send fewer");
        }
        return new PreparedRequest(prompt, sampling.banning(ends), from, tools, decoder);
    }

    /** The request that another coordinator has journalled. */
    private static PreparedRequest inherited(ServedModel model, JournalFrame.JournalBegun begun) {
        String grammar = begun.sampling().grammar();
        Continuation from = Continuation.valueOf(begun.continuation());
        ToolSignatures tools = ToolSignatures.fromJson(begun.tools());
        ChatFormat format = model.chat();
        ReplyDecoder decoder = format != null && isChat(begun)
                ? format.decoder(begun.prompt(), from, tools, begun.stop(), grammar)
                : model.plainDecoder(begun.prompt(), begun.stop());
        return new PreparedRequest(begun.prompt(), begun.sampling(), from, tools, decoder);
    }

    private static boolean isChat(JournalFrame.JournalBegun begun) {
        return JsonMapper.shared().readTree(begun.form()).path("chat").asBoolean(false);
    }

    /** Whether this is the very prompt that another coordinator has accepted. */
    boolean isResumed(JobMessage.StartGeneration job) {
        return job.resumed() instanceof JobMessage.Resumed resumed
                && resumed.prompt().equals(prompt);
    }

    /** How far the client is. */
    Progress progress(JobMessage.StartGeneration job) {
        Progress had = job.resumed() instanceof JobMessage.Resumed resumed ? resumed.progress() : Progress.NONE;
        return had.tokens().isEmpty() || isResumed(job)
                ? had
                : new Progress(had.tokens(), had.provenance().inexact(), had.recoveries());
    }

    Request request(
            long id, JobMessage.StartGeneration job, int maxTokens, List<PictureSpan> images, Progress progress) {
        JobMessage.Client client = job.client();
        var features = EnumSet.of(RequestFeature.DRAFTS);
        if (job.scorePrompt()) {
            features.add(RequestFeature.PROMPT_SCORES);
        }
        if (!job.endTokens().further().isEmpty()) {
            features.add(RequestFeature.STOP_TOKENS);
        }
        if (client.receipt()) {
            features.add(RequestFeature.RECEIPT);
        }
        if (client.unstored()) {
            features.add(RequestFeature.UNSTORED);
        }
        String form = client.form();
        String signatures = form == null ? "" : tools.toJson();
        return new Request(
                id,
                client.user(),
                client.streamed() ? Request.Audience.STREAM : Request.Audience.WHOLE,
                features,
                prompt,
                maxTokens,
                // A stage weighs its tokens only where alternatives are asked for.
                job.logprobs() && sampling.logprobs() == 0 ? sampling.withLogprobs(1) : sampling,
                images,
                progress,
                form == null || !fits(signatures)
                        ? null
                        : new JournalFrame.JournalBegun(
                                client.answer(),
                                form,
                                client.user(),
                                prompt,
                                maxTokens,
                                sampling,
                                job.stop(),
                                job.logprobs(),
                                from.name(),
                                signatures),
                List.of());
    }

    GenerationTrace.Origin origin(JobMessage.StartGeneration job) {
        boolean isChat = job.prompt() instanceof JobMessage.Prompt.Journalled(JournalFrame.JournalBegun begun)
                ? isChat(begun)
                : job.prompt() instanceof JobMessage.Prompt.Chat;
        return new GenerationTrace.Origin(
                job.client().trace(), isChat, job.client().answer());
    }

    private static boolean fits(String grammar) {
        return grammar.getBytes(StandardCharsets.UTF_8).length <= Sampling.MAX_GRAMMAR_BYTES;
    }
}
