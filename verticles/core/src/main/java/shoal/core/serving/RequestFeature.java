package shoal.core.serving;

import java.util.EnumSet;
import java.util.Set;

/**
 * What a request may use, and which of these exclude each other. Where two do, the one that is listed first stays. docs/embed/PROMPTS.md
 * has this as a table, which a test holds against it.
 */
public enum RequestFeature {
    IMAGES,
    /** The log probabilities of the prompt's tokens. */
    PROMPT_SCORES,
    /** Token ids that end the answer, beside the model's own. */
    STOP_TOKENS,
    SEVERAL_CHOICES,
    RECEIPT,
    /** The stages sign their work, and others recompute it. */
    AUDITS,
    /** The answer is in the journal, so that its client can fetch it from another machine. */
    RESUMABLE,
    /** Its prompt may come from a kept prefix, but none of it is written to a disk. */
    UNSTORED,
    DISK_PREFIXES,
    KV_BACKUPS,
    DRAFTS,
    /** Tensor-parallel workers with a reduction order of their own. */
    INEXACT_HELPERS;

    public static boolean combine(RequestFeature one, RequestFeature other) {
        return !one.excludes(other) && !other.excludes(one);
    }

    private boolean excludes(RequestFeature other) {
        return switch (this) {
            // Transcripts, the journal and files of prefixes know a prompt only by its token ids.
            case IMAGES -> other == AUDITS || other == RESUMABLE || other == DISK_PREFIXES;
            // Neither the journal nor a file holds scores.
            case PROMPT_SCORES -> other == RESUMABLE || other == DISK_PREFIXES;
            // The journal holds no further end tokens, and not the order in which choices interleave.
            case STOP_TOKENS, SEVERAL_CHOICES -> other == RESUMABLE;
            // A stage can vouch only for rows that it has computed, in an order that an auditor can repeat.
            case AUDITS -> other == DISK_PREFIXES || other == KV_BACKUPS || other == INEXACT_HELPERS;
            case RECEIPT, RESUMABLE, UNSTORED, DISK_PREFIXES, KV_BACKUPS, DRAFTS, INEXACT_HELPERS -> false;
        };
    }

    /** Those of the wanted features that a request gets. */
    public static Set<RequestFeature> granted(Set<RequestFeature> wanted) {
        var granted = EnumSet.noneOf(RequestFeature.class);
        for (RequestFeature next : values()) {
            if (wanted.contains(next) && granted.stream().allMatch(before -> combine(before, next))) {
                granted.add(next);
            }
        }
        return granted;
    }
}
