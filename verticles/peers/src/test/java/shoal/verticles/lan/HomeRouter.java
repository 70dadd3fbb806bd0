package shoal.verticles.lan;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import shoal.testkit.lab.Namespaces;
import shoal.testkit.lab.Run;

/** miniupnpd on the machine "router", between "home" and "world". */
public record HomeRouter(Namespaces lab, Path folder) {
    /** @param outer the router's address in the world, which ends in 1 */
    public static HomeRouter between(Namespaces lab, Path folder, String outer) throws Exception {
        assumeTrue(
                Namespaces.succeeds("command -v miniupnpd && command -v nft"),
                "needs Debian's miniupnpd-nftables and nftables");
        lab.cable("home", "192.168.1.10/24", "router", "192.168.1.1/24");
        lab.cable("router", outer + "/24", "world", outer.replaceFirst("1$", "2") + "/24");
        lab.run("home", "ip route add default via 192.168.1.1");
        Path rules = Files.writeString(folder.resolve("rules"), """
                table inet miniupnpd {
                  chain miniupnpd { }
                  chain prerouting_miniupnpd { }
                  chain postrouting_miniupnpd { }
                  chain forward { type filter hook forward priority -10; jump miniupnpd; }
                  chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
                  chain postrouting { type nat hook postrouting priority 90; jump postrouting_miniupnpd; }
                }
                """);
        lab.run("router", "echo 1 > /proc/sys/net/ipv4/ip_forward; nft -f " + rules);
        return new HomeRouter(lab, folder);
    }

    /** Both are miniupnpd's "yes" or "no". */
    public Run start(String pcp, String version1) throws Exception {
        Path settings = Files.writeString(folder.resolve("settings"), """
                ext_ifname=world
                listening_ip=home
                enable_natpmp=%s
                enable_upnp=yes
                secure_mode=yes
                force_igd_desc_v1=%s
                uuid=a669a116-3ae1-4cc4-977c-a68b7f5ee93b
                upnp_table_name=miniupnpd
                upnp_nat_table_name=miniupnpd
                upnp_forward_chain=miniupnpd
                upnp_nat_chain=prerouting_miniupnpd
                upnp_nat_postrouting_chain=postrouting_miniupnpd
                allow 1024-65535 0.0.0.0/0 1024-65535
                """.formatted(pcp, version1));
        Run daemon = lab.start(
                "router",
                List.of(
                        "miniupnpd",
                        "-d",
                        "-f",
                        settings.toString(),
                        "-P",
                        folder.resolve("pid").toString()));
        daemon.awaitNext(pcp.equals("yes") ? "Listening for NAT-PMP" : "HTTP listening");
        return daemon;
    }
}
