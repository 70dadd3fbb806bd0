package shoal.verticles.web;

import java.io.IOException;
import java.net.URI;
import shoal.codec.base.MalformedException;

/** Bearer tokens by server. The client asks anew at each redirect, so a token never follows one to another server. */
public interface BearerTokens {
    BearerTokens NONE = _ -> "";

    /** Empty if there is none for this address. */
    String tokenFor(URI address) throws IOException;

    /** These tokens, but this one for the scheme, host and port of {@code origin}. */
    default BearerTokens with(URI origin, String token) {
        return address -> HttpDownloadClient.isSameOrigin(origin, address) ? token : tokenFor(address);
    }

    /**
     * The token in a file's or a variable's text.
     *
     * @param source names the text in the message, which never quotes it
     */
    static String parse(String text, String source) {
        String token = text.strip().replaceFirst("(?i)^bearer +", "").replaceFirst("^([\"'])(.*)\\1$", "$2");
        if (!token.matches("[!-~]*")) {
            throw new MalformedException(source + " holds more than a token. Put the access token alone there.");
        }
        return token;
    }
}
