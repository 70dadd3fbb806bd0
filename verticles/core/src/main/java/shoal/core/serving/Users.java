package shoal.core.serving;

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

    /**
     * Names a person who asks through a member that may not coordinate. Such a member can claim any person, so this name has a scope of its
     * own.
     */
    public static String behind(String member, String person) {
        return PERSON + member + "/" + person;
    }

    /** Names whose turn a request takes: a person's is the same at every machine. */
    public static String who(String user) {
        return isPerson(user) ? user.substring(user.lastIndexOf(PERSON)) : user;
    }

    /** Whether a user may fetch what another's request has left. People may also fetch what they have asked through a member. */
    public static boolean mayRead(String reader, String owner) {
        return scope(reader).equals(scope(owner)) || isPerson(reader) && reader.equals(who(owner));
    }
}
