package dev.stardust.chaos;

import java.util.stream.Stream;

/** Software that a benchmark or soak test needs on the host. {@code scripts/preflight.sh} lists the packages of each. */
public enum Need {
    /** Enough for test guests on any host. */
    QEMU,
    /** The tools that build images and import kernels. */
    IMAGES,
    /** Nodes with Linux guests. Includes {@link #QEMU}, {@link #IMAGES} and {@link #NETWORK}. */
    LINUX,
    /** A lab machine. Includes {@link #QEMU}, {@link #IMAGES} and {@link #NETWORK}. */
    LAB,
    /** Network namespaces and shaped links. */
    NAMESPACES,
    /** Firewall rules, NAT and DHCP. Includes {@link #NAMESPACES}. */
    NETWORK,
    /** An image registry, its client and a web server. */
    REGISTRY,
    BORG,
    BROWSER,
    CADDY,
    CASYNC,
    CONTAINERS,
    CURL,
    FIO,
    GIT,
    HAPROXY,
    IPERF3,
    LINTIAN,
    MEMCACHED,
    MKSQUASHFS,
    NGINX,
    QEMU_IMG,
    RESTIC,
    SSH,
    WIREGUARD,
    WRK,
    ZSTD;

    /** A command that needs more than the build tools. The launcher installs its needs before it runs the command. */
    public interface Declared {
        /** Returns the needs of the parts that the parsed options select. */
        Stream<Need> needs();
    }
}
