package shoal.verticles.cli;

import picocli.CommandLine;

/** The version of the jar. */
final class Version implements CommandLine.IVersionProvider {
    static String number() {
        String version = Version.class.getPackage().getImplementationVersion();
        return version == null ? "(from classes)" : version;
    }

    @Override
    public String[] getVersion() {
        return new String[] {"shoal " + number()};
    }
}
