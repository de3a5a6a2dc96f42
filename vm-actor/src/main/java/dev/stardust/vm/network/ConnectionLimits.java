package dev.stardust.vm.network;

import dev.stardust.vm.spec.network.NetworkException;
import java.util.List;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits each guest's share of the host's connection-tracking table. A packet that these rules drop creates no entry. They
 * have their own nftables table, so that a change of other rules keeps the counts, and a missing kernel module breaks no
 * network.
 */
public final class ConnectionLimits {
    /** The command that loads the kernel modules for all limits. */
    public static final String MODPROBE = "sudo modprobe -a nft_connlimit nft_limit nft_hash";

    /** The interface group of the taps on a NAT bridge. */
    static final int TAP_GROUP = 21_316;

    private static final Logger LOG = LoggerFactory.getLogger(ConnectionLimits.class);
    private static final int USUAL_ENTRIES = 262_144;
    private static final int OPEN_SHARE = 16;
    private static final int BURST_SHARE = 8;

    /** The count omits closed connections, which keep their entries for 120 s. At this rate they stay below half of the table. */
    private static final int SECOND_SHARE = 256;

    /**
     * The kernel walks a whole list to count each new connection, which takes milliseconds for a long one. So a guest's
     * connections are spread at random over up to this many lists. A power of two.
     */
    private static final int MAX_LISTS = 32;

    private static final int MIN_LIST_LENGTH = 512;
    private static final String FIRST_MARK = "0x53000000";
    private static final String MARKS = FIRST_MARK + "-0x53ffffff";

    /** The packets that {@code match} selects belong to one guest if they have the same {@code key}. */
    private record Guests(String match, String key, String type) {}

    /** A script that works without the others. */
    private record Part(String purpose, String script) {}

    private final String table;
    private final List<Guests> guests;

    /** Null in a router. */
    private final String bridge;

    private ConnectionLimits(String table, String bridge, Guests... guests) {
        this.table = table;
        this.bridge = bridge;
        this.guests = List.of(guests);
    }

    /**
     * A guest on a bridge can choose its addresses, so it is recognized by a mark that stands for its tap. The source address
     * serves for the taps of older nodes, and on kernels that cannot set the mark.
     */
    static ConnectionLimits ofBridge(String bridge) {
        String from = "iifname \"" + bridge + "\" meta mark ";
        return new ConnectionLimits(
                "stardust_limits_" + bridge,
                bridge,
                new Guests(from + MARKS, "meta mark", "mark"),
                new Guests(from + "!= " + MARKS, "ip saddr", "ipv4_addr"));
    }

    /** For a namespace in which each guest has its own interface, whose name starts with the prefix. */
    public static ConnectionLimits ofInterfaces(String prefix) {
        return new ConnectionLimits(
                "stardust_limits", null, new Guests("iifname \"" + prefix + "*\"", "meta iif", "iface_index"));
    }

    /** Returns a command that changes nothing, and succeeds if the kernel supports all limits. */
    public static List<String> check() {
        return List.of("nft", "--check", script(ofBridge("check").parts(USUAL_ENTRIES)));
    }

    /** Installs the limits that the kernel supports, and logs a warning for each other one. Keeps existing counts. */
    public void install(CommandRunner runner) {
        List<Part> parts = parts(entries(runner));
        try {
            nft(runner, script(parts));
        } catch (NetworkException incomplete) {
            for (Part part : parts) {
                try {
                    nft(runner, part.script());
                } catch (NetworkException e) {
                    LOG.warn(
                            "cannot {}, so one guest can fill the host's connection-tracking table. Run '{}' and restart the node: {}",
                            part.purpose(),
                            MODPROBE,
                            e.getMessage().lines().findFirst().orElse(""));
                }
            }
        }
    }

    void remove(CommandRunner runner) {
        nft(
                runner,
                runner.run("nft", "list", "tables")
                        .lines()
                        .filter(line -> line.strip().endsWith(" " + table))
                        .map(line -> "delete " + line + "\n")
                        .collect(Collectors.joining()));
    }

    /** A maximum of 0 means that the table is unlimited. */
    private static long entries(CommandRunner runner) {
        try {
            long entries = Long.parseLong(
                    runner.run("sysctl", "-n", "net.netfilter.nf_conntrack_max").strip());
            return entries == 0 ? Integer.MAX_VALUE : Math.max(entries, SECOND_SHARE);
        } catch (NetworkException | NumberFormatException e) {
            LOG.warn(
                    "cannot read the size of the connection-tracking table, assuming {}: {}",
                    USUAL_ENTRIES,
                    e.getMessage());
            return USUAL_ENTRIES;
        }
    }

    /** The chains run just after connection tracking (-200). The rate comes first, because counting walks a list. */
    private List<Part> parts(long entries) {
        Part rate = new Part(
                "limit the rate of a guest's new connections",
                limit(
                        "recent",
                        -199,
                        "; flags dynamic, timeout; timeout 2m;",
                        "update",
                        "limit rate over " + entries / SECOND_SHARE + "/second burst " + entries / BURST_SHARE
                                + " packets"));
        long open = entries / OPEN_SHARE;
        long lists = Long.highestOneBit(Math.max(1, Math.min(MAX_LISTS, open / MIN_LIST_LENGTH)));
        Part count = new Part(
                "limit the number of a guest's connections",
                limit(
                        "open",
                        -198,
                        " . meta random; flags dynamic;",
                        "add",
                        ". meta random & " + (lists - 1) + " ct count over " + open / lists));
        if (bridge == null) {
            return List.of(rate, count);
        }
        // nft refuses to copy an interface index into a mark, but accepts its hash.
        Part marks = new Part(
                "recognize a guest that changes its address",
                chain(
                                "bridge",
                                "taps",
                                -300,
                                List.of("iifgroup " + TAP_GROUP
                                        + " meta protocol ip meta mark set jhash meta iif mod 0x1000000 seed 1 offset "
                                        + FIRST_MARK))
                        + chain("ip", "unmark", -197, List.of(guests.get(0).match() + " meta mark set 0")));
        return List.of(rate, count, marks);
    }

    /** The {@code declaration} of the set and the test for an {@code excess} both continue the guest's key. */
    private String limit(String name, int priority, String declaration, String verb, String excess) {
        return "add table ip " + table + "\n"
                + guests.stream()
                        .map(some -> "add set ip %s %s_%s { typeof %s%s size 262143; }\n"
                                .formatted(table, name, some.type(), some.key(), declaration))
                        .collect(Collectors.joining())
                + chain(
                        "ip",
                        name,
                        priority,
                        guests.stream()
                                // Every packet of an unanswered flow is "new", but only the first is unconfirmed.
                                .map(some ->
                                        "%s ct state new ct status & confirmed == 0 %s @%s_%s { %s %s } counter drop"
                                                .formatted(some.match(), verb, name, some.type(), some.key(), excess))
                                .toList());
    }

    private String chain(String family, String name, int priority, List<String> rules) {
        String chain = family + " " + table + " " + name;
        return "add table " + family + " " + table + "\n"
                + "add chain " + chain + " { type filter hook prerouting priority " + priority + "; }\n"
                + "flush chain " + chain + "\n"
                + rules.stream()
                        .map(rule -> "add rule " + chain + " " + rule + "\n")
                        .collect(Collectors.joining());
    }

    private static String script(List<Part> parts) {
        return parts.stream().map(Part::script).collect(Collectors.joining());
    }

    private static void nft(CommandRunner runner, String script) {
        runner.run(List.of("nft", "-f", "-"), script);
    }
}
