package shoal.verticles.cli.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Home;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.progress.Progress;
import shoal.verticles.push.PushSender;
import tools.jackson.databind.json.JsonMapper;

/** Uploads files to a rendezvous. */
@Command(
        name = "push",
        description = "Upload files to a rendezvous that allows it, and resume an interrupted push.",
        mixinStandardHelpOptions = true)
public final class PushCommand implements Callable<Integer> {
    @Parameters(arity = "0..*", paramLabel = "FILES", description = "Files to upload, one after another.")
    private List<Path> files = List.of();

    @Option(names = "--to", paramLabel = "HOST:PORT", description = "The rendezvous.")
    private @Nullable String to;

    @Option(
            names = "--identity",
            paramLabel = "FILE",
            description =
                    "The key to push with, made if it isn't there; else .shoal/identity.pem in the home directory.")
    private @Nullable Path identity;

    @Option(
            names = "--show-key",
            description = "Print the key's node id, for push.allow in the rendezvous' profile, and do nothing else.")
    private boolean showKey;

    @Mixin
    private final SecretOption secretOption = new SecretOption();

    @Option(names = "--json", description = "Print one JSON line a second, and one for each file that is there.")
    private boolean json;

    private final Environment environment;

    PushCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        Path keyFile = identity == null ? defaultKeyFile() : identity;
        Path directory = keyFile.toAbsolutePath().getParent();
        if (directory != null) {
            Files.createDirectories(directory);
        }
        Identity key = Identity.loadOrCreate(keyFile);
        if (showKey) {
            environment.println(key.nodeId().toHex());
            return CommandLine.ExitCode.OK;
        }
        if (to == null || files.isEmpty()) {
            throw new IOException("name FILES, and the rendezvous with --to HOST:PORT.");
        }
        Endpoint target = Endpoint.parse(to);
        files = Models.files(environment, files);
        for (Path file : files) {
            if (!Files.isRegularFile(file)) {
                throw new IOException(file + (Files.exists(file) ? " is no file." : " does not exist."));
            }
        }
        Path scratch = CommandPeer.passingDirectory(environment, "shoal-push-");
        var progress = new ProgressDisplay(environment, json);
        try (CommandPeer peer = CommandPeer.open(environment, scratch, secretOption.file(), key)) {
            PushSender sender = BlockingWait.await(
                    peer.endpoint.connect(target).compose(connection -> PushSender.open(peer.vertx, connection)));
            for (Path file : files) {
                Metainfo metainfo = TorrentCommand.hash(environment, file);
                push(sender, file, metainfo, progress);
            }
        }
        return CommandLine.ExitCode.OK;
    }

    private void push(PushSender sender, Path file, Metainfo metainfo, ProgressDisplay progress) {
        var fileProgress = new ProgressDisplay(environment, json);
        PushSender.Pushed pushed;
        try {
            pushed = BlockingWait.await(sender.push(
                    file,
                    metainfo,
                    there -> fileProgress.tell(new Progress(metainfo.name(), there, metainfo.length()))));
        } finally {
            fileProgress.endLine();
        }
        if (json) {
            var line = new LinkedHashMap<String, Object>();
            line.put("file", file.toString());
            line.put("name", pushed.name());
            line.put("info_hash", pushed.infoHash().toHex());
            line.put("size", metainfo.length());
            line.put("sent", pushed.sentBytes());
            line.put("seconds", Math.round(progress.seconds() * 1000) / 1000.0);
            environment.println(JsonMapper.shared().writeValueAsString(line));
        } else {
            environment
                    .out()
                    .printf(
                            Locale.ROOT,
                            "%s is seeded as %s, %s%,d of %,d bytes sent%n",
                            file,
                            pushed.name(),
                            pushed.sentBytes() == 0 ? "which was there already: " : "",
                            pushed.sentBytes(),
                            metainfo.length());
        }
    }

    /** A key in the account's directory comes first even if HOME names another one: a rendezvous may know it. */
    private Path defaultKeyFile() {
        Path name = Path.of(".shoal", "identity.pem");
        return Home.ofAccount().directory() instanceof Path account && Files.exists(account.resolve(name))
                ? account.resolve(name)
                : environment.home().require("pass --identity FILE").resolve(name);
    }
}
