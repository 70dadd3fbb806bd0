package shoal.verticles.testbed;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.ThreadFactory;
import java.util.function.UnaryOperator;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Switch;

/** Runs each command as a process in its computer's network namespace. */
record SwitchRunner(UnaryOperator<List<String>> program, Switch network) implements Runner {
    @Override
    public void add(String computer) throws IOException, InterruptedException {
        network.add(computer);
    }

    @Override
    public Process shoal(String computer, ProcessBuilder command) throws IOException {
        return program(computer, command.command(program.apply(command.command())));
    }

    @Override
    public Process program(String computer, ProcessBuilder command) throws IOException {
        return command.command(network.namespaces().on(computer, command.command()))
                .start();
    }

    @Override
    public ThreadFactory threads(String computer) {
        return network.namespaces().threads(computer);
    }

    @Override
    public void link(String computer, Conditions link) throws IOException, InterruptedException {
        network.link(computer, link);
    }

    @Override
    public void cutPower(String computer, Path folder) throws InterruptedException {
        network.namespaces().cutPower(computer);
    }

    @Override
    public void close() throws IOException, InterruptedException {
        network.close();
    }
}
