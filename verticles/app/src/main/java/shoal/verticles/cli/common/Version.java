package shoal.verticles.cli.common;

import picocli.CommandLine;

/** The version of the jar. */
public final class Version implements CommandLine.IVersionProvider {
    public static String number() {
        String version = Version.class.getPackage().getImplementationVersion();
        return version == null ? "(from classes)" : version;
    }

    @Override
    public String[] getVersion() {
        return new String[] {"shoal " + number()};
    }
}
