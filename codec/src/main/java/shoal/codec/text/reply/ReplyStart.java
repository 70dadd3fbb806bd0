package shoal.codec.text.reply;

/** Where in a reply the prompt leaves the model. */
enum ReplyStart {
    MAY_THINK,
    /** The template knows no thoughts, or has written an empty one. */
    NO_THOUGHT,
    THOUGHT_OPENED,
    IN_THOUGHT,
    IN_TEXT
}
