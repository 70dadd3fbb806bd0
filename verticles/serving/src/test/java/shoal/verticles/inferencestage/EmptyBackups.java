package shoal.verticles.inferencestage;

import shoal.engine.prefix.SpareKvBackups;

/** Gives the tests of other packages a spare's real store. */
public final class EmptyBackups {
    private EmptyBackups() {}

    public static SpareKvBackups of(long maxBytes) {
        return new KvBackupStore(maxBytes);
    }
}
