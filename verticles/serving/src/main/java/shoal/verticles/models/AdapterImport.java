package shoal.verticles.models;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.command.CommandException;
import shoal.codec.gguf.Overlay;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;
import shoal.core.models.ModelEntry;
import shoal.core.models.ModelFiles;
import shoal.engine.convert.AdapterConverter;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.model.ModelFile;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.ModelChangeRequest;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.hub.ModelResolver;
import shoal.verticles.hub.ResolveListener;

/**
 * Gives a copy of a model the overlays, such as LoRA adapters, that its maker has named. Shoal keeps files of its own of them, since
 * a trainer writes over its output. It blocks.
 *
 * @param name of the copy
 */
record AdapterImport(ModelsContext host, String name, ModelFiles original, ModelChangeRequest.OverlayNames names) {
    /** @throws CommandException if one cannot be had, or does not fit the model */
    ModelFiles apply() throws IOException {
        if (names.adapter().isEmpty() && names.draft().isEmpty()) {
            return original;
        }
        var made = new ArrayList<Path>();
        Path header = host.bus()
                .await(host.bus()
                        .ask(
                                BusAddresses.FETCH,
                                TransferMessage.FetchFile.of(original.weights(), new TransferMessage.Part.Header())))
                .path();
        try (ModelFile model = ServedModel.openHeader(header)) {
            Path adapter = names.adapter().isEmpty() ? null : make(names.adapter(), true, model, made);
            Path draft = names.draft().isEmpty() ? null : make(names.draft(), false, model, made);
            made.clear();
            Overlays before = original.overlays();
            return original.with(new Overlays(serve(adapter, before.adapter()), serve(draft, before.draft())));
        } finally {
            for (Path unused : made) {
                Files.deleteIfExists(unused);
            }
        }
    }

    /** @param made gets the new file before it is written */
    private Path make(String typed, boolean isAdapter, ModelFile model, List<Path> made) throws IOException {
        PullTarget source = PullTarget.of(typed, names.isLocal());
        Path file = host.disk()
                .downloads()
                .resolve(ModelEntry.fileOf(
                        name + (isAdapter ? "-adapter" : "-draft"),
                        UUID.randomUUID().getMostSignificantBits()));
        try {
            Path given = ModelResolver.forClients(
                            host.withHubToken(names.hubToken()).variables(), ResolveListener.SILENT)
                    .overlay(typed);
            made.add(file);
            if (isAdapter && AdapterConverter.isMeant(given)) {
                AdapterConverter.convert(given, model.header(), file, names.notes());
            } else {
                requireKind(given, isAdapter);
                Files.copy(given, file);
            }
            HeaderCheck.require(model, List.of(file));
            return file;
        } catch (MalformedException | IOException unfit) {
            throw new CommandException(ErrorCode.MALFORMED, source.shown() + ": " + ModelsContext.reason(unfit));
        }
    }

    private static void requireKind(Path given, boolean isAdapter) throws IOException {
        try (ModelFile file = open(given)) {
            if (isAdapter ? !Overlay.isAdapter(file.header()) : !Overlay.isDraftFile(file.header())) {
                throw new MalformedException(
                        isAdapter
                                ? "this is no LoRA adapter. Name an adapter's GGUF file, or the folder that PEFT or MLX has saved."
                                : "this is no draft file of Gemma 4. A small model of the same family drafts once it is pulled.");
            }
        }
    }

    /** The reader's refusals name the file themselves. */
    private static ModelFile open(Path given) throws IOException {
        try {
            return ModelFile.open(given);
        } catch (MalformedException unreadable) {
            throw new CommandException(ErrorCode.MALFORMED, ModelsContext.reason(unreadable));
        }
    }

    private @Nullable FileEntry serve(@Nullable Path file, @Nullable FileEntry otherwise) throws IOException {
        return file == null ? otherwise : host.disk().serve(name, String.valueOf(file.getFileName()), List.of(file));
    }
}
