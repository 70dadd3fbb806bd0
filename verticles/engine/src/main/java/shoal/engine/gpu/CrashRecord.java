package shoal.engine.gpu;

import java.io.File;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.device.KernelCache;
import shoal.bridge.kernel.ggml.GgmlKernels;
import shoal.bridge.library.AbortLog;

/**
 * Remembers that a driver which passed its trial has ended a process, so that a restarted machine does not crash again. Each process notes
 * where its JVM would write a fatal error log, and later ones look there. A kill or a power cut leaves no such log.
 *
 * @param key of the device and its driver
 */
record CrashRecord(KernelCache cache, String key) {
    private static final String ABORTED = ".aborted";
    private static final Pattern NOTE = Pattern.compile("(\\w+)\\.(\\d{1,18})\\.user");

    /** Drivers also have threads of their own, which the JVM does not know. */
    private static final Pattern IN_THE_DRIVER =
            Pattern.compile("Current thread (is native thread|.*\"" + GgmlKernels.THREAD + "\")");

    /** A model's file was cut short or unplugged, or the JVM itself found no memory. */
    private static final Pattern OTHER_CAUSE =
            Pattern.compile("(?m)^# +(SIGBUS|EXCEPTION_IN_PAGE_ERROR|There is insufficient memory)");

    /** The blame is a guess, so it ends. */
    private static final Duration KEPT = Duration.ofDays(1);

    /** Notes that this process uses the device. */
    void watch() {
        String pid = String.valueOf(ProcessHandle.current().pid());
        String usual = "hs_err_pid" + pid + ".log";
        if (!(cache.directory() instanceof Path folder)) {
            return;
        }
        Path aborted = folder.resolve(pid + ABORTED);
        AbortLog.writeTo(aborted);
        String option = "-XX:ErrorFile=";
        String places = Stream.concat(
                        ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
                                .filter(each -> each.startsWith(option))
                                .map(each ->
                                        new File(each.substring(option.length()).replace("%p", pid))),
                        Stream.of(
                                new File(usual),
                                new File(System.getProperty("java.io.tmpdir"), usual),
                                aborted.toFile()))
                .map(File::getAbsolutePath)
                .collect(Collectors.joining("\n"));
        cache.keep(key + "." + pid + ".user", places.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the path of the log of a crash, or null if there was none. */
    @Nullable String find() {
        for (File note : files(cache)) {
            if (Stream.of(".crash", ABORTED).anyMatch(note.getName()::endsWith)
                    && System.currentTimeMillis() - note.lastModified() > KEPT.toMillis()) {
                note.delete();
            }
            Matcher name = NOTE.matcher(note.getName());
            if (name.matches() && cache.find(note.getName()) instanceof byte[] places) {
                boolean ended = ProcessHandle.of(Long.parseLong(name.group(2))).isEmpty();
                // The first log decides, since the JVM aborts after its own. An older one is another process's.
                Optional<String> log = new String(places, StandardCharsets.UTF_8)
                        .lines()
                        .filter(place ->
                                new File(place).isFile() && new File(place).lastModified() >= note.lastModified())
                        .findFirst()
                        .filter(place -> place.endsWith(ABORTED) || blamesTheDriver(Path.of(place)));
                log.ifPresent(place -> cache.keep(name.group(1) + ".crash", place.getBytes(StandardCharsets.UTF_8)));
                if (ended || log.isPresent()) {
                    note.delete();
                }
            }
        }
        return cache.find(key + ".crash") instanceof byte[] log ? new String(log, StandardCharsets.UTF_8) : null;
    }

    /** A service has another environment than a terminal, and so other keys. */
    static void forgetAll(KernelCache cache) {
        new CrashRecord(cache, "").find(); // It turns the logs of all devices into records.
        Stream.of(files(cache))
                .filter(file -> file.getName().endsWith(".crash"))
                .forEach(File::delete);
    }

    private static File[] files(KernelCache cache) {
        return cache.directory() instanceof Path folder && folder.toFile().listFiles() instanceof File[] all
                ? all
                : new File[0];
    }

    private static boolean blamesTheDriver(Path log) {
        try {
            String text = Files.readString(log, StandardCharsets.ISO_8859_1);
            return IN_THE_DRIVER.matcher(text).find()
                    && !OTHER_CAUSE.matcher(text).find();
        } catch (IOException unreadable) {
            return false;
        }
    }
}
