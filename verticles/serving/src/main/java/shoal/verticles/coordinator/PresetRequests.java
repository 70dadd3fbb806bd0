package shoal.verticles.coordinator;

import shoal.codec.wire.ModelPreset;
import shoal.verticles.bus.Local;

/** Gives requests what they leave to the model's preset. The journal has the result, so a successor applies nothing twice. */
record PresetRequests(ModelPreset preset) {
    Local.StartGeneration complete(Local.StartGeneration request) {
        return new Local.StartGeneration(
                request.id(),
                complete(request.prompt()),
                request.maxTokens() == 0 ? preset.maxTokens() : request.maxTokens(),
                request.sampling(),
                request.chosen(),
                request.stop().isEmpty() ? preset.stop() : request.stop(),
                request.endTokens(),
                request.truncation(),
                request.chances(),
                request.scorePrompt(),
                request.user(),
                request.form(),
                request.streamed(),
                request.receipt(),
                request.trace());
    }

    Local.Prompt complete(Local.Prompt prompt) {
        return prompt instanceof Local.Prompt.Chat chat ? chat.with(preset.complete(chat.messages())) : prompt;
    }

    /** What answers call the model. */
    String nameOf(Model model) {
        return preset.names().isEmpty() ? model.name() : preset.names().getFirst();
    }
}
