package shoal.verticles.config;

import java.util.Map;
import java.util.stream.Stream;

/**
 * The environment variables that Shoal reads or passes on. A service's definition and the table in docs/operate/CONFIG.md follow from this
 * list. A name that ends in an underscore stands for all that begin with it.
 */
public enum Variable {
    SHOAL_STORE(Use.MACHINE, "the folder of keys, settings and files"),
    SHOAL_MEMORY(Use.MACHINE, "`compute.memoryBytes`"),
    SHOAL_DISK(Use.MACHINE, "`store.quotaBytes`"),
    SHOAL_THREADS(Use.MACHINE, "`compute.threads`"),
    SHOAL_DEVICE(Use.MACHINE, "`compute.device`"),
    SHOAL_CONTEXT(Use.MACHINE, "`compute.contextLength`"),
    OLLAMA_CONTEXT_LENGTH(SHOAL_CONTEXT),
    SHOAL_KEEP_ALIVE(Use.MACHINE, "`api.keepAliveSeconds`"),
    OLLAMA_KEEP_ALIVE(SHOAL_KEEP_ALIVE),
    OLLAMA_KV_CACHE_TYPE(Use.MACHINE, "`compute.cache`"),
    HF_HOME(Use.DOWNLOADS, "the folder of the hub's caches and token; by default `$XDG_CACHE_HOME/huggingface`"),
    XDG_CACHE_HOME(Use.DOWNLOADS, "the user's caches; by default `~/.cache`"),
    HF_HUB_CACHE(Use.DOWNLOADS, "downloads; by default `$HF_HOME/hub`"),
    HUGGINGFACE_HUB_CACHE(HF_HUB_CACHE),
    HF_ASSETS_CACHE(Use.DOWNLOADS, "conversions; by default `$HF_HOME/assets`"),
    HUGGINGFACE_ASSETS_CACHE(HF_ASSETS_CACHE),
    HF_TOKEN(Use.TOKEN, "the access token for gated and private repositories"),
    HUGGING_FACE_HUB_TOKEN(HF_TOKEN),
    HF_TOKEN_PATH(Use.DOWNLOADS, "a file with that token; by default `$HF_HOME/token`"),
    HF_HUB_DISABLE_IMPLICIT_TOKEN(Use.DOWNLOADS, "switch: send no token"),
    HF_ENDPOINT(Use.DOWNLOADS, "a mirror of the hub; it serves all names, those with `hf.co` too"),
    HF_HUB_OFFLINE(Use.DOWNLOADS, "switch: make no request to the hub"),
    TRANSFORMERS_OFFLINE(HF_HUB_OFFLINE),
    HF_HUB_ETAG_TIMEOUT(Use.DOWNLOADS, "seconds of silence before a list is asked for again; by default 10"),
    HF_HUB_DOWNLOAD_TIMEOUT(Use.DOWNLOADS, "the same for a file; by default 60"),
    SHOAL_HUB_REFRESH(Use.SHELL, "switch: ask the hub for a cached model's newest commit"),
    OLLAMA_MODELS(Use.DOWNLOADS, "Ollama's models"),
    LLAMA_CACHE(Use.DOWNLOADS, "llama.cpp's models"),
    HTTPS_PROXY(Use.DOWNLOADS, "the proxy; the same name in small letters wins"),
    HTTP_PROXY(HTTPS_PROXY),
    ALL_PROXY(HTTPS_PROXY),
    NO_PROXY(Use.DOWNLOADS, "hosts that need no proxy; the same name in small letters wins"),
    SSL_CERT_FILE(Use.DOWNLOADS, "certificate authorities to trust beside the JDK's"),
    SSL_CERT_DIR(SSL_CERT_FILE),
    REQUESTS_CA_BUNDLE(SSL_CERT_FILE),
    CURL_CA_BUNDLE(SSL_CERT_FILE),
    NETRC(Use.DOWNLOADS, "the file of logins; by default `~/.netrc`"),
    SHOAL_GGML(Use.MACHINE, "the folder of ggml's libraries"),
    SHOAL_OPENCL(Use.MACHINE, "that library, if it lies in an unusual place"),
    SHOAL_NVRTC(SHOAL_OPENCL),
    SHOAL_CUBLAS(SHOAL_OPENCL),
    GGML_(Use.MACHINE, "read by ggml and the GPU's driver"),
    CUDA_VISIBLE_DEVICES(GGML_),
    HIP_VISIBLE_DEVICES(GGML_),
    ROCR_VISIBLE_DEVICES(GGML_),
    HSA_OVERRIDE_GFX_VERSION(GGML_),
    OTEL_(Use.MACHINE, "[traces](MONITORING.md#traces)"),
    SHOAL_STALL_LOG(Use.MACHINE, "a file for the stack of each event loop that computes for a second without a pause"),
    SHOAL_SECRET_FILE(Use.SHELL, "a cluster's secret, for magnet links and `--prefill-at`"),
    SHOAL_NOHISTORY(Use.SHELL, "with `1`, chats keep no history"),
    OLLAMA_NOHISTORY(SHOAL_NOHISTORY),
    SHOAL_STARTED_BY_COMMAND(Use.SHELL, "Shoal sets it for a background machine that is no service"),
    NO_COLOR(Use.SHELL, "the demo prints plain lines"),
    TERM(Use.SHELL, "with `dumb`, no line is redrawn"),
    HOME(Use.SHELL, "as the system defines them"),
    PATH(HOME),
    XDG_CONFIG_HOME(HOME),
    USERPROFILE(HOME),
    LOCALAPPDATA(HOME),
    USERNAME(HOME),
    USERDOMAIN(HOME);

    public enum Use {
        /** It changes what a machine does. */
        MACHINE,
        /** As {@link #MACHINE}, and a pull tells where the shell's value differs from the machine's. */
        DOWNLOADS,
        /** A pull brings the shell's value to the machine. No file may hold it. */
        TOKEN,
        /** It concerns one command, or a service has its own. */
        SHELL
    }

    private final Use use;
    private final String meaning;

    Variable(Use use, String meaning) {
        this.use = use;
        this.meaning = meaning;
    }

    Variable(Variable alike) {
        this(alike.use, alike.meaning);
    }

    /** A variable that is not in the list is the shell's. */
    public static Use useOf(String name) {
        return Stream.of(values())
                .filter(each -> each.covers(name))
                .map(Variable::use)
                .findAny()
                .orElse(Use.SHELL);
    }

    private boolean covers(String other) {
        if (name().endsWith("_")) {
            return other.matches(name() + "\\w+");
        }
        return name().endsWith("_PROXY") ? name().equalsIgnoreCase(other) : name().equals(other);
    }

    public Use use() {
        return use;
    }

    /** In Markdown. */
    public String meaning() {
        return meaning;
    }

    /** Its value; empty if it is not set. */
    public String in(Map<String, String> variables) {
        return variables.getOrDefault(name(), "");
    }
}
