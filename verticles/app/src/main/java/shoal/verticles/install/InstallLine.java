package shoal.verticles.install;

import shoal.verticles.order.Reply;

/** What a user pastes into a machine that has no Shoal. It needs only bash, and the invitation is sent by none of it but {@code join}. */
public final class InstallLine {
    private static final String LOADER =
            "exec 3<>/dev/tcp/$0 && printf \"GET /$1 HTTP/1.0\\r\\n\\r\\n\" >&3 && s=$(head -c 999999 <&3 | sed \"1,/^.$/d\")"
                    + " && [[ $( (sha256sum || shasum -a 256) <<<\"$s\" 2>&-) = \"$2 \"* ]] || { echo \"Shoal did not arrive intact. Ask for a new line.\" >&2; exit 1; }; eval \"$s\"";

    private InstallLine() {}

    public static String of(Reply.ProgramOffer offer, String invitation) {
        return String.join(
                " ",
                "bash -c '" + LOADER + "'",
                offer.host() + "/" + offer.port(),
                offer.token(),
                offer.scriptHash(),
                invitation);
    }
}
