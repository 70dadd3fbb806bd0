package shoal.bench.experts;

/** The ways in which the bench has a node lie. */
enum Lie {
    ONE_BIT("one flipped bit in each micro-batch"),
    SKIPPED_LAYER("a skipped layer"),
    OTHER_WEIGHTS("other weights in one matrix"),
    ONE_LOGIT_BIT("one flipped bit in the logits"),
    WRONG_TOKEN("wrong tokens"),
    NOW_AND_THEN("one flipped bit at every 50th position"),
    AS_AUDITOR("an auditor's flipped bit");

    final String text;

    Lie(String text) {
        this.text = text;
    }
}
