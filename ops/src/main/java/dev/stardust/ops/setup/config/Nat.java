package dev.stardust.ops.setup.config;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Locale;
import java.util.stream.Collectors;

/**
 * The values of {@code --nat}, which selects how guests reach the network: through a bridge with nftables rules, or
 * through passt in user space.
 */
public enum Nat {
    /** A bridge if the node has CAP_NET_ADMIN and the host has tap devices, otherwise passt. */
    AUTO,
    BRIDGE,
    PASST;

    private static final int CAP_NET_ADMIN = 12;

    static Nat parse(String text) {
        return Arrays.stream(values())
                .filter(nat -> nat.text().equals(text))
                .findFirst()
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE,
                        "--nat must be one of "
                                + Arrays.stream(values()).map(Nat::text).collect(Collectors.joining(", ")) + ", not '"
                                + text + "'"));
    }

    private String text() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Returns whether this process must use passt. */
    public boolean isPasst() throws IOException {
        return !HostSystem.IS_LINUX
                || isPasst(Files.readString(Path.of("/proc/self/status")), Files.exists(Path.of("/dev/net/tun")));
    }

    boolean isPasst(String status, boolean taps) {
        return this == PASST || (this == AUTO && !(taps && hasNetAdmin(status)));
    }

    /** Returns whether a process has CAP_NET_ADMIN, given the text of its {@code /proc/PID/status}. */
    static boolean hasNetAdmin(String status) {
        return status.lines()
                .filter(line -> line.startsWith("CapEff:"))
                .anyMatch(line -> (Long.parseUnsignedLong(line.substring(7).strip(), 16) >> CAP_NET_ADMIN & 1) != 0);
    }
}
