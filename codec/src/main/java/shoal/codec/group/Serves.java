package shoal.codec.group;

/** The steps that a group computes together. Its leader computes the others alone. A constant's place is its number on the wire. */
public enum Serves {
    ALL,
    ANSWERS,
    PROMPTS;

    public boolean answers() {
        return this != PROMPTS;
    }

    public boolean prompts() {
        return this != ANSWERS;
    }
}
