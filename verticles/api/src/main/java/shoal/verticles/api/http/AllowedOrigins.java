package shoal.verticles.api.http;

/** The origins at which the swarm serves its page at present. Any thread may ask, and nothing blocks. */
public interface AllowedOrigins {
    AllowedOrigins NONE = new AllowedOrigins() {
        @Override
        public boolean hasHost(String host) {
            return false;
        }

        @Override
        public boolean hasOrigin(String origin) {
            return false;
        }
    };

    /** Whether this machine is reached by that name or address, which is in lower case and has no port or final dot. */
    boolean hasHost(String host);

    /** Whether a page with this Origin header came from one of the swarm's machines. */
    boolean hasOrigin(String origin);
}
