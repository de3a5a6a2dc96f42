package dev.stardust.vm.network.overlay;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.network.CommandRunner;
import dev.stardust.vm.network.ProcessRunner;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.state.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the commands of iproute2 and nftables, on the host or in the router. */
final class Links {
    static final CommandRunner HOST = new ProcessRunner();

    private static final Logger LOG = LoggerFactory.getLogger(Links.class);

    private Links() {}

    /** Runs commands of {@code ip}, {@code tc} or {@code bridge} in one process, and stops at the first failure. */
    static void batch(CommandRunner where, String program, Collection<String> commands) {
        if (!commands.isEmpty()) {
            where.run(List.of(program, "-batch", "-"), String.join("\n", commands) + "\n");
        }
    }

    static void ip(CommandRunner where, String... commands) {
        batch(where, "ip", List.of(commands));
    }

    /** Passes each frame that one of two interfaces receives out through the other. The namespace itself sees none. */
    static void join(CommandRunner where, String first, String second) {
        batch(where, "tc", List.of(redirect(first, second), redirect(second, first)));
    }

    private static String redirect(String from, String to) {
        return "qdisc add dev " + from + " ingress\nfilter add dev " + from
                + " parent ffff: protocol all u32 match u32 0 0 action mirred egress redirect dev " + to;
    }

    /** Runs commands of {@code ip} that remove objects, some of which may be gone already. */
    static void remove(CommandRunner where, Collection<String> commands) {
        if (!commands.isEmpty()) {
            attempt(() -> where.run(List.of("ip", "-force", "-batch", "-"), String.join("\n", commands) + "\n"));
        }
    }

    /** Runs a command whose failure is expected if its object does not exist. Returns whether it succeeded. */
    static boolean attempt(Runnable command) {
        try {
            command.run();
            return true;
        } catch (NetworkException e) {
            LOG.debug("{}", e.getMessage());
            return false;
        }
    }

    static void nft(CommandRunner where, String script) {
        if (!script.isEmpty()) {
            where.run(List.of("nft", "-f", "-"), script);
        }
    }

    static JsonNode json(CommandRunner where, String... command) {
        String output = where.run(command);
        return Json.read(output.isBlank() ? "[]" : output, JsonNode.class);
    }

    /** Returns the alias of each interface. A node sets the alias last, so it also shows that the interface is complete. */
    static Map<String, String> aliases(CommandRunner where) {
        Map<String, String> aliases = new HashMap<>();
        json(where, "ip", "-json", "link", "show")
                .forEach(link -> aliases.put(
                        link.path("ifname").asText(), link.path("ifalias").asText()));
        return aliases;
    }

    /** Writes a setting below {@code /proc/sys/net} in this thread's namespace, if the kernel has the setting. */
    static void sysctl(String name, String value) {
        Path file = Path.of("/proc/sys/net", name);
        try {
            if (Files.exists(file)) {
                Files.writeString(file, value);
            }
        } catch (IOException e) {
            throw new NetworkException("cannot write " + file + ": " + e.getMessage(), e);
        }
    }
}
