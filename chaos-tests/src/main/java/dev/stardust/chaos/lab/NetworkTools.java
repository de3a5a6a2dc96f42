package dev.stardust.chaos.lab;

import dev.stardust.chaos.ToolException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Locates the host programs that a node needs for guest networks and shared host directories. */
final class NetworkTools {
    private static final List<String> NAMES = List.of("ip", "bridge", "nft", "sysctl", "dnsmasq", "virtiofsd");
    private static final List<String> DIRECTORIES =
            List.of("/usr/sbin", "/sbin", "/usr/bin", "/bin", "/usr/libexec", "/usr/lib/qemu");

    private NetworkTools() {}

    /** The path of each program, by name. */
    static Map<String, Path> find() {
        Map<String, Path> found = new TreeMap<>();
        for (String name : NAMES) {
            found.put(name, find(name));
        }
        return found;
    }

    private static Path find(String name) {
        return DIRECTORIES.stream()
                .map(directory -> Path.of(directory, name))
                .filter(Files::isExecutable)
                .findFirst()
                .orElseThrow(() -> new ToolException(
                        ToolException.REFUSED,
                        "the lab machine needs the program " + name
                                + ". Install the packages iproute2, nftables, procps, dnsmasq-base and virtiofsd (on Debian"
                                + " 12, qemu-system-common instead of virtiofsd)"));
    }
}
