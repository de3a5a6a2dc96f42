package dev.stardust.vm.network;

import dev.stardust.vm.network.firewall.FirewallCheck;
import dev.stardust.vm.spec.network.NetworkException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Caches, per bridge, whether the host's firewall blocks guest traffic, and logs a warning when it does. */
final class FirewallStatus {
    private static final Logger LOG = LoggerFactory.getLogger(FirewallStatus.class);
    private static final long ASK_AGAIN_NS = 60_000_000_000L;

    private record Note(String complaint, long atNs) {}

    private final CommandRunner runner;
    private final Map<String, Note> notes = new ConcurrentHashMap<>();

    FirewallStatus(CommandRunner runner) {
        this.runner = runner;
    }

    /**
     * Checks the firewall rules at most once a minute, or every time while a problem is known.
     *
     * @param nat whether the bridge is the NAT bridge; on other bridges the firewall applies only with br_netfilter
     */
    void check(String bridge, boolean nat) {
        Note last = notes.get(bridge);
        if (last != null && last.complaint().isEmpty() && System.nanoTime() - last.atNs() < ASK_AGAIN_NS) {
            return;
        }
        String found = nat
                ? FirewallCheck.ofNat(bridge, this::output)
                : filtersBridges() ? FirewallCheck.ofBridge(bridge, this::output) : "";
        if (!found.isEmpty() && (last == null || !found.equals(last.complaint()))) {
            LOG.warn("{}", found);
        }
        notes.put(bridge, new Note(found, System.nanoTime()));
    }

    private String output(List<String> command) {
        try {
            return runner.run(command, "");
        } catch (NetworkException e) {
            return ""; // If the tool is missing, it has no rules to check.
        }
    }

    private boolean filtersBridges() {
        try {
            return runner.run("sysctl", "-n", "-e", "net.bridge.bridge-nf-call-iptables")
                    .strip()
                    .equals("1");
        } catch (NetworkException e) {
            return false;
        }
    }

    /** Returns the known problem on a bridge and how to fix it, or an empty string. */
    String of(String bridge) {
        Note note = notes.get(bridge);
        return note == null ? "" : note.complaint();
    }
}
