package shoal.verticles.cli.common;

import java.lang.reflect.Constructor;
import java.util.List;
import picocli.CommandLine;
import shoal.verticles.environment.Environment;

/** Makes the commands and their groups of options, and gives the environment to those whose constructor takes it. */
public record CommandFactory(Environment environment) implements CommandLine.IFactory {
    @Override
    public <K> K create(Class<K> type) throws Exception {
        for (Constructor<?> each : type.getDeclaredConstructors()) {
            if (List.of(each.getParameterTypes()).equals(List.of(Environment.class))) {
                each.setAccessible(true);
                return type.cast(each.newInstance(environment));
            }
        }
        return CommandLine.defaultFactory().create(type);
    }
}
