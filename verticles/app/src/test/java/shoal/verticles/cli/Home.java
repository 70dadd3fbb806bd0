package shoal.verticles.cli;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.lan.Namespaces;

/** Three machines on a switch, each with a network and a home folder of its own. Their users type {@code shoal} and {@code curl}. */
final class Home implements AutoCloseable {
    static final List<String> MACHINES = List.of("desk", "laptop", "attic");

    private static final String SWITCH = "switch";

    private final List<String> shoal;
    private final Path directory;
    private final Namespaces network;
    private final Program program;

    /**
     * @param shoal the words that start a command
     * @param guests further devices on the switch
     */
    Home(Path directory, List<String> shoal, String... guests) throws IOException, InterruptedException {
        this.directory = directory;
        this.shoal = shoal;
        program = new Program(directory);
        List<String> all = Stream.concat(MACHINES.stream(), Stream.of(guests)).toList();
        network = new Namespaces(Stream.concat(Stream.of(SWITCH), all.stream()).toArray(String[]::new));
        network.run(SWITCH, "ip link add name lan up type bridge");
        for (String machine : all) {
            network.cable(machine, "192.168.7." + (2 + all.indexOf(machine)) + "/24", SWITCH, "");
            plug(machine, true);
            Files.createDirectories(folder(machine));
        }
    }

    Namespaces network() {
        return network;
    }

    Path folder(String machine) {
        return directory.resolve(machine);
    }

    /** Starts a command, with nothing on its standard input. */
    Program.Running shoal(String machine, List<String> words) {
        return start(machine, command(machine, words));
    }

    /** Starts a command in a terminal. */
    Program.Running inTerminal(String machine, String... words) {
        String quoted = command(machine, List.of(words)).stream().collect(Collectors.joining("' '", "'", "'"));
        return start(machine, List.of("script", "-qec", "stty cols 120 rows 50; " + quoted, "/dev/null"));
    }

    private List<String> command(String machine, List<String> words) {
        var command = new ArrayList<>(List.of(
                "env",
                "-i",
                "PATH=" + System.getenv("PATH"),
                "LANG=C.UTF-8",
                "HOME=" + folder(machine),
                "SHOAL_STORE=" + folder(machine).resolve(".shoal")));
        command.addAll(shoal);
        command.addAll(words);
        return command;
    }

    /** Starts a request to the machine's own API. The reply's body is printed as it comes. */
    Program.Running post(String machine, String path, String body) {
        return start(machine, List.of("curl", "-sSN", "--noproxy", "*", "--json", body, "127.0.0.1:8080" + path));
    }

    private Program.Running start(String machine, List<String> command) {
        Program.Running started = program.launch(machine, network.on(machine, command));
        started.closeInput();
        return started;
    }

    /** An unplugged machine keeps its address and its link, as behind a failing repeater: its packets only get lost. */
    void plug(String machine, boolean in) throws IOException, InterruptedException {
        network.run(SWITCH, "ip link set dev " + machine + (in ? " master lan" : " nomaster"));
    }

    void cutPower(String machine) throws InterruptedException {
        network.cutPower(machine);
    }

    @Override
    public void close() throws InterruptedException {
        program.close();
        network.close();
    }
}
