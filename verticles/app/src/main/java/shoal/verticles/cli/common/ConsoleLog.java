package shoal.verticles.cli.common;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.StackTraceElementProxy;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.LayoutBase;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import ch.qos.logback.core.joran.spi.ConsoleTarget;
import ch.qos.logback.core.spi.ContextAwareBase;
import ch.qos.logback.core.util.CachingDateFormatter;
import java.util.List;
import java.util.function.UnaryOperator;
import org.slf4j.LoggerFactory;

/**
 * Configures Logback to write to standard error. It is code, because reading an XML file loads 700 more classes. A file
 * that {@code -Dlogback.configurationFile} names takes precedence.
 */
public final class ConsoleLog extends ContextAwareBase implements Configurator {
    /** The property that tells which level the user has asked for. */
    public static final String LEVEL_SET = "shoal.log.level.set";

    private static volatile UnaryOperator<String> spelling = UnaryOperator.identity();

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        if (System.getProperty("logback.configurationFile") != null) {
            return ExecutionStatus.INVOKE_NEXT_IF_ANY;
        }
        var lines = new LayoutWrappingEncoder<ILoggingEvent>();
        lines.setContext(context);
        lines.setLayout(new Lines());
        lines.start();
        var console = new ConsoleAppender<ILoggingEvent>();
        console.setContext(context);
        console.setTarget(ConsoleTarget.SystemErr.getName());
        console.setEncoder(lines);
        console.start();
        Logger libraries = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        libraries.setLevel(Level.ERROR);
        libraries.addAppender(console);
        context.getLogger("shoal").setLevel(Level.INFO);
        return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
    }

    /** Messages quote other machines and files, so this is the one place where all of them lose their control characters. */
    static final class Lines extends LayoutBase<ILoggingEvent> {
        private final CachingDateFormatter time = new CachingDateFormatter("HH:mm:ss.SSS");

        @Override
        public String doLayout(ILoggingEvent event) {
            String level = event.getLevel().toString();
            String text = line(time.format(event.getTimeStamp()) + " " + level + " ".repeat(6 - level.length())
                    + spelling.apply(event.getFormattedMessage()));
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

    /** Sets the level of Shoal's own log. Libraries log only from debug on. */
    public static void setLevel(String level) {
        logger("shoal").setLevel(Level.toLevel(level));
        boolean deep = List.of("debug", "trace").contains(level);
        logger(org.slf4j.Logger.ROOT_LOGGER_NAME).setLevel(deep ? Level.WARN : Level.ERROR);
    }

    /** From now on each message passes here, as for the names of a swarm's machines. */
    public static void spellBy(UnaryOperator<String> given) {
        spelling = given;
    }

    /** Keeps one part of Shoal to warnings, unless the user has asked for a level. */
    public static void onlyWarnings(String logger) {
        if (System.getProperty(LEVEL_SET) == null) {
            logger(logger).setLevel(Level.WARN);
        }
    }

    /** While another thread sets the log up, SLF4J hands out stand-ins, which have no level. That thread holds this lock. */
    private static Logger logger(String name) {
        synchronized (LoggerFactory.class) {
            return (Logger) LoggerFactory.getLogger(name);
        }
    }
}
