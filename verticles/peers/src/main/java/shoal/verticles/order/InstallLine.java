package shoal.verticles.order;

/** What a user pastes into a machine that has no Shoal. It needs only bash or PowerShell, and the invitation is sent by none of it but {@code join}. */
public final class InstallLine {
    private static final String LOADER =
            "exec 3<>/dev/tcp/$0 && printf \"GET /$1 HTTP/1.0\\r\\n\\r\\n\" >&3 && s=$(head -c 999999 <&3 | sed \"1,/^.$/d\")"
                    + " && [[ $( (sha256sum || shasum -a 256) <<<\"$s\" 2>&-) = \"$2 \"* ]] || { echo \"Shoal did not arrive intact. Ask for a new line.\" >&2; exit 1; }; eval \"$s\"";

    /** With Stop, each failure ends the line, so that nothing runs unchecked. */
    private static final String POWERSHELL_LOADER =
            "param($u,$h) $ErrorActionPreference='Stop'; $c=New-Object Net.WebClient; $c.Proxy=$null; $s=$c.DownloadData(\"$u/install.ps1\");"
                    + " if((Get-FileHash -InputStream ([IO.MemoryStream]::new($s))).Hash -ne $h){throw 'Shoal did not arrive intact. Ask for a new line.'};"
                    + " & ([scriptblock]::Create([Text.Encoding]::UTF8.GetString($s))) $u @args";

    private InstallLine() {}

    public static String address(Reply.ProgramOffer offer) {
        return "http://" + offer.host() + ":" + offer.port() + "/" + offer.token();
    }

    public static String forPowerShell(Reply.ProgramOffer offer, String invitation) {
        return "& {" + POWERSHELL_LOADER + "} '" + address(offer) + "' '" + offer.powershellHash() + "' " + invitation;
    }

    public static String forBash(Reply.ProgramOffer offer, String invitation) {
        return String.join(
                " ",
                "bash -c '" + LOADER + "'",
                offer.host() + "/" + offer.port(),
                offer.token(),
                offer.scriptHash(),
                invitation);
    }
}
