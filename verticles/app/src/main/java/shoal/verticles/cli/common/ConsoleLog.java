package shoal.verticles.cli.common;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.encoder.PatternLayoutEncoder;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.joran.spi.ConsoleTarget;
import ch.qos.logback.core.spi.ContextAwareBase;
import java.util.List;
import org.slf4j.LoggerFactory;

/**
 * Configures Logback to write to standard error. It is code, because reading an XML file loads 700 more classes. A file
 * that {@code -Dlogback.configurationFile} names takes precedence.
 */
public final class ConsoleLog extends ContextAwareBase implements Configurator {
    /** The property that tells which level the user has asked for. */
    public static final String LEVEL_SET = "shoal.log.level.set";

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        if (System.getProperty("logback.configurationFile") != null) {
            return ExecutionStatus.INVOKE_NEXT_IF_ANY;
        }
        var lines = new PatternLayoutEncoder();
        lines.setContext(context);
        lines.setPattern("%d{HH:mm:ss.SSS} %-5level %msg%n%ex{short}");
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

    /** Sets the level of Shoal's own log. Libraries log only from debug on. */
    public static void setLevel(String level) {
        ((Logger) LoggerFactory.getLogger("shoal")).setLevel(Level.toLevel(level));
        boolean deep = List.of("debug", "trace").contains(level);
        ((Logger) LoggerFactory.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME)).setLevel(deep ? Level.WARN : Level.ERROR);
    }

    /** Keeps one part of Shoal to warnings, unless the user has asked for a level. */
    public static void onlyWarnings(String logger) {
        if (System.getProperty(LEVEL_SET) == null) {
            ((Logger) LoggerFactory.getLogger(logger)).setLevel(Level.WARN);
        }
    }
}
