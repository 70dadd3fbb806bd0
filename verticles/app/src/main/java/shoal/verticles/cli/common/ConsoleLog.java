package shoal.verticles.cli.common;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.StackTraceElementProxy;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.LayoutBase;
import ch.qos.logback.core.UnsynchronizedAppenderBase;
import ch.qos.logback.core.spi.ContextAwareBase;
import ch.qos.logback.core.spi.FilterReply;
import ch.qos.logback.core.util.CachingDateFormatter;
import java.io.PrintStream;
import java.nio.charset.Charset;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import shoal.verticles.environment.Environment;

/**
 * Configures Logback to write to standard error. It is code, because reading an XML file loads 700 more classes. A file
 * that {@code -Dlogback.configurationFile} names takes precedence.
 */
public final class ConsoleLog extends ContextAwareBase implements Configurator {
    /** Loggers are static, so a line finds its command by the thread that writes it. */
    private static final ThreadLocal<@Nullable Environment> OF_THREAD = new InheritableThreadLocal<>();

    /** For the threads that inherit nothing, such as those of the JDK's pools. */
    private static volatile @Nullable Environment ofOtherThreads;

    /** Gives this command the lines of the calling thread, and of all that this one starts from now on. */
    public static void adopt(Environment environment) {
        OF_THREAD.set(environment);
    }

    public static void adoptOtherThreads(Environment environment) {
        ofOtherThreads = environment;
    }

    private static @Nullable Environment writer() {
        return OF_THREAD.get() instanceof Environment own ? own : ofOtherThreads;
    }

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        context.addTurboFilter(new CommandsLevels());
        if (hasFile()) {
            return ExecutionStatus.INVOKE_NEXT_IF_ANY;
        }
        var console = new StandardError();
        console.setContext(context);
        console.start();
        Logger libraries = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        libraries.setLevel(Level.ERROR);
        libraries.addAppender(console);
        context.getLogger("shoal").setLevel(Level.INFO);
        // Its only error is a client that breaks a download off, which the sender of the file hears too.
        context.getLogger("io.vertx.core.net.impl.VertxConnection").setLevel(Level.OFF);
        return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
    }

    private static final class CommandsLevels extends TurboFilter {
        @Override
        public FilterReply decide(
                Marker marker, Logger logger, Level level, String format, Object[] values, Throwable cause) {
            if (!(writer() instanceof Environment command)) {
                return FilterReply.NEUTRAL;
            }
            if (command.log().isSilent()) {
                return FilterReply.DENY;
            }
            if (!(command.log().levelOf(logger.getName()) instanceof String least)) {
                return FilterReply.NEUTRAL;
            }
            return level.isGreaterOrEqual(Level.toLevel(least)) ? FilterReply.ACCEPT : FilterReply.DENY;
        }
    }

    private static final class StandardError extends UnsynchronizedAppenderBase<ILoggingEvent> {
        private final Lines lines = new Lines();

        @Override
        protected void append(ILoggingEvent event) {
            PrintStream err = writer() instanceof Environment command ? command.err() : System.err;
            err.writeBytes(lines.doLayout(event).getBytes(Charset.defaultCharset()));
            err.flush();
        }
    }

    /** Messages quote other machines and files, so this is the one place where all of them lose their control characters. */
    static final class Lines extends LayoutBase<ILoggingEvent> {
        private final CachingDateFormatter time = new CachingDateFormatter("HH:mm:ss.SSS");

        @Override
        public String doLayout(ILoggingEvent event) {
            String level = event.getLevel().toString();
            String message = event.getFormattedMessage();
            String text = line(time.format(event.getTimeStamp()) + " " + level + " ".repeat(6 - level.length())
                    + (writer() instanceof Environment command ? command.log().spell(message) : message));
            IThrowableProxy cause = event.getThrowableProxy();
            if (cause == null) {
                return text;
            }
            StackTraceElementProxy[] trace = cause.getStackTraceElementProxyArray();
            return text
                    + line("    " + cause.getClassName() + ": " + cause.getMessage()
                            + (trace.length == 0 ? "" : " " + trace[0]));
        }

        private static String line(String text) {
            return Terminal.escapeLine(text) + System.lineSeparator();
        }
    }

    /** Sets the level of Shoal's own log for this command. Libraries log only from debug on. */
    public static void setLevel(Environment environment, String level) {
        setLevel(environment, "shoal", level);
        setLevel(environment, "", List.of("debug", "trace").contains(level) ? "warn" : "error");
    }

    /** A user's own Logback file may give single loggers their levels, which must win. So the level goes to Logback's tree then. */
    public static void setLevel(Environment environment, String logger, String level) {
        if (hasFile()) {
            logger(logger.isEmpty() ? org.slf4j.Logger.ROOT_LOGGER_NAME : logger)
                    .setLevel(Level.toLevel(level));
        } else {
            environment.log().setLevel(logger, level);
        }
    }

    private static boolean hasFile() {
        return System.getProperty("logback.configurationFile") != null;
    }

    /** Keeps one part of Shoal to warnings, unless the user has asked for a level. */
    public static void onlyWarnings(Environment environment, String logger) {
        if (environment.log().askedLevel() == null) {
            setLevel(environment, logger, "warn");
        }
    }

    /** While another thread sets the log up, SLF4J hands out stand-ins, which have no level. That thread holds this lock. */
    private static Logger logger(String name) {
        synchronized (LoggerFactory.class) {
            return (Logger) LoggerFactory.getLogger(name);
        }
    }
}
