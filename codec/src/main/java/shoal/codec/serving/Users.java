package shoal.codec.serving;

/** What the user of a request stands for: a person of the swarm, or else the address or the member that it came from. */
public final class Users {
    /** Begins the user of a person's request, whichever device and machine it came by. */
    public static final String PERSON = "person:";

    private Users() {}

    public static boolean isPerson(String user) {
        return user.startsWith(PERSON);
    }

    /** Names who may find what a request leaves behind: a person alone, or, if it is empty, all who are no person. */
    public static String scope(String user) {
        return isPerson(user) ? user : "";
    }
}
