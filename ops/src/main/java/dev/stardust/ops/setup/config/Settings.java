package dev.stardust.ops.setup.config;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.registry.Registries;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.stream.DatagramSize;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.migration.core.MigrationLimits;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.LinkLocal;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The configuration of a node. Flags override environment variables ({@code STARDUST_PORT_BASE} for {@code
 * --port-base}), which override {@code node.yaml} in the data directory.
 *
 * @param data the data directory
 * @param name the host's name
 * @param bind the address to listen on
 * @param portBase the first of five consecutive ports
 * @param memoryMib the memory available to VMs
 * @param tokenFile the file with the API token
 * @param confine whether workers run in a sandbox
 * @param nat how NAT is implemented for guests
 * @param downtimeLimitMs how long a guest may be paused when it migrates away
 * @param sharedMemoryMib the memory limit for caching disks that several VMs read; 0 disables the cache
 * @param hypervisor the hypervisor that may run guests, or {@code AUTO} for all that are available
 * @param accelerator QEMU's accelerator, or null for the best available one
 * @param registries the default image registry and its mirrors
 * @param zstdLevel the compression level of chunks, from 1 (fast) to 19 (small)
 * @param mtu the largest IP packet that can be sent to other nodes
 * @param fastBoot whether VMs may resume from a cached boot
 * @param trustedOnly whether to reject bundles that are not signed by a trusted key
 * @param lazyFromBytes the size from which saved memory and bundles are loaded lazily
 * @param copyMibs the bandwidth limit for re-replicating chunks, in MiB/s; 0 disables re-replication
 * @param insecure whether a new cluster uses plain text, and other machines may connect without TLS
 * @param storage the storage options that are set, by flag; internal
 * @param bandwidthMibs the limit for sending migrations, replicas and backups together, in MiB/s; 0 for none
 * @param linkLocal the link-local addresses that guests on NAT may reach
 */
public record Settings(
        Path data,
        String name,
        String bind,
        int portBase,
        int memoryMib,
        Path tokenFile,
        boolean confine,
        Nat nat,
        int downtimeLimitMs,
        int sharedMemoryMib,
        Hypervisor hypervisor,
        Accelerator accelerator,
        Registries registries,
        int zstdLevel,
        int mtu,
        boolean fastBoot,
        boolean trustedOnly,
        long lazyFromBytes,
        int copyMibs,
        boolean insecure,
        Map<String, String> storage,
        int bandwidthMibs,
        LinkLocal linkLocal) {
    private static final Set<String> STORAGE_FLAGS = Set.of(
            "--l4-url",
            "--master-key-file",
            "--master-key-command",
            "--recovery-key-file",
            "--serve-images",
            "--serve-images-address",
            "--l2-dir",
            "--l2-size",
            "--l3-dir",
            "--l3-size",
            "--saves-dir",
            "--tier-watermarks",
            "--tier-cold-after");

    private static final Set<String> FLAGS = Set.of(
            "--data",
            "--name",
            "--bind",
            "--port-base",
            "--memory-mib",
            "--token-file",
            "--insecure",
            "--confine",
            "--nat",
            "--allow-link-local",
            "--downtime-limit-ms",
            "--shared-memory-mib",
            "--hypervisor",
            "--accel",
            "--registry",
            "--registry-mirror",
            "--zstd-level",
            "--mtu",
            "--fast-boot",
            "--lazy-from-mib",
            "--copy-mibs",
            "--bandwidth-mibs",
            "--trusted-only");
    public static final int DEFAULT_PORT_BASE = 7700;
    private static final int MAX_PORT_BASE = 65_535 - 3;
    private static final MigrationLimits MIGRATION = MigrationLimits.defaults();

    public Settings {
        TierSettings.of(storage);
        if (!name.matches("[a-z0-9-]{1,40}")) {
            throw usage("--name must be 1 to 40 characters from a-z, 0-9 and -, not '" + name + "'");
        }
        if (portBase < 1 || portBase > MAX_PORT_BASE) {
            throw usage("--port-base must be from 1 to " + MAX_PORT_BASE + ", not " + portBase);
        }
        if (memoryMib < 16) {
            throw usage("--memory-mib must be at least 16, not " + memoryMib);
        }
        if (downtimeLimitMs < MIGRATION.downtimeGoalMs() || downtimeLimitMs > MIGRATION.finalTimeoutMs() / 2) {
            throw usage("--downtime-limit-ms must be from " + MIGRATION.downtimeGoalMs() + " to "
                    + MIGRATION.finalTimeoutMs() / 2 + ", not " + downtimeLimitMs);
        }
        if (mtu < DatagramSize.MIN_MTU || mtu > DatagramSize.MAX_MTU) {
            throw usage("--mtu must be from " + DatagramSize.MIN_MTU + " to " + DatagramSize.MAX_MTU + ", not " + mtu);
        }
        if (hypervisor == Hypervisor.QEMU && accelerator == Accelerator.KVM) {
            throw usage("--hypervisor qemu disables /dev/kvm, but --accel kvm needs it: leave out one of them");
        }
    }

    /** Reads the settings. Throws a {@link ClusterException} for an invalid value. */
    public static Settings parse(String[] args, Map<String, String> environment) throws IOException {
        Map<String, String> flags = flags(args);
        Path data = Path.of(value(flags, environment, Map.of(), "--data", "/var/lib/stardust"))
                .toAbsolutePath()
                .normalize();
        Map<String, String> file = new HashMap<>(NodeYaml.read(DataLayout.settings(data)));
        // A member keeps its address unless another one is configured.
        StoredMembership.read(data)
                .ifPresent(member -> NodeAddressFile.options(member.address()).forEach(file::putIfAbsent));
        String bind = value(flags, environment, file, "--bind", "127.0.0.1");
        boolean insecure =
                value(flags, environment, file, "--insecure", "false").equals("true");
        requireAddress(bind, insecure);
        Map<String, String> storage = new HashMap<>();
        STORAGE_FLAGS.forEach(flag -> storage.put(flag, value(flags, environment, file, flag, "")));
        storage.values().removeIf(String::isEmpty);
        storage.computeIfPresent(
                "--l4-url", (flag, url) -> BucketUrl.parse(url, environment).toString());
        return new Settings(
                data,
                value(flags, environment, file, "--name", defaultName()),
                bind,
                number(
                        "--port-base",
                        value(flags, environment, file, "--port-base", Integer.toString(DEFAULT_PORT_BASE))),
                number(
                        "--memory-mib",
                        value(
                                flags,
                                environment,
                                file,
                                "--memory-mib",
                                Long.toString(HostFacts.HERE.memoryMib() * 3 / 4))),
                Path.of(value(
                        flags,
                        environment,
                        file,
                        "--token-file",
                        DataLayout.token(data).toString())),
                onOrOff("--confine", value(flags, environment, file, "--confine", "on")),
                Nat.parse(value(flags, environment, file, "--nat", "auto")),
                number(
                        "--downtime-limit-ms",
                        value(
                                flags,
                                environment,
                                file,
                                "--downtime-limit-ms",
                                Long.toString(MIGRATION.downtimeLimitMs()))),
                number(
                        "--shared-memory-mib",
                        value(
                                flags,
                                environment,
                                file,
                                "--shared-memory-mib",
                                Long.toString(HostFacts.HERE.memoryMib() / 8))),
                hypervisor(value(flags, environment, file, "--hypervisor", "auto")),
                accelerator(value(flags, environment, file, "--accel", "auto")),
                new Registries(
                        value(flags, environment, file, "--registry", ""),
                        value(flags, environment, file, "--registry-mirror", "")),
                level(value(flags, environment, file, "--zstd-level", Integer.toString(ChunkCodec.DEFAULT_LEVEL))),
                number("--mtu", value(flags, environment, file, "--mtu", Integer.toString(DatagramSize.USUAL_MTU))),
                onOrOff("--fast-boot", value(flags, environment, file, "--fast-boot", "on")),
                onOrOff("--trusted-only", value(flags, environment, file, "--trusted-only", "off")),
                lazyFrom(value(flags, environment, file, "--lazy-from-mib", "256")),
                number("--copy-mibs", value(flags, environment, file, "--copy-mibs", "64")),
                insecure,
                Map.copyOf(storage),
                bandwidth(value(flags, environment, file, "--bandwidth-mibs", "off")),
                linkLocal(value(flags, environment, file, "--allow-link-local", "")));
    }

    /** Returns the fields that {@code node.yaml} may set: every flag except {@code --data}. */
    public static Set<String> fields() {
        return allFlags()
                .filter(flag -> !flag.equals("--data"))
                .map(flag -> flag.substring(2))
                .collect(Collectors.toUnmodifiableSet());
    }

    private static Stream<String> allFlags() {
        return Stream.concat(FLAGS.stream(), STORAGE_FLAGS.stream());
    }

    /** Returns the environment variable for a field of {@code node.yaml}. */
    public static String variable(String field) {
        return "STARDUST_" + field.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    private static Hypervisor hypervisor(String text) {
        return switch (text) {
            case "auto", "kvm", "qemu" -> Hypervisor.valueOf(text.toUpperCase(Locale.ROOT));
            default -> throw usage("--hypervisor must be auto, kvm or qemu, not '" + text + "'");
        };
    }

    private static Accelerator accelerator(String text) {
        return switch (text) {
            case "auto" -> null;
            case "tcg", "kvm", "hvf", "whpx" -> Accelerator.valueOf(text.toUpperCase(Locale.ROOT));
            default -> throw usage("--accel must be auto, tcg, kvm, hvf or whpx, not '" + text + "'");
        };
    }

    private static long lazyFrom(String text) {
        return text.equals("off") || text.equals("false")
                ? Long.MAX_VALUE
                : (long) number("--lazy-from-mib, if not off,", text) << 20;
    }

    private static int bandwidth(String text) {
        if (text.equals("off") || text.equals("false")) {
            return 0;
        }
        if (!text.matches("[1-9][0-9]{0,8}")) {
            throw usage("--bandwidth-mibs must be off or a number of at least 1, not '" + text + "'");
        }
        return Integer.parseInt(text);
    }

    private static LinkLocal linkLocal(String text) {
        try {
            return LinkLocal.parse(text);
        } catch (IllegalArgumentException e) {
            throw usage(
                    "--allow-link-local takes link-local addresses or ranges, separated by commas: " + e.getMessage());
        }
    }

    private static int level(String text) {
        try {
            return ChunkCodec.requireLevel(number("--zstd-level", text));
        } catch (IllegalArgumentException e) {
            throw usage("--zstd-level: " + e.getMessage());
        }
    }

    /** YAML reads on and off as true and false. */
    private static boolean onOrOff(String flag, String text) {
        return switch (text) {
            case "on", "true" -> true;
            case "off", "false" -> false;
            default -> throw usage(flag + " must be on or off, not '" + text + "'");
        };
    }

    private static Map<String, String> flags(String[] args) {
        Map<String, String> flags = new HashMap<>();
        for (int i = 0; i < args.length; i++) {
            if (allFlags().noneMatch(args[i]::equals)) {
                throw usage("unknown flag " + args[i] + ". The valid flags are "
                        + allFlags().sorted().toList());
            }
            if (args[i].equals("--insecure")) {
                flags.put(args[i], "true");
            } else if (i + 1 == args.length) {
                throw usage(args[i] + " needs a value");
            } else {
                flags.put(args[i], args[++i]);
            }
        }
        return flags;
    }

    private static String value(
            Map<String, String> flags,
            Map<String, String> environment,
            Map<String, String> file,
            String flag,
            String fallback) {
        String variable = variable(flag.substring(2));
        if (flags.containsKey(flag)) {
            return flags.get(flag);
        }
        return environment.getOrDefault(variable, file.getOrDefault(flag.substring(2), fallback));
    }

    private static int number(String flag, String text) {
        if (!text.matches("[0-9]{1,9}")) {
            throw usage(flag + " must be a number, not '" + text + "'");
        }
        return Integer.parseInt(text);
    }

    private static void requireAddress(String bind, boolean insecure) {
        if (!insecure && address(bind).isAnyLocalAddress()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "--bind " + bind
                            + " is a wildcard address, which a TLS certificate cannot name. Use one of this host's"
                            + " addresses, or add --insecure if you trust everyone on the network");
        }
    }

    private static InetAddress address(String bind) {
        try {
            return InetAddress.getByName(bind);
        } catch (UnknownHostException e) {
            throw usage("cannot resolve --bind " + bind + ": use an IP address or name of this host");
        }
    }

    /**
     * Returns whether the node may only be in a cluster that uses TLS. Without TLS, anyone who can reach its ports has
     * full access. A node on loopback may still run in, or join, an existing cluster without TLS.
     */
    public boolean needsTls() {
        return !insecure && !address(bind).isLoopbackAddress();
    }

    private static String defaultName() {
        try {
            String name = InetAddress.getLocalHost().getHostName().toLowerCase(Locale.ROOT);
            String clean = name.replaceAll("\\..*", "").replaceAll("[^a-z0-9-]", "-");
            return clean.isEmpty() ? "host" : clean.substring(0, Math.min(40, clean.length()));
        } catch (UnknownHostException e) {
            return "host";
        }
    }

    private static ClusterException usage(String message) {
        return new ClusterException(ErrorCode.USAGE, message);
    }
}
