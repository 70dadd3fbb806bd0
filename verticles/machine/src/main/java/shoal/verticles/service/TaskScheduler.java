package shoal.verticles.service;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.bridge.library.Windows;
import shoal.verticles.config.Variable;

/** A logon task of Windows. By default a task would stop on battery and after three days, and run below normal priority. */
final class TaskScheduler extends SystemService {
    /** By its name alone it would be looked for in the current folder first. */
    private static final String SCHTASKS =
            Windows.systemFolder().resolve("schtasks.exe").toString();

    private final String user;
    private final String task;

    TaskScheduler(Path home, Map<String, String> variables) {
        super(home.resolve("AppData/Local/Shoal/task.xml"), StandardCharsets.UTF_16LE);
        String name = Variable.USERNAME.in(variables);
        user = variables.getOrDefault(Variable.USERDOMAIN.name(), ".") + "\\" + name;
        task = "Shoal for " + name; // All users' tasks share one folder.
    }

    @Override
    String definition(List<String> command, Map<String, String> variables) {
        return String.format(
                Locale.ROOT,
                """
        \uFEFF<?xml version="1.0" encoding="UTF-16"?>
        <Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
          <Triggers><LogonTrigger><UserId>%1$s</UserId></LogonTrigger></Triggers>
          <Principals>
            <Principal id="User"><UserId>%1$s</UserId><LogonType>InteractiveToken</LogonType></Principal>
          </Principals>
          <Settings>
            <MultipleInstancesPolicy>IgnoreNew</MultipleInstancesPolicy>
            <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
            <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
            <ExecutionTimeLimit>PT0S</ExecutionTimeLimit>
            <Priority>5</Priority>
            <RestartOnFailure><Interval>PT1M</Interval><Count>255</Count></RestartOnFailure>
          </Settings>
          <Actions Context="User"><Exec><Command>%2$s</Command><Arguments>%3$s</Arguments></Exec></Actions>
        </Task>
        """,
                xml(user),
                quoted(command.getFirst()),
                Stream.concat(
                                variables.entrySet().stream()
                                        .map(each -> "-D" + VARIABLE + each.getKey() + "=" + each.getValue()),
                                command.stream().skip(1))
                        .map(this::quoted)
                        .collect(Collectors.joining(" ")));
    }

    /** As CommandLineToArgvW reads it: backslashes are doubled only before a quote. */
    @Override
    String quoted(String word) {
        return xml('"' + word.replaceAll("(\\\\*)\"", "$1$1\\\\\"").replaceAll("(\\\\+)\\z", "$1$1") + '"');
    }

    @Override
    String register() throws IOException, InterruptedException {
        run(SCHTASKS, "/Create", "/TN", task, "/XML", file().toString(), "/F");
        start();
        return "It starts when you log in.";
    }

    @Override
    void unregister() throws IOException, InterruptedException {
        run(SCHTASKS, "/Delete", "/TN", task, "/F");
    }

    @Override
    public void start() throws IOException, InterruptedException {
        succeeds(SCHTASKS, "/End", "/TN", task); // It fails for a task that does not run.
        run(SCHTASKS, "/Run", "/TN", task);
    }
}
